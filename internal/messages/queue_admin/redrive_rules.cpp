#include "internal/messages/queue_admin/redrive_rules.h"

#include <algorithm>

#include "internal/core/model/messages/attributes.h"
#include "internal/core/model/names.h"
#include "internal/core/model/queues/key_scan.h"
#include "internal/security/rights.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::queue_admin {
namespace {

constexpr std::uint64_t kRedriveStepsPerSecond = 5;  // of a redrive with a rate

const Topic* find_incarnation(const metastore::State& state, const std::string& name,
                              Incarnation incarnation) {
  const metastore::TopicRow* row = state.topics.find(name);
  return row != nullptr && row->topic.incarnation == incarnation ? &row->topic : nullptr;
}

// Grants are checked as they are now, because a redrive may run for long.
Result<void> check_redrive_grant(const metastore::State& state, const RedriveOrder& order,
                                 GrantAction action, const std::string& topic) {
  if (order.user.empty()) return ok();
  const metastore::UserPtr user = state.users.get(order.user);
  if (!user) return Error(Errc::forbidden, cat("user ", order.user, " was deleted"));
  if (security::may(user, action, topic)) return ok();
  return Error(Errc::forbidden, cat("user ", order.user, " has no ", to_string(action),
                                    " grant that matches ", topic));
}

Result<const Topic*> find_redrive_target(const metastore::State& state, const RedriveOrder& order,
                                         const std::vector<DeadLetterOrigin>& origins) {
  if (!order.to.empty()) return find_incarnation(state, order.to, order.to_incarnation);
  if (origins.empty()) return bad_input("the message does not record its source: name a target");
  const DeadLetterOrigin& last = origins.back();
  if (const Topic* source = find_incarnation(state, last.topic, last.incarnation)) return source;
  if (last.incarnation == Incarnation(0)) {
    return Error(Errc::gone,
                 cat("it was restored while its source ", last.topic,
                     " did not exist, or by a user who may not produce to it: name a target"));
  }
  return Error(Errc::gone, cat("its source ", last.topic, " was deleted: name a target"));
}

}  // namespace

const Redrive* redrive_due_on(const metastore::TopicRow& row, const std::string& node) {
  if (row.topic.redrives.empty()) return nullptr;
  const Redrive& last = row.topic.redrives.back();
  return last.running() && row.assignments[last.partition].owner_node == node ? &last : nullptr;
}

Result<void> check_redrive(const metastore::State& state, const Topic& from,
                           const RedriveOrder& order) {
  if (!order.to.empty() && find_incarnation(state, order.to, order.to_incarnation) == nullptr) {
    return Error(Errc::gone, cat("the target ", order.to, " was deleted"));
  }
  return check_redrive_grant(state, order, GrantAction::consume, from.name);
}

std::uint32_t redrive_batch_size(const Redrive& redrive) {
  const RedriveOrder& order = redrive.order;
  std::uint64_t size = kRedriveBatchMax;
  if (order.rate != 0) size = std::min(size, order.rate / kRedriveStepsPerSecond);
  if (order.count != 0) size = std::min(size, order.count - redrive.tally.moved);
  return static_cast<std::uint32_t>(std::max<std::uint64_t>(size, 1));
}

Result<Message> redriven_message(const metastore::State& state, const Topic& from,
                                 PartitionId partition, const RedriveOrder& order,
                                 StoredRecord record) {
  MessageAttributes attributes = decode_attributes(record.attributes);
  std::vector<DeadLetterOrigin>& origins = attributes.origins;
  NARAD_TRY(const Topic* to, find_redrive_target(state, order, origins));
  NARAD_ASSERT(to != nullptr, "check_redrive() has found the target in this state");
  NARAD_TRY(check_redrive_grant(state, order, GrantAction::produce, to->name));

  const auto origin = std::ranges::find(origins, to->incarnation, &DeadLetterOrigin::incarnation);
  attributes.returned = origin != origins.end();
  if (to->fanout_delay_ms > 0 && !attributes.returned) {
    return Error(Errc::conflict, cat(to->name,
                                     " is a delay child, and takes back only the "
                                     "messages that came from it"));
  }
  PartitionId home(static_cast<std::uint32_t>(record.offset.value() % to->partitions));
  // A key's order and limits hold within one partition, and the topic may have had other
  // partitions.
  const bool follows_key =
      to->ordering.ordered
          ? !record.key.empty()
          : to->fair && tenant_of(record.key, record.attributes).key != Tenant::kNoKey;
  if (attributes.returned && !follows_key && origin->partition.value() < to->partitions) {
    home = origin->partition;
  } else if (!record.key.empty()) {
    home = partition_of_key(record.key, to->partitions);
  }
  NARAD_ASSERT(home.value() < to->partitions);
  // A message that returns to a dead-letter topic still knows how it got there.
  origins.erase(attributes.returned ? origin : origins.begin(), origins.end());
  attributes.delay.reset();
  attributes.carried.reset();
  attributes.deduplication_id = to->ordering.deduplicates()
                                    ? id_of_redriven(record.place_id(from.incarnation, partition))
                                    : "";
  const MessageId id = record.id_at(from.incarnation, partition);
  return Message{to->incarnation,
                 to->name,
                 home,
                 std::move(record.key),
                 record.commit_time,
                 std::move(record.payload),
                 id,
                 encode_attributes(attributes)};
}

}  // namespace narad::queue_admin
