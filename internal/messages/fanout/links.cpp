#include "internal/messages/fanout/links.h"

#include <algorithm>

#include "internal/storage/fanout_cursors/cursor_file.h"
#include "pkg/base/text.h"

namespace narad::fanout {

std::vector<OwnedPartition> owned_partitions(const metastore::TopicRow& topic,
                                             const std::string& node) {
  std::vector<OwnedPartition> owned;
  for (std::uint32_t p = 0; p < topic.assignments.size(); ++p) {
    const Assignment& row = topic.assignments[p];
    if (!row.used || row.owner_node != node) continue;
    owned.push_back({{topic.topic.name, PartitionId(p)}, ownership_of(row), row.log});
  }
  return owned;
}

bool is_current(const metastore::State& state, const OwnedPartition& partition) {
  const Assignment* row = state.assignment(partition.id.topic, partition.id.partition);
  return row != nullptr && ownership_of(*row) == partition.ownership;
}

std::vector<CursorSpec> cursors_to_run(const metastore::State& state, const std::string& node) {
  std::vector<CursorSpec> cursors;
  state.topics.for_each([&](const metastore::TopicRowPtr& parent) {
    if (parent->topic.children.empty()) return;
    for (const OwnedPartition& partition : owned_partitions(*parent, node)) {
      for (const std::string& name : parent->topic.children) {
        const auto* child = state.topics.find(name);
        const auto epoch = child ? parse_hex16(child->topic.attach_epoch) : std::nullopt;
        if (!epoch) continue;
        const Topic& topic = child->topic;
        cursors.push_back({partition, name, topic.incarnation, *epoch, topic.fanout_delay_ms,
                           topic.replica, topic.ordering.deduplicates()});
      }
    }
  });
  return cursors;
}

bool is_current(const metastore::State& state, const CursorSpec& cursor) {
  const auto* row = state.topics.find(cursor.child);
  if (row == nullptr || !is_current(state, cursor.parent)) return false;
  const Topic& child = row->topic;
  return child.incarnation == cursor.child_incarnation && child.parent == cursor.parent.id.topic &&
         parse_hex16(child.attach_epoch) == cursor.epoch;
}

Result<void> may_copy(const metastore::State& state, const CursorSpec& cursor, bool caught_up) {
  const Assignment& row = *state.assignment(cursor.parent.id.topic, cursor.parent.id.partition);
  if (row.freeze_armed) {
    return Error(Errc::unavailable, "the parent's partition is frozen for a move");
  }
  if (!row.target_node.empty() && !caught_up) {
    return Error(Errc::unavailable,
                 "the parent's partition is being moved, and this node has no leader");
  }
  return ok();
}

bool is_unlinked_file(const Topic& parent, std::string_view name) {
  if (name.ends_with(kCursorTemporarySuffix)) {
    name.remove_suffix(kCursorTemporarySuffix.size());
  }
  return is_cursor_file_name(name) &&
         std::ranges::none_of(parent.children, [&](const std::string& child) {
           return cursor_file_name(child) == name;
         });
}

}  // namespace narad::fanout
