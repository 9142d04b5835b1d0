#pragma once
// Questions about the nodes and disks that hold a partition, for partitions with any number of
// copies. Pure.
#include <algorithm>
#include <string_view>

#include "internal/model/topic.h"

namespace narad {

// Calls `visit(node, disk)` for the owner, if there is one, and then for each follower.
template <class Visit>
void for_each_holder(const Assignment& row, Visit visit) {
  if (!row.owner_node.empty()) visit(row.owner_node, row.owner_disk);
  for (const PartitionReplica& replica : row.replicas) {
    if (replica.node != row.owner_node) visit(replica.node, replica.disk);
  }
}

// Whether `replicas` or `in_sync` names the disk. A copy that only `in_sync` names may still be the
// last one with every committed record.
inline bool has_replica_on(const Assignment& row, std::string_view node, std::string_view disk) {
  const auto is_there = [&](const PartitionReplica& r) { return r.node == node && r.disk == disk; };
  return std::ranges::any_of(row.replicas, is_there) || std::ranges::any_of(row.in_sync, is_there);
}

// Whether `replicas` or `in_sync` names any disk of the node.
inline bool has_replica_on(const Assignment& row, std::string_view node) {
  return row.replica_on(node) != nullptr ||
         std::ranges::count(row.in_sync, node, &PartitionReplica::node) > 0;
}

}  // namespace narad
