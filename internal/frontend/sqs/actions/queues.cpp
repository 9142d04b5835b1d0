// The actions that create, list, describe, change, purge and delete queues.
#include <algorithm>
#include <utility>

#include "internal/cluster/metastore/rules/topic_rules.h"
#include "internal/core/model/topics/exact_visibility.h"
#include "internal/frontend/api/topics/settings.h"
#include "internal/frontend/api/topics/topic_json.h"
#include "internal/frontend/sqs/actions/actions.h"
#include "internal/frontend/sqs/limits.h"
#include "internal/frontend/sqs/names.h"
#include "internal/frontend/sqs/policies.h"
#include "internal/frontend/sqs/queue_attributes.h"

namespace narad::sqs {
namespace {

constexpr std::int64_t kQueuesListedMax = 1000;
constexpr std::array<std::string_view, 3> kCountAttributes{"ApproximateNumberOfMessages",
                                                           "ApproximateNumberOfMessagesNotVisible",
                                                           "ApproximateNumberOfMessagesDelayed"};

std::string url_of(const Call& call, std::string_view name) {
  if (!call.shared.public_url.empty()) return queue_url(call.shared.public_url, name);
  const std::string_view host = call.request.headers.get("Host").value_or("localhost");
  return queue_url(cat(call.shared.tls ? "https://" : "http://", host), name);
}

Reply url_reply(const Call& call, std::string_view name) {
  return json::Writer().begin_object().member("QueueUrl", url_of(call, name)).end_object().take();
}

// Returns a page of the queues that `selects` accepts and that the caller may see. The token of a
// page is the last name on the page before. A list of `ListQueues` is left out if it is empty.
Reply list_reply(const Call& call, std::string_view member,
                 const std::function<bool(const Topic&)>& selects) {
  NARAD_TRY(const auto wanted, call.parameters.number("MaxResults", {1, kQueuesListedMax}));
  NARAD_TRY(const std::string_view token, call.parameters.text("NextToken"));
  const std::optional<Bytes> after = parse_base64(token);
  if (!after) return invalid_parameter("NextToken", token, "An earlier page did not return it");
  const auto most = static_cast<std::size_t>(wanted.value_or(kQueuesListedMax));
  const metastore::ViewPtr view = call.context.broker.view();
  std::vector<std::string_view> names;
  view->topics.for_each([&](const metastore::TopicRowPtr& row) {
    const Topic& topic = row->topic;
    if (names.size() > most || topic.name <= as_chars(*after) || !selects(topic)) return;
    if (api::may_read(call.caller(), topic)) names.push_back(topic.name);
  });
  json::Writer w;
  w.begin_object();
  if (wanted && names.size() > most) w.member("NextToken", to_base64(as_bytes(names[most - 1])));
  if (names.size() > most) names.pop_back();
  if (names.empty() && member == "QueueUrls") return w.end_object().take();
  w.key(member).begin_array();
  for (const std::string_view name : names) w.value(url_of(call, name));
  return w.end_array().end_object().take();
}

// Checks the dead-letter queue that `retries` gives to the queue `source`, if any, and notes who
// does so.
Result<void> check_dead_letter_queue(const Call& call, std::string_view source, bool is_fifo,
                                     metastore::RetryPatch& retries) {
  const std::string name = retries.dead_letter_topic.value_or("");
  if (name.empty()) return ok();
  NARAD_TRY(require_grant(call, GrantAction::produce, name));
  NARAD_TRY(security::check_link_reveals_nothing(*call.context.broker.view(), call.caller(), source,
                                                 name));
  retries.dead_letter_user = security::name_of(call.caller());
  const metastore::TopicRowPtr target = call.context.broker.view()->topics.get(name);
  if (target == nullptr) {
    return invalid_parameter("RedrivePolicy", name, "Dead letter target does not exist");
  }
  if (target->topic.ordering.ordered != is_fifo) {
    return invalid_parameter("RedrivePolicy", name,
                             "Dead-letter queue must be same type of queue as the source");
  }
  const std::string_view policy = stored_attribute(target->topic, "RedriveAllowPolicy");
  if (policy.empty()) return ok();
  NARAD_TRY(const bool allowed, allows_source(policy, source));
  if (allowed) return ok();
  return invalid_parameter("RedrivePolicy", name,
                           "The RedriveAllowPolicy of that queue does not allow this source");
}

Result<metastore::TopicSpec> spec_of_queue(const Call& call, std::string_view name,
                                           const TextMap& attributes) {
  NARAD_TRY(const Topic blank, blank_queue(name, attributes));
  NARAD_TRY(metastore::TopicPatch patch,
            patch_for_attributes(blank, attributes, call.context.env.clock.wall_millis()));
  const api::Options& options = call.context.options;
  // check_dead_letter_queue() checks the link, with the errors of SQS.
  metastore::RetryPatch link = std::exchange(patch.retries, {});
  // An SQS client cannot replay, so it has no use for an archive.
  if (patch.retention_ms == 0) patch.keep_acked = api::kDefaultKeepAckedMs;
  if (blank.ordering.ordered)
    patch.ordering = {.topic_scope = patch.ordering.topic_scope.value_or(true), .ordered = true};
  NARAD_TRY(metastore::ChildSpec resolved,
            api::resolve_create({.name = std::string(name), .settings = std::move(patch)}, options,
                                api::kSqsEndpoint));
  metastore::TopicSpec spec = std::move(resolved.topic);
  spec.owner = security::name_of(call.caller());
  spec.check_letter_case = true;
  spec.fair = !spec.ordering.ordered;
  raise_delivery_limits(spec);
  if (link.max_deliveries > 0u) spec.retries = std::move(link);
  // At an earlier level, an owner may add the backoff to each visibility timeout.
  if (call.context.broker.view()->feature_level >= kExactVisibilityLevel) {
    api::add_default_backoff(spec.retries);
    spec.annotations.push_back({std::string(kExactVisibility), "true"});
  }
  NARAD_TRY(const TextMap tags, call.parameters.text_map("tags"));
  NARAD_TRY(const std::vector<Annotation> tagged, tag_annotations(tags, {}));
  spec.annotations.insert(spec.annotations.begin(), tagged.begin(), tagged.end());
  NARAD_TRY(check_dead_letter_queue(call, name, spec.ordering.ordered, spec.retries));
  NARAD_TRY(metastore::check_a_member_stays(*call.context.broker.view()));
  return spec;
}

// A RedrivePolicy names its target, but a topic is bound to one incarnation. So a queue that is
// made again takes the place of the deleted one, in each policy that the caller could have set.
Task<Result<void>> adopt_sources(Call& call, const Topic& target) {
  const std::vector<metastore::TopicRowPtr> sources =
      call.shared.unbound_sources.of(*call.context.broker.view(), target.name);
  metastore::TopicPatch patch;
  patch.retries.dead_letter_topic = target.name;
  for (const metastore::TopicRowPtr& source : sources) {
    const Topic& topic = source->topic;
    if (!security::may_manage(call.caller(), &topic) ||
        !check_dead_letter_queue(call, topic.name, topic.ordering.ordered, patch.retries))
      continue;
    const auto changed = co_await call.context.broker.alter_topic(topic.name, patch);
    // The SDK repeats CreateQueue, and with it this step, only if the node is at fault.
    if (!changed && !fault_of(changed.error()).by_sender()) co_return changed.error();
  }
  co_return ok();
}

Task<Result<void>> add_counts(Call& call, TextMap& attributes, bool is_named) {
  co_await await_recent_sends(call);
  broker::Interface& broker = call.context.broker;
  const auto stats = co_await broker.partial_partition_stats(call.topic().name, {});
  const metastore::TopicRowPtr queue = broker.view()->topics.get(call.topic().name);
  if (!queue) co_return no_such_topic();
  call.shared.counts.forget_deleted(*broker.view());
  const std::vector<broker::PartitionStat> none;
  const auto counts =
      call.shared.counts.count(*queue, stats ? stats.value() : none, call.context.env.clock.mono());
  // Clients ask for all attributes to read the settings, which one partition must not prevent.
  const auto has_responded = [](const broker::PartitionStat& stat) {
    return stat.consumers.has_value();
  };
  if (!counts && !is_named && (!stats || std::ranges::any_of(stats.value(), has_responded)))
    co_return ok();
  if (!counts && !stats) co_return stats.error();
  if (!counts)
    co_return Error(Errc::unavailable,
                    "a partition of the queue has not reported its messages; try again");
  attributes.emplace(kCountAttributes[0], cat(counts->visible));
  attributes.emplace(kCountAttributes[1], cat(counts->not_visible));
  attributes.emplace(kCountAttributes[2], cat(counts->delayed));
  co_return ok();
}

// Marks a queue as being purged for the lifetime of this object.
class PurgeMark {
 public:
  explicit PurgeMark(const Call& call)
      : purging_(call.shared.purging), entry_(purging_->insert(call.topic().incarnation).first) {}
  PurgeMark(const PurgeMark&) = delete;
  ~PurgeMark() { purging_->erase(entry_); }

 private:
  const std::shared_ptr<std::set<Incarnation>> purging_;
  const std::set<Incarnation>::iterator entry_;
};

}  // namespace

Task<Reply> create_queue(Call& call) {
  broker::Interface& broker = call.context.broker;
  NARAD_CO_TRY(const auto given, call.parameters.find("QueueName", json::Kind::string));
  if (!given) co_return missing_parameter("QueueName");
  const std::string_view name = given->as_string();
  if (name.empty())
    co_return invalid_parameter("QueueName", name, "It must have 1 to 80 characters");
  call.audit_as(std::string(name));
  NARAD_CO_TRY(require_grant(call, GrantAction::create, name));
  NARAD_CO_TRY(const TextMap attributes, call.parameters.text_map("Attributes"));
  (void)co_await broker.catch_up();  // without a leader, an existing queue is still found
  if (!broker.view()->topics.contains(name)) {
    NARAD_CO_TRY(metastore::TopicSpec spec, spec_of_queue(call, name, attributes));
    const auto created = co_await broker.create_topic(std::move(spec));
    if (created) {
      NARAD_CO_TRY(co_await adopt_sources(call, created.value()));
      co_return url_reply(call, name);
    }
    if (created.error().code() != Errc::exists) co_return created.error();
    NARAD_CO_TRY(co_await broker.catch_up());
  }
  NARAD_CO_TRY(const metastore::TopicRowPtr row, known_queue(call, name, Access::own));
  // Only the queue's type counts here, so that a scope that it cannot have is a difference.
  Topic of_its_type;
  of_its_type.ordering.ordered = row->topic.ordering.ordered;
  NARAD_CO_TRY(patch_for_attributes(of_its_type, attributes, UnixMillis(0)));
  if (const auto differs = first_difference(row->topic, attributes)) {
    co_return fault(Fault::queue_name_exists,
                    cat("A queue already exists with the same name and a different value for "
                        "attribute ",
                        *differs));
  }
  NARAD_CO_TRY(co_await adopt_sources(call, row->topic));
  co_return url_reply(call, name);
}

Task<Reply> delete_queue(Call& call) {
  NARAD_CO_TRY(call.parameters.refuse_others({"QueueUrl"}));
  NARAD_CO_TRY(co_await call.context.broker.delete_topic(call.topic().name));
  co_return empty_reply();
}

Task<Reply> get_queue_url(Call& call) {
  NARAD_CO_TRY(const std::string_view name, call.parameters.required_text("QueueName"));
  NARAD_CO_TRY(co_await current_queue(call, name, Access::read));
  co_return url_reply(call, name);
}

Task<Reply> list_queues(Call& call) {
  NARAD_CO_TRY(const std::string_view prefix, call.parameters.text("QueueNamePrefix"));
  (void)co_await call.context.broker.catch_up();  // without a leader, the local state is shown
  co_return list_reply(call, "QueueUrls",
                       [prefix](const Topic& topic) { return topic.name.starts_with(prefix); });
}

Task<Reply> list_dead_letter_source_queues(Call& call) {
  co_return list_reply(call, "queueUrls", [&target = call.topic()](const Topic& topic) {
    return topic.dead_letter_incarnation == target.incarnation;
  });
}

Task<Reply> get_queue_attributes(Call& call) {
  NARAD_CO_TRY(const auto listed, call.parameters.texts("AttributeNames"));
  const std::set<std::string_view> names(listed.begin(), listed.end());
  const auto is_asked = [&names](std::string_view name) {
    return names.contains("All") || names.contains(name);
  };
  TextMap attributes = attributes_of(call.topic(), call.region);
  if (std::ranges::any_of(kCountAttributes, is_asked)) {
    const bool is_named = std::ranges::any_of(
        kCountAttributes, [&names](std::string_view name) { return names.contains(name); });
    NARAD_CO_TRY(co_await add_counts(call, attributes, is_named));
  }
  for (const std::string_view name : names) {
    if (name == "All" || attributes.contains(name) || is_attribute_name(name)) continue;
    co_return fault(Fault::invalid_attribute_name, cat("Unknown Attribute ", name, '.'));
  }
  std::erase_if(attributes, [&](const auto& entry) { return !is_asked(entry.first); });
  co_return text_map_reply("Attributes", attributes);
}

Task<Reply> set_queue_attributes(Call& call) {
  NARAD_CO_TRY(const TextMap attributes, call.parameters.text_map("Attributes"));
  if (attributes.empty()) co_return missing_parameter("Attributes");
  const Topic& topic = call.topic();
  NARAD_CO_TRY(auto patch,
               patch_for_attributes(topic, attributes, call.context.env.clock.wall_millis()));
  NARAD_CO_TRY(check_dead_letter_queue(call, topic.name, topic.ordering.ordered, patch.retries));
  // An SQS client cannot see this setting, and expects no message to outlast the retention.
  if (topic.keep_acked == api::kDefaultKeepAckedMs && patch.retention_ms > 0 &&
      patch.retention_ms < topic.keep_acked)
    patch.keep_acked = kKeepAckedAsRetention;
  if (topic.keep_acked == kKeepAckedAsRetention && patch.retention_ms == 0)
    patch.keep_acked = api::kDefaultKeepAckedMs;
  co_return co_await change_queue(call, std::move(patch));
}

Task<Reply> purge_queue(Call& call) {
  NARAD_CO_TRY(call.parameters.refuse_others({"QueueUrl"}));
  if (call.shared.purging->contains(call.topic().incarnation)) {
    co_return fault(Fault::purge_queue_in_progress,
                    cat("A purge of ", call.topic().name, " is still in progress."));
  }
  const PurgeMark mark(call);
  const messages::PurgeRequest request{.forgets_ids = true};
  NARAD_CO_TRY(co_await call.context.options.queues->purge(call.queue, request));
  call.shared.counts.note_purge(call.topic().incarnation);
  co_return empty_reply();
}

}  // namespace narad::sqs
