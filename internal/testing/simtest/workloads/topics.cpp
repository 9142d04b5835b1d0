// Family: creating, changing, linking and moving topics.
#include <algorithm>
#include <utility>

#include "internal/testing/simtest/workloads/choices.h"
#include "internal/testing/simtest/workloads/family.h"
#include "pkg/json/text.h"

namespace narad::simtest::swarm {

using namespace std::chrono_literals;

namespace {

constexpr std::string_view kDeadSuffix = "-dead";

// Returns the members of a topic that all nodes must come to report alike.
std::string settings_text(const Json& topic) {
  std::string text;
  const auto add = [&](std::string_view name) {
    if (topic[name]) text += cat(name, '=', topic[name].raw(), ' ');
  };
  for (const char* name : {"id", "partitions", "parent", "fanout_delay_ms"}) add(name);
  for (const SettingChoice& setting : setting_choices()) {
    if (setting.name != "min_in_sync") add(setting.name);  // it follows a change of the copies
  }
  return text;
}

Settings settings_of(const Json& topic) {
  const auto duration = [&](std::string_view name) { return Time(1ms * topic[name].number()); };
  Settings settings{
      .partitions = topic["partitions"].number(),
      .copies = std::max<std::int64_t>(1, topic["replication_factor"].number()),
      .in_flight_max = topic["max_in_flight_per_partition"].number(),
      .acked_ahead_max = topic["max_acked_ahead_per_partition"].number(),
      .key_in_flight_max = topic["max_in_flight_per_key"].number(),
      .key_rate_max = topic["max_rate_per_key"].real(),
      .deliveries_max = topic["max_deliveries"].number(),
      .backlog_max = topic["max_backlog_messages"].number(),
      .bytes_max = topic["max_size_bytes"].number(),
      .backoff = duration("redelivery_backoff_ms"),
      .backoff_max = duration("redelivery_backoff_max_ms"),
      .backoff_multiplier = std::max(1.0, topic["redelivery_backoff_multiplier"].real()),
      .visibility = duration("visibility_timeout_ms"),
      .window = duration("deduplication_window_ms"),
      .child_delay = duration("fanout_delay_ms"),
      .retention = duration("retention_ms") > 0s ? duration("retention_ms") : kForever,
      .keep_acked = {},
      .ordered = topic["ordered"].is_true(),
      .fair = topic["fair"].is_true(),
      .paused = topic["paused"].is_true(),
      .fanout_only = topic["fanout_only"].is_true(),
      .is_protected = topic["protected"].is_true(),
      .text = cat(settings_text(topic), "min_in_sync=", topic["min_in_sync"].raw())};
  if (topic["keep_acked_ms"])
    settings.keep_acked = duration("keep_acked_ms") < 0s ? kLong : duration("keep_acked_ms");
  if (topic["keep_acked_ms"].text() == "retention") settings.keep_acked = settings.retention;
  return settings;
}

}  // namespace

Members Family::draw_settings(const std::string& name, unsigned percent) {
  Members settings;
  for (const SettingChoice& setting : setting_choices()) {
    if (choices_.contains(cat("set:", setting.name)) && !setting.values.empty() &&
        (name == name_ || !setting.only_at_top) && chance(percent))
      settings[std::string(setting.name)] = one_of(setting.values);
  }
  return settings;
}

Members Family::draw_new_topic(const std::string& name, Members fixed, unsigned attempt) {
  if (has("no_settings")) {
    fixed.erase("partitions");
  } else {
    fixed.merge(draw_settings(name, 80 - 4 * attempt));
  }
  if (!fixed.contains("parent")) return fixed;
  // A short retention that it inherits may not outlast the delays in its parent.
  if (has_defaults() && attempt >= 10) fixed.try_emplace("retention_ms", "-1");
  if (!has_defaults() && !fixed.contains("replica")) {
    // Unless they are drawn, a child has the values of the nodes, as its parent may not.
    fixed.try_emplace("retention_ms", "604800000");
    fixed.try_emplace("replication_factor", cluster_.joined().size() > 1 ? "3" : "1");
  }
  return fixed;
}

void Family::check_defaults(Queue& queue, const Members& named) {
  Settings expected;
  expected.copies = cluster_.plan.option("nodes", 3) > 1 ? 3 : 1;
  if (named.contains("parent")) expected = top().settings();
  if (!named.contains("retention_ms")) queue.created_without_retention(expected);
  if (!named.contains("replication_factor") && !named.contains("replica"))
    queue.created_without_copies(expected);
}

// Only the broker's refusal excludes a combination of settings.
Task<Queue*> Family::create(std::string name, Members fixed) {
  Queue* dead_letters = nullptr;
  if (has("dead_letters") && !name.ends_with(kDeadSuffix)) {
    dead_letters = co_await create(cat(name, kDeadSuffix), {});
    fixed["dead_letter_topic"] = json::quote(dead_letters->name());
    fixed["max_deliveries"] = cat(random_.range(1, 3));
  }
  fixed["name"] = json::quote(name);
  if (!fixed.contains("replica"))
    fixed["partitions"] = cat(chance(name == name_ ? 50 : 80) ? 1 : random_.range(2, 3));
  Reply reply;
  Members settings;
  bool may_exist = false;
  for (unsigned attempt = 0; reply.status != 201 && reply.status != 200; ++attempt) {
    if (attempt > 20) co_await client_.give_up(cat(name, " cannot be created: ", reply.text));
    settings = draw_new_topic(name, fixed, attempt);
    reply = co_await client_.insist({"POST", "/v1/topics", to_json(settings)});
    may_exist |= reply.unsure;  // and the node that is asked may not know that yet
    if (reply.status != 201 && may_exist)
      reply = co_await client_.insist({"GET", "/v1/topics/" + name});
  }
  cluster_.judge.forget(name);
  Queue& queue = queues_.emplace_back(cluster_.judge, name, settings_of(reply.body));
  reported_[&queue] = reply.body;
  audits_[&queue] = {now()};
  if (has_defaults() && reply.status == 201) check_defaults(queue, settings);
  if (dead_letters != nullptr) queue.send_dead_letters_to(*dead_letters);
  co_await await_topic(queue);
  co_return &queue;
}

// Waits until every node that serves knows the topic as the client does.
Task<void> Family::await_topic(Queue& queue) {
  const std::string expected = settings_text(reported_[&queue]);
  for (const int node : cluster_.joined()) {
    for (Patience patience(cluster_, kDeliveryTime); cluster_.member(node).in_rotation;) {
      const Reply reply = co_await client_.once({"GET", path(queue), {}, node});
      if (settings_text(reply.body) == expected) break;
      if (!co_await patience.again())
        co_await client_.give_up(cat('n', node, " describes ", queue.name(), " as ", reply.text,
                                     " instead of ", expected));
    }
  }
}

Task<void> Family::change(Queue& queue, Members patch, bool accepts_loss) {
  const Request request{"PATCH", path(queue) + (accepts_loss ? "?accept_loss=1" : ""),
                        to_json(patch)};
  if (is_forbidden(queue, patch)) co_return co_await expect_refusal(queue, request);
  const Reply reply = co_await client_.insist(request);
  note_missing_consent(reply);
  if (reply.status == 200) reported_[&queue] = reply.body;
  if (reply.status != 200 && reply.unsure) {
    co_await (accepts_loss ? client_.wait(1s) : await_late_attempts());
    const int node = accepts_loss ? reply.via : -1;
    reported_[&queue] = (co_await client_.insist({"GET", path(queue), {}, node})).body;
  }
  co_await await_topic(queue);
  Settings next = settings_of(reported_[&queue]);
  if (!accepts_loss) queue.changes_without_consent(next);
  queue.changed(std::move(next));
}

Task<void> Family::create_topics() {
  Members fixed;
  if (has("schema")) fixed["schema"] = R"({"type":["string","integer"]})";
  top_ = co_await create(name_, std::move(fixed));
  child_due_ = now() + 1s * (has("late_child") ? random_.below(30) : 0);
  for (Queue& queue : queues_) {
    if (uses("short_retention", &queue == top_ ? 70 : 30)) co_await shorten_retention(queue);
  }
}

// No old message may appear in the new topics.
Task<void> Family::recreate(Queue&) {
  for (Queue& queue : queues_) co_await lift_protection(queue);
  const bool may_lack_top = co_await unlink_without_consent(path(top()));
  for (auto queue = queues_.rbegin(); queue != queues_.rend(); ++queue) {
    const Reply reply = co_await client_.insist({"DELETE", path(*queue) + "?accept_loss=1"});
    if (reply.status != 204 && !reply.unsure && !(may_lack_top && &*queue == top_))
      queue->fail(kTrueResponse, "a deletion gets " + reply.text);
  }
  current_ = edited_ = top_ = child_ = nullptr;
  queues_.clear();
  recent_.clear();
  co_await create_topics();
  const Reply schema = co_await client_.insist({"GET", path(top()) + "/schema"});
  if (has("schema") && schema.status != 200)
    top().fail(kTrueResponse, "its schema is " + schema.text);
}

Task<void> Family::create_child() {
  co_await audit(top());
  Members link{{"parent", json::quote(name_)}};
  const bool from_earliest = has("from_earliest");
  if (from_earliest) link["from"] = R"("earliest")";
  if (has("delay_child") && top().settings().retention >= kLong) {
    link["fanout_delay_ms"] = one_of<std::string>({"2000", "9000"});
  } else if (cluster_.joined().size() > 1 && has("replica_child")) {
    link["replica"] = "true";
  }
  child_ = co_await create(name_ + "-child", std::move(link));
  linked_at_ = now();
  top().attached(*child_, from_earliest);
  if (uses("short_retention", 30)) co_await shorten_retention(*child_);
}

// The child keeps its messages, and gets no later ones until it is attached again.
Task<void> Family::relink(Queue&) {
  if (child_ == nullptr || reported_[child_]["replica"].is_true()) co_return;
  const bool attaches = top().child() == nullptr;
  const std::string detach = cat(path(top()), "/children/", child_->name());
  if (child_->is_protected_from(Loss::detach))
    co_return co_await expect_refusal(*child_, {"DELETE", detach + "?accept_loss=1"});
  const bool may_be_detached = co_await unlink_without_consent(detach);
  co_await audit(top());
  co_await come_to_rest(*child_);
  const Members link{{"child", json::quote(child_->name())},
                     {"delay_ms", has("delay_child") ? "2000" : "0"}};
  const Request request = attaches ? Request{"POST", path(top()) + "/children", to_json(link)}
                                   : Request{"DELETE", detach + "?accept_loss=1"};
  const Reply reply = co_await client_.insist(request);
  // The same retention has also refused any earlier attempt whose outcome is unknown.
  const bool is_too_short = reply.text.find("is too short for") != std::string::npos;
  if (reply.status >= 300 && !may_be_detached && (!reply.unsure || is_too_short)) co_return;
  for (Patience patience(cluster_, kDeliveryTime);;) {
    const Reply children = co_await client_.insist({"GET", path(top()) + "/children"});
    reported_[child_] = (co_await client_.insist({"GET", path(*child_)})).body;
    if (children.body["children"].items().empty() != attaches &&
        reported_[child_]["parent"].text().empty() != attaches)
      break;
    if (!co_await patience.again())
      co_await client_.give_up("a link does not change: " + children.text);
  }
  co_await await_topic(*child_);
  child_->changed(settings_of(reported_[child_]));
  linked_at_ = now();
  if (attaches) top().attached(*child_, false);
  if (!attaches) top().detached();
}

Task<void> Family::edit(Queue& queue) {
  Members patch = draw_settings(queue.name(), 30);
  if (queue.dead_letters() != nullptr && chance(30))
    patch["max_deliveries"] = cat(random_.range(1, 3));
  // The model applies the settings of the time at which it learns that a lease has run out.
  const auto is_about_failures = [](const auto& member) {
    return member.first.starts_with("redelivery") || member.first == "max_deliveries";
  };
  if (std::ranges::any_of(patch, is_about_failures)) co_await come_to_rest(queue);
  if (patch.empty()) co_return;
  const bool accepts_loss = !uses("no_consent", 50);
  co_await change(queue, std::move(patch), accepts_loss);
  edited_ = &queue;
}

// Only SQS allows a retention that ends during a run.
Task<void> Family::shorten_retention(Queue& queue) {
  const Members attributes{{"Attributes", R"({"MessageRetentionPeriod":"60"})"}};
  const Request request = sqs(queue, "SetQueueAttributes", attributes);
  if (queue.settings().retention > 60s && queue.is_protected_from(Loss::shorter_retention))
    co_return co_await expect_refusal(queue, request);
  const Reply reply = co_await client_.insist(request);
  if (reply.unsure && has_defaults()) co_await await_late_attempts();
  if (reply.status != 200 && !reply.unsure) co_return;
  Members patch{{"keep_acked_ms", chance(50) ? "null" : R"("retention")"}};
  co_await client_.wait(1s);
  reported_[&queue] = (co_await client_.insist({"GET", path(queue)})).body;
  co_await change(queue, std::move(patch));
}

Task<void> Family::grow(Queue& queue) {
  Members patch{{"partitions", cat(std::min<std::int64_t>(4, queue.settings().partitions + 1))}};
  co_await change(queue, std::move(patch));
  if (&queue != top_ || child_ == nullptr || !reported_[child_]["replica"].is_true()) co_return;
  // A replica has grown with its parent, which every node that serves knows by now.
  reported_[child_] = (co_await client_.insist({"GET", path(*child_)})).body;
  child_->changed(settings_of(reported_[child_]));
}

// The cluster may refuse a move for many reasons, and the clients must not notice one.
Task<void> Family::move(Queue& queue) {
  const std::uint64_t partition =
      random_.below(static_cast<std::uint64_t>(queue.settings().partitions));
  Members body{{"topic", json::quote(queue.name())}, {"partition", cat(partition)}};
  body["to"] = json::quote(cluster_.machine(one_of(cluster_.joined())).host());
  if (chance(40)) body["disk"] = json::quote(one_of(cluster_.disks()));
  const Reply reply = co_await client_.once({"POST", "/v1/cluster/moves", to_json(body)});
  if (reply.status != 202) co_return;
  cluster_.judge.reach.hit("seen: a move");
  if (chance(40)) {  // the next request is the first at the new owner
    co_await client_.wait(200ms);
    for (int left = 30; left > 0 && cluster_.has_owners_since(queue.name()) > now() - 150ms; --left)
      co_await client_.wait(100ms);
    co_return;
  }
  // After an abort, a decommission leaves the partition alone for five minutes.
  if (!chance(40) || std::ranges::count(cluster_.plan.faults, "leave", &sim::Fault::kind) > 0)
    co_return;
  co_await client_.wait(1ms * random_.below(600));
  const Reply aborted = co_await client_.once(
      {"POST", cat("/v1/cluster/moves/", queue.name(), '/', partition, "/abort")});
  if (aborted.status == 202) cluster_.judge.reach.hit("seen: an aborted move");
}

}  // namespace narad::simtest::swarm
