#include "internal/frontend/api/messages/destination.h"

#include <set>

#include "internal/core/model/queues/delays.h"
#include "internal/core/model/queues/key_scan.h"
#include "internal/frontend/api/messages/new_messages.h"
#include "internal/messages/interface/backlogs.h"
#include "internal/messages/interface/queues.h"
#include "pkg/base/text.h"
#include "pkg/reasons/reasons.h"

namespace narad::api {
namespace {

constexpr Nanos kLimitFiguresInterval = std::chrono::milliseconds(500);

// Returns the topic's partitions in turn. The first is chosen at random, so that nodes do not all
// begin with the same one.
PartitionId next_partition(Context& context, const Destination& to) {
  const Topic& topic = to.row->topic;
  auto& turns = context.keyless_turns;
  auto turn = turns.find(topic.incarnation);
  if (turn == turns.end()) {
    // Forget the counters once most of them belong to deleted topics.
    if (turns.size() > 2 * context.broker.view()->topics.size()) turns.clear();
    turn = turns.emplace(topic.incarnation, context.env.random.next() % topic.partitions).first;
  }
  return PartitionId(
      static_cast<std::uint32_t>(turn->second++ / to.keyless_run % topic.partitions));
}

Task<Result<void>> send_once(Context& context, const Topic& topic, std::span<BatchRecord> records,
                             UnixMillis now) {
  const auto places = co_await context.broker.send(make_messages(topic, records, now));
  if (!places) {
    if (places.error().has(reasons::kDeduplicationFull))
      context.http_metrics.rejected(topic.name, "deduplication_full");
    co_return places.error();
  }
  for (std::size_t i = 0; i < records.size(); ++i) {
    const Placement& place = places.value()[i];
    BatchRecord& record = records[i];
    // A record meets itself if the broker has repeated a commit whose response was lost.
    record.duplicate = place.duplicate && !(record.id_is_new && place.id == record.id);
    record.id = place.id;
    record.offset = place.offset;
  }
  co_return ok();
}

Task<Result<void>> store_records(Context& context, const Destination& to,
                                 std::span<BatchRecord> records, UnixMillis now) {
  const Topic& topic = to.row->topic;
  if (to.ordering().deduplicates()) return send_once(context, topic, records, now);
  if (records.size() == 1) return context.broker.produce(make_message(topic, records.front(), now));
  return context.broker.produce_batch(make_messages(topic, records, now));
}

Task<Result<void>> store_unless_full(Context& context, const Destination& to,
                                     std::span<BatchRecord> records, UnixMillis now) {
  const auto admitted = co_await context.options.backlogs->admit(to.row, kLimitFiguresInterval);
  if (admitted) co_return co_await store_records(context, to, records, now);
  context.http_metrics.rejected(to.row->topic.name, "topic_full");
  co_return admitted;
}

}  // namespace

Result<Destination> find_destination(Context& context, const std::string& name, bool takes_back) {
  const metastore::ViewPtr view = context.broker.view();
  Destination to;
  to.row = view->topics.get(name);
  if (to.row == nullptr) return no_such_topic();
  to.takes_back = takes_back;
  if (!takes_back && to.row->topic.role == TopicRole::child && to.row->topic.fanout_delay_ms > 0) {
    context.http_metrics.rejected(name, "delayed_child");
    return Error(Errc::conflict, "direct produce to a delayed child topic is not allowed");
  }
  return to;
}

Task<Result<std::optional<schemas::InvalidPayload>>> check_schema(
    Context& context, const Destination& to, std::span<const BatchRecord> records,
    std::shared_ptr<const void> owner) {
  std::vector<std::string_view> payloads;
  payloads.reserve(records.size());
  for (const BatchRecord& record : records) payloads.push_back(record.value);
  auto invalid = co_await context.validator.validate(to.row, std::move(payloads), std::move(owner));
  if (invalid && invalid.value()) context.http_metrics.rejected(to.row->topic.name, "schema");
  co_return invalid;
}

Result<void> check_delay(const Context& context, const Destination& to, const BatchRecord& record) {
  if (!record.is_delayed()) return ok();
  const auto check = [delay = *record.delay](const Topic& topic,
                                             std::int64_t in_parent_ms) -> Result<void> {
    if (retention_outlasts(topic, delay.count() - in_parent_ms)) return ok();
    return bad_input(cat("the delay of ", format_duration(delay),
                         " is not shorter than the retention of ", topic.name, " (",
                         format_duration(std::chrono::milliseconds(topic.retention_ms)),
                         "), so the message would be deleted undelivered: shorten the delay, or "
                         "raise retention_ms"));
  };
  NARAD_TRY(check(to.row->topic, 0));
  if (to.restores || to.takes_back) return ok();
  const metastore::ViewPtr view = context.broker.view();
  for (const std::string& name : to.row->topic.children) {
    if (const metastore::TopicRow* child = view->topics.find(name)) {
      NARAD_TRY(check(child->topic, child->topic.fanout_delay_ms));
    }
  }
  return ok();
}

Result<void> check_ordering_rules(const Destination& to, const BatchRecord& record) {
  const Ordering& ordering = to.ordering();
  if (!ordering.deduplicates() && !record.deduplication_id.empty()) {
    return bad_input(
        "this topic has no deduplication window, so deduplication_id would have no effect: leave "
        "it out, or create a topic with deduplication_window_ms");
  }
  if (ordering.deduplicates() && record.partition) {
    return bad_input(
        "a topic with a deduplication window chooses the partition itself, so that a repeat meets "
        "its original: leave out partition");
  }
  if (ordering.ordered && record.key.empty() && !to.restores)
    return bad_input("an ordered topic keeps the order within each key: give the message a key");
  return ok();
}

void place(Context& context, const Destination& to, BatchRecord& record, UnixMillis now) {
  const Topic& topic = to.row->topic;
  if (record.id.empty()) {
    if (!context.ids)
      context.ids = MessageIdSource{context.env.random.next(), context.env.random.next()};
    record.id = context.ids->next(now);
    record.id_is_new = true;
  }
  // The topic or one of its children may be fair, now or later.
  record.chosen_key = !record.generated_key && looks_generated(record.key);
  // A repeat must reach the same partition, so it gets no turn.
  if (to.ordering().deduplicates() && record.key.empty()) {
    const std::string& own = record.deduplication_id;
    record.partition =
        partition_of_key(own.empty() ? to_string(record.id) : own, topic.partitions).value();
    return;
  }
  if (record.partition) return;
  const PartitionId partition = record.key.empty() ? next_partition(context, to)
                                                   : partition_of_key(record.key, topic.partitions);
  record.partition = partition.value();
}

Task<Result<void>> admit_delayed(Context& context, const Destination& to,
                                 std::span<const BatchRecord> records) {
  std::set<std::uint64_t> checked;
  for (const BatchRecord& record : records) {
    if (!context.options.queues || !record.is_delayed() ||
        !checked.insert(*record.partition).second)
      continue;
    const PartitionId partition(static_cast<std::uint32_t>(*record.partition));
    const auto admitted = co_await context.options.queues->admit_delayed(to.row, partition);
    if (admitted) continue;
    context.http_metrics.rejected(to.row->topic.name, "waiting_limit");
    co_return admitted;
  }
  co_return ok();
}

// Neither this nor store_records() is a coroutine, which saves frames on the path of every message.
Task<Result<void>> accept(Context& context, const Destination& to, std::span<BatchRecord> records,
                          UnixMillis now) {
  if (!to.takes_back && messages::has_limits(to.row->topic) && context.options.backlogs != nullptr)
    return store_unless_full(context, to, records, now);
  return store_records(context, to, records, now);
}

}  // namespace narad::api
