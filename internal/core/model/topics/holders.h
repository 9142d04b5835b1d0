#pragma once
// Questions about the nodes and disks that hold a partition, for partitions with any number of
// copies. Pure.
#include <algorithm>
#include <string_view>
#include <vector>

#include "internal/core/model/topics/topic.h"

namespace narad {

inline bool lists(const std::vector<PartitionReplica>& replicas, const PartitionReplica& replica) {
  return std::ranges::find(replicas, replica) != replicas.end();
}

// Calls `visit(node, disk)` for the owner, if there is one, then for each follower, and then for
// each replica that only `in_sync` names.
template <class Visit>
void for_each_holder(const Assignment& row, Visit visit) {
  if (!row.owner_node.empty()) visit(row.owner_node, row.owner_disk);
  for (const PartitionReplica& replica : row.replicas) {
    if (replica.node != row.owner_node) visit(replica.node, replica.disk);
  }
  for (const PartitionReplica& replica : row.in_sync) {
    if (!lists(row.replicas, replica)) visit(replica.node, replica.disk);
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

// Whether it is unknown which replicas hold every committed record, as after a quorum recovery. The
// partition then takes no commits and does not fail over, until an operator promotes a replica.
inline bool awaits_promotion(const Assignment& row) {
  return row.replicated() && row.in_sync.empty();
}
inline constexpr std::string_view kAwaitsPromotion =
    "since a quorum recovery, no replica is known to be in sync; an operator must promote one";

}  // namespace narad
