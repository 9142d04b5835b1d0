#pragma once
// The rules for moves of replicas. Pure.
//
// SetTarget stores the goal and adds the new replicas, outside the in-sync set. The partition's
// owner does the rest: it fills and admits them, and then removes the others in the entry that
// hands the partition to its preferred replica. apply() ends the move when the goal is reached.
#include <cstdint>

#include "internal/cluster/metastore/state.h"
#include "internal/core/model/topics/replica_moves.h"
#include "pkg/base/result.h"

namespace narad::metastore {

// Returns the assignment with the goal `wanted`, as entry `index` makes it. Replicas that an
// earlier goal has added stay if `wanted` has them too. A partition that was never used gets its
// new replicas at once. Errors: conflict, or invalid_argument for a list that no state allows.
Result<Assignment> with_goal(const State& state, RaftIndex index, const Topic& topic,
                             Assignment row, const ReplicaList& wanted);

// Removes the replicas that were added and that the goal does not name. One stays if it owns the
// partition, or makes up for an original replica that is out of sync.
void remove_added_replicas(const State& state, RaftIndex index, const Topic& topic,
                           Assignment& row);

// Returns why the move of the partition's replicas cannot end yet, or an empty string.
// REQUIRES: the row has a goal.
std::string why_move_continues(const State& state, const Assignment& row,
                               std::uint32_t min_in_sync);

// Returns the replica that owns the partition when the move ends: the preferred one, unless that
// cannot work. REQUIRES: why_move_continues() is empty.
PartitionReplica final_owner(const State& state, const Assignment& row);

// Whether nothing is left to do for the goal. REQUIRES: the row has one.
bool has_reached_goal(const State& state, const Assignment& row);

// Whether the replica is in sync, can work, and is not about to be stopped.
bool is_sound(const State& state, const Assignment& row, const PartitionReplica& replica);

}  // namespace narad::metastore
