// Family: sending messages.
#include <algorithm>

#include "internal/testing/simtest/workloads/family.h"
#include "pkg/json/text.h"

namespace narad::simtest::swarm {

using namespace std::chrono_literals;

namespace {

constexpr std::size_t kPayloadBytesMax = 1U << 20U;
constexpr Time kSpaceCheckTime = 3s;  // that a node may take to notice a full disk
constexpr std::size_t kShallowBacklog = 25, kDeepBacklog = 1500;

// Returns a message of a batch, without its payload.
Members batch_entry(const Content& content, bool has_window) {
  Members entry{{"delay_ms", cat(content.delay / 1ms)}};
  if (!content.key.empty()) entry["key"] = json::quote(content.key);
  if (content.priority != 0) entry["priority"] = cat(content.priority);
  if (has_window) entry["deduplication_id"] = cat('"', content.number, '"');
  if (content.tagged) entry["headers"] = cat(R"({"tag":")", content.number, R"("})");
  if (!content.tagged) entry["id"] = json::quote(content.id);
  return entry;
}

Request single_produce(std::string path, const Content& content, bool has_window) {
  path += cat("/produce?delay=", content.delay / 1ms, "ms");
  if (!content.key.empty()) path += "&key=" + content.key;
  if (content.priority != 0) path += cat("&priority=", content.priority);
  if (has_window) path += cat("&deduplication_id=", content.number);
  Request request{"POST", std::move(path), content.payload()};
  if (content.tagged) request.headers.emplace_back("X-Narad-Header-Tag", cat(content.number));
  if (!content.tagged) request.headers.emplace_back("X-Narad-Message-Id", content.id);
  return request;
}

std::vector<std::string> ids_in(const Reply& reply) {
  if (reply.body["MessageId"]) return {reply.body["MessageId"].text()};
  if (const auto id = reply.headers.get("X-Narad-Message-Id")) return {std::string(*id)};
  std::vector<std::string> ids;
  for (const Json& id : reply.body["ids"].items()) ids.push_back(id.text());
  return ids;
}

}  // namespace

Content Family::draw_content(bool through_sqs) {
  const Settings& topic = top().settings();
  Content content{.number = ++last_number_,
                  .bytes = 1 + random_.below(chance(20) ? 3 : 300),
                  .id = {},
                  .key = {}};
  content.tagged = through_sqs || chance(60);
  if (!content.tagged)
    content.id = "00000000-0000-4000-8000-" + cat(1'000'000'000'000 + content.number).substr(1);
  if (topic.ordered || chance(85)) {
    const std::uint64_t keys = uses("one_key", 95) ? 1 : uses("many_keys", 90) ? 3000 : 5;
    content.key = cat('k', random_.below(keys));
  }
  if (!through_sqs && uses("priorities", 50))
    content.priority = static_cast<int>(random_.range(1, 5));
  if (!through_sqs && reminders_left_ > 0 && uses("reminders", 10)) {
    content.delay = longest_delay(top());
    --reminders_left_;
  } else if (!(through_sqs && topic.ordered) && uses("delays", 30)) {
    content.delay = one_of<Time>({1s, 3s, 8s});
  }
  // Small messages would fit into the space that the files have allocated in advance.
  if (large_bytes_left_ > 0 &&
      (uses("large_payloads", 50) || (cluster_.all_disks_stay_full && chance(50)))) {
    const bool is_largest = !content.tagged && content.priority == 0 && chance(5);
    content.bytes = is_largest ? kPayloadBytesMax : random_.range(10'000, 100'000);
    large_bytes_left_ -= std::min(large_bytes_left_, content.bytes);
  }
  return content;
}

Request Family::produce_request(const std::vector<Content>& contents, bool through_sqs) {
  const bool has_window = top().settings().window > 0s;
  const Content& first = contents.front();
  if (through_sqs) {
    Members message{{"MessageBody", json::quote(first.payload())},
                    {"MessageAttributes", cat(R"({"tag":{"DataType":"String","StringValue":")",
                                              first.number, R"("}})")}};
    if (!first.key.empty()) message["MessageGroupId"] = json::quote(first.key);
    if (first.delay > 0s) message["DelaySeconds"] = cat(first.delay / 1s);
    if (has_window) message["MessageDeduplicationId"] = cat('"', first.number, '"');
    return sqs(top(), "SendMessage", std::move(message));
  }
  if (contents.size() == 1 && chance(50)) return single_produce(path(top()), first, has_window);
  const bool as_lines = chance(50);
  std::vector<std::string> entries;
  std::string lines;
  for (const Content& content : contents) {
    Members entry = batch_entry(content, has_window);
    if (as_lines) {
      entry["value"] = json::quote(content.payload());
      lines += to_json(entry) + '\n';
    } else {
      entry["payload"] = content.payload();
      entries.push_back(to_json(entry));
    }
  }
  if (as_lines)
    return {"POST",
            path(top()) + "/produce:batch",
            lines,
            -1,
            {{"Content-Type", "application/x-ndjson"}}};
  return {"POST", path(top()) + "/produce/batch", cat(R"({"messages":)", to_json(entries), '}')};
}

// A node with less than 5 % free may only use up what its WAL has allocated in advance.
void Family::check_space(const Reply& accepted, std::size_t bytes) {
  Cluster::Member& node = cluster_.member(accepted.via);
  if (node.short_since != Time::max()) cluster_.observe();  // the request may have freed space
  if (node.short_since >= accepted.span.from - kSpaceCheckTime) return;
  node.accepted_while_short += bytes;
  // A topic with a window has no WAL, and needs room only at its replicas.
  const bool all_are_short = std::ranges::all_of(cluster_.joined(), [&](int each) {
    return cluster_.member(each).short_since < accepted.span.from - kSpaceCheckTime;
  });
  if (top().settings().window > 0s ? all_are_short : node.accepted_while_short > kPayloadBytesMax)
    top().fail(kLimitsHold, cat('n', accepted.via, " accepts messages although its disk is full"));
}

// Returns whether the topic has accepted the messages.
Task<bool> Family::send() {
  current_ = top_;
  const bool through_sqs = uses("sqs", 40);
  std::vector<Content> contents(through_sqs                ? 1
                                : uses("deep_backlog", 15) ? random_.range(100, 600)
                                                           : one_of<std::size_t>({1, 1, 2, 5}));
  for (Content& content : contents) content = draw_content(through_sqs);
  return send(std::move(contents), through_sqs);
}

Task<bool> Family::send(std::vector<Content> contents, bool through_sqs) {
  const bool has_window = top().settings().window > 0s;
  const Request request = produce_request(contents, through_sqs);
  const Reply reply =
      co_await (has_window && !cluster_.all_disks_stay_full ? client_.insist(request)
                                                            : client_.once(request));
  const std::vector<std::string> ids = ids_in(reply);
  if ((reply.status == 200 || reply.status == 202) && ids.size() == contents.size()) {
    for (std::size_t i = 0; i < contents.size(); ++i) {
      if (contents[i].tagged) contents[i].id = ids[i];
      contents[i].was_resent = reply.unsure;
      top().accepted(contents[i], reply);
    }
    // Attempts that are further apart than the window are both stored. A node that hangs makes its
    // attempt when it wakes.
    const bool outlasts_window = reply.span.to - reply.span.from > top().settings().window;
    const bool hangs = phase_ == Phase::lasting_fault && cluster_.suffers(kSilence);
    const bool may_be_late = reply.unsure && (outlasts_window || hangs);
    for (const Content& content : may_be_late ? contents : std::vector<Content>())
      top().maybe_accepted(content);
    if (!reply.unsure) check_space(reply, request.body.size());
    if (has_window) recent_.emplace_back(reply.span.from, contents.front());
    co_return true;
  }
  for (const Content& content : contents) {
    if (reply.unsure) top().maybe_accepted(content);
  }
  // The mirror would also repeat the accepted messages that the node has yet to dispatch.
  if (reply.text.find("are kept free; a mirror may still deliver") != std::string::npos)
    top().fail(kStoredOnce, "a mirror has got what a nearly full node refuses: " + reply.text);
  const bool is_full = reply.status == 429 || reply.text.find("Throttled") != std::string::npos;
  const bool is_healthy = reply.span.from - kDeliveryTime > cluster_.healthy_since() &&
                          cluster_.member(reply.via).in_rotation &&
                          !cluster_.member(reply.via).leaves && !cluster_.all_disks_stay_full;
  // Each change of the owner adds to a log, and makes the age of its segments uncertain.
  const bool has_moves = choices_.contains("do:move") ||
                         std::ranges::any_of(cluster_.plan.faults, [](const auto& line) {
                           return line.kind == "join" || line.kind == "leave";
                         });
  const bool is_certain = cluster_.judge.incidents.size() < 3 && !has_moves &&
                          !cluster_.judge.has_failure_in({Time(0), now()}) &&
                          reply.span.from - top().settings().window > cluster_.healthy_since();
  if (is_full && is_healthy && is_certain && !top().may_be_full())
    top().fail(kLimitsHold, "it is below its limits, but a produce gets " + reply.text);
  if (!is_full && (is_healthy || !reply.asks_for_repeat()))
    top().fail(kTrueResponse, cat("a produce through n", reply.via, " gets ", reply.text));
  co_return false;
}

Task<void> Family::produce(Queue&) {
  if (top().open().size() < (has("deep_backlog") ? kDeepBacklog : kShallowBacklog))
    (void)co_await send();
}

// The workers are away, and producers go on.
Task<void> Family::build_up(Queue& queue) {
  for (std::uint64_t bursts = random_.range(2, 3); bursts > 0; --bursts) {
    for (std::uint64_t left = random_.range(1, 5); left > 0; --left) (void)co_await send();
    if (bursts > 1) co_await client_.wait(1s * random_.range(2, 20));
    if (choices_.contains("do:move") && chance(30)) co_await move(queue);
  }
}

// Steady traffic, with workers that keep up.
Task<void> Family::flow(Queue&) {
  const Time pause = one_of<Time>({100ms, 500ms, 3s});
  for (std::uint64_t left = random_.range(10, 30); left > 0; --left) {
    (void)co_await send();
    co_await client_.wait(pause);
    (void)co_await receive(top(), {0s, kLong, 200});
    co_await ack_all(top());
  }
}

Task<void> Family::repeat(Queue&) {
  std::erase_if(recent_, [this](const auto& sent) { return sent.first < now() - 10s; });
  if (recent_.empty()) co_return;
  const auto [sent_at, content] = one_of(recent_);
  const Request request = produce_request({content}, false);
  const Reply reply = co_await client_.once(request);
  const bool is_duplicate =
      reply.headers.get("X-Narad-Duplicate") || !reply.body["duplicates"].items().empty();
  cluster_.judge.reach.hit("seen: a duplicate", is_duplicate ? 1 : 0);
  if (reply.span.to > sent_at + top().settings().window || reply.unsure) {
    if (!is_duplicate) top().maybe_accepted(content);
  } else if (reply.status == 202 && (!is_duplicate || ids_in(reply) != std::vector{content.id})) {
    for (Job* job : top().all()) {
      if (job->content.number == content.number)
        top().broken(kStoredOnce, *job, "its repeat gets " + reply.text);
    }
    top().maybe_accepted(content);
  }
}

// A topic at its max_backlog_messages must come to refuse messages, and one below it to accept
// them.
Task<void> Family::fill(Queue&) {
  const Settings topic = top().settings();
  if (topic.backlog_max == 0 || topic.bytes_max > 0 || topic.fanout_only ||
      choices_.contains("do:retention") || has("short_retention"))
    co_return;
  co_await come_to_rest(top());
  const std::uint64_t doubts = top().doubts();
  for (Patience patience(cluster_, kDeliveryTime);
       knows_all(top()) && top().open().size() < 4 * kShallowBacklog;) {
    const bool has_room = std::ssize(top().open()) < topic.backlog_max;
    if (co_await send() == has_room) co_return;
    if (co_await patience.again()) continue;
    if (co_await was_certain(top(), doubts))
      top().fail(kLimitsHold, cat("its backlog is ", top().open().size()));
    co_return;
  }
}

}  // namespace narad::simtest::swarm
