#include "internal/replication/replicas/hand_over_rules.h"
#include <algorithm>

#include "internal/cluster/metastore/rules/replica_move_rules.h"
#include "internal/core/model/topics/holders.h"

namespace narad::replication {
namespace {

bool welcomes_ownership(const metastore::State& state, const PartitionReplica& replica,
                        bool tiered) {
  const metastore::Member& member = *state.members.find(replica.node);
  return member.receives() && member.receives_on(replica.disk) && !(tiered && member.lacks_store());
}

}  // namespace

std::vector<PartitionReplica> successors_of(const metastore::State& state, const Assignment& row,
                                            bool tiered) {
  std::vector<PartitionReplica> found;
  for (const bool welcome : {true, false}) {
    for (const PartitionReplica& replica : row.replicas) {
      if (replica.node == row.owner_node || !row.is_in_sync(replica)) continue;
      if (state.can_hold(replica) && welcomes_ownership(state, replica, tiered) == welcome)
        found.push_back(replica);
    }
  }
  return found;
}

bool is_settled(const Assignment& row) {
  const auto in_sync = [&](const PartitionReplica& replica) { return row.is_in_sync(replica); };
  return !row.moving() && row.replicas.front().node == row.owner_node &&
         (!row.used || std::ranges::all_of(row.replicas, in_sync));
}

std::optional<WantedOwner> wanted_owner(const metastore::State& state, const Assignment& row,
                                        bool tiered) {
  const metastore::Member* owner = state.members.find(row.owner_node);
  if (row.moving() || owner == nullptr || owner->moves_paused || state.moves_paused)
    return std::nullopt;
  const bool must_go = owner->draining || (tiered && owner->lacks_store());
  if (!must_go && row.replicas.front().node == row.owner_node) return std::nullopt;
  for (const PartitionReplica& successor : successors_of(state, row, tiered)) {
    if (!welcomes_ownership(state, successor, tiered) ||
        state.members.find(successor.node)->moves_paused)
      continue;
    if (must_go || successor == row.replicas.front()) return WantedOwner{successor, must_go};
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

MoveStep next_move_step(const metastore::State& state, const Assignment& row,
                        std::uint32_t min_in_sync) {
  using enum MoveStep::Kind;
  if (row.goal.empty() || awaits_promotion(row) || state.paused(row)) return {};
  const PartitionReplica* own = entry_on(row.goal, row.owner_node);
  if (own != nullptr && !own->disk.empty()) return {copy, *own};
  for (const PartitionReplica& wanted : row.goal) {
    const PartitionReplica& replica = *row.replica_on(wanted.node);
    if (!wanted.disk.empty() && metastore::is_sound(state, row, replica))
      return {hand_over, replica};
  }
  if (!metastore::why_move_continues(state, row, min_in_sync).empty()) return {};
  return {finish, metastore::final_owner(state, row)};
}

metastore::ReplicaChange moved_to_disk(const TopicPartition& id, const Assignment& row,
                                       const std::string& disk) {
  metastore::ReplicaChange change = metastore::unchanged_replicas(id, row);
  change.owner.disk = disk;
  std::ranges::replace(change.replicas, row.owner(), change.owner);
  std::ranges::replace(change.in_sync, row.owner(), change.owner);
  return change;
}

metastore::ReplicaChange planned_hand_over(const metastore::State& state, const TopicPartition& id,
                                           const PartitionReplica& successor, bool leave) {
  const Assignment& row = *state.assignment(id.topic, id.partition);
  const std::uint32_t min_in_sync = state.topics.find(id.topic)->topic.min_in_sync;
  metastore::ReplicaChange change = handed_over(id, row, min_in_sync, successor, leave);
  const MoveStep step = next_move_step(state, row, min_in_sync);
  if (leave || step.kind != MoveStep::Kind::finish || step.replica != successor) return change;
  change.replicas = planned_replicas(row);
  std::erase_if(change.in_sync,
                [&](const PartitionReplica& r) { return !lists(change.replicas, r); });
  return change;
}

}  // namespace narad::replication
