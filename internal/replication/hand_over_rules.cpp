#include "internal/replication/hand_over_rules.h"

namespace narad::replication {
namespace {

bool welcomes_ownership(const metastore::State& state, const PartitionReplica& replica) {
  const metastore::Member& member = *state.members.find(replica.node);
  return member.receives() && member.receives_on(replica.disk);
}

}  // namespace

std::vector<PartitionReplica> successors_of(const metastore::State& state, const Assignment& row) {
  std::vector<PartitionReplica> found;
  for (const bool welcome : {true, false}) {
    for (const PartitionReplica& replica : row.replicas) {
      if (replica.node == row.owner_node || !row.is_in_sync(replica)) continue;
      if (state.can_hold(replica) && welcomes_ownership(state, replica) == welcome)
        found.push_back(replica);
    }
  }
  return found;
}

std::optional<WantedOwner> wanted_owner(const metastore::State& state, const Assignment& row) {
  const metastore::Member* owner = state.members.find(row.owner_node);
  if (owner == nullptr || owner->moves_paused || state.moves_paused) return std::nullopt;
  if (!owner->draining && row.replicas.front().node == row.owner_node) return std::nullopt;
  for (const PartitionReplica& successor : successors_of(state, row)) {
    if (!welcomes_ownership(state, successor) || state.members.find(successor.node)->moves_paused)
      continue;
    if (owner->draining || successor == row.replicas.front())
      return WantedOwner{successor, owner->draining};
  }
  return std::nullopt;
}

metastore::ReplicaChange handed_over(const TopicPartition& id, const Assignment& row,
                                     std::uint32_t min_in_sync, const PartitionReplica& successor,
                                     bool leave) {
  metastore::ReplicaChange change = metastore::unchanged_replicas(id, row);
  if (leave && change.in_sync.size() > min_in_sync) std::erase(change.in_sync, change.owner);
  change.owner = successor;
  return change;
}

}  // namespace narad::replication
