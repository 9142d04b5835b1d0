#include "internal/messages/deadletter/routing.h"

#include <algorithm>
#include <map>
#include <utility>

#include "internal/security/rights.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"

namespace narad::deadletter {

Result<Target> target_of(const metastore::State& state, const std::string& source,
                         Incarnation incarnation) {
  const metastore::TopicRow* row = state.topics.find(source);
  if (row == nullptr || row->topic.incarnation != incarnation || row->topic.max_deliveries == 0) {
    return Error(Errc::not_found, cat(source, " has no dead-letter topic"));
  }
  const std::string& name = row->topic.dead_letter_topic;
  const metastore::TopicRow* target = state.topics.find(name);
  if (target == nullptr || target->topic.incarnation != row->topic.dead_letter_incarnation) {
    return Error(Errc::gone,
                 cat("the dead-letter topic ", name, " was deleted: set a new one with ",
                     shell_command("narad topic edit", {source}, "--dead-letter-topic NAME")));
  }
  if (security::link_standing(state, row->topic) == security::LinkStanding::revoked) {
    return Error(Errc::forbidden,
                 cat("user ", row->topic.dead_letter_user, ", who made ", name,
                     " the dead-letter topic, may no longer produce to it, or no longer consume ",
                     source, ": restore that grant, or run ",
                     shell_command("narad topic edit", {source},
                                   cat("--dead-letter-topic ", shell_quote(name)))));
  }
  const bool has_children = !row->topic.children.empty() || !target->topic.children.empty();
  return Target{name,
                target->topic.incarnation,
                target->topic.partitions,
                {},
                target->topic.ordering.deduplicates(),
                has_children ? CommitStep::dead_letter_of_parent : CommitStep::dead_letter};
}

void make_dead_letter(StoredRecord& record, DeadLetterOrigin origin, bool deduplicated) {
  MessageAttributes attributes = decode_attributes(record.attributes);
  std::vector<DeadLetterOrigin>& origins = attributes.origins;
  record.id = record.id_at(origin.incarnation, origin.partition);
  origin.offset = record.offset;
  attributes.deduplication_id =
      deduplicated ? id_of_dead_letter(record.place_id(origin.incarnation, origin.partition)) : "";
  origin.produced_at =
      origins.empty() ? record.id.time().value_or(record.commit_time) : origins.front().produced_at;
  if (origins.size() >= kOriginsOfMessageMax) origins.erase(origins.begin());
  origins.push_back(std::move(origin));
  attributes.delay.reset();
  attributes.carried.reset();
  attributes.returned = false;
  record.attributes = encode_attributes(attributes);
}

std::vector<Part> split(std::vector<StoredRecord> records, const Target& target, UnixMillis now) {
  std::map<PartitionId, Part> by_partition;
  std::vector<PartitionId> present;
  for (std::uint32_t p = 0; p < target.partitions; ++p) {
    if (!std::ranges::binary_search(target.away, PartitionId(p))) present.emplace_back(p);
  }
  for (StoredRecord& record : records) {
    const auto one_of = [&record](std::size_t count) {
      const auto n = static_cast<std::uint32_t>(count);
      return record.key.empty() ? PartitionId(static_cast<std::uint32_t>(record.offset.value() % n))
                                : partition_of_key(record.key, n);
    };
    PartitionId to = one_of(target.partitions);
    if (!present.empty() && std::ranges::binary_search(target.away, to))
      to = present[one_of(present.size()).value()];
    Part& part = by_partition[to];
    part.offsets.push_back(record.offset);
    part.commit.step = target.step;
    auto message = std::make_shared<const Message>(
        Message{target.incarnation, target.topic, to, std::move(record.key), now,
                std::move(record.payload), record.id, std::move(record.attributes)});
    // The sequence only has to ascend: the owner ignores it for origin 0.
    part.commit.records.push_back({Sequence(part.offsets.size()), std::move(message)});
  }
  std::vector<Part> parts;
  for (auto& [partition, part] : by_partition) {
    part.to = {target.topic, partition};
    part.commit.incarnation = target.incarnation;
    parts.push_back(std::move(part));
  }
  return parts;
}

}  // namespace narad::deadletter
