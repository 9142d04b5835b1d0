#pragma once
// The rules for replicated partitions: a topic's settings, where its replicas are placed, and how
// their owner and in-sync set may change. Pure.
#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "internal/cluster/metastore/command.h"
#include "internal/cluster/metastore/replica_commands.h"
#include "internal/cluster/metastore/state.h"
#include "pkg/base/result.h"

namespace narad::metastore {

// A move may list a replacement beside each replica, and keep some from the move that it replaced.
inline constexpr std::size_t kListedReplicasMax = std::size_t{3} * kReplicationFactorMax;

// Returns why no partition can have these replicas, or an empty string.
std::string replica_list_problem(const std::vector<PartitionReplica>& replicas);

// Returns Topic::min_in_sync for a requested value, of which 0 means the default.
constexpr std::uint32_t resolve_min_in_sync(std::uint32_t requested, const Topic& topic) {
  if (requested != 0) return requested;
  return topic.replication_factor > 1 ? 2 : 1;
}

// Returns why the topic's replication factor or min_in_sync is invalid, or an empty string.
std::string replication_problem(const Topic& topic);

// Returns invalid_argument if the cluster has too few members for the replicas of a new partition.
// Members that are down count, and members that are being decommissioned do not.
Result<void> check_room_for_replicas(const State& state, const Topic& topic);

// Returns conflict unless every partition has `min_in_sync` replicas in sync, on disks that are not
// lost. Otherwise an owner could still commit on fewer disks than a producer is promised.
Result<void> check_min_in_sync_raise(const State& state, const TopicRow& row,
                                     std::uint32_t min_in_sync);

// Applies the command's replication factor and min_in_sync to `topic`, a copy of `old.topic`. A
// higher min_in_sync is left pending. Errors: conflict, invalid_argument.
Result<void> set_replication(const State& state, const TopicRow& old, const UpdateTopic& update,
                             Topic& topic);

// Raises min_in_sync to its pending value if check_min_in_sync_raise() allows it.
void raise_pending_min_in_sync(State& state, RaftIndex index, TopicRow& row);

// Begins a period of ownership.
void make_owner(Assignment& a, const PartitionReplica& owner, RaftIndex index);

// Gives a partition without records its replicas, all in sync, in the epoch `index`. Its owner is
// kept, or chosen if it has none. Members that can receive partitions come first, and among
// them those in other zones. State::placed rotates the choice among equals.
// REQUIRES: check_room_for_replicas() passes.
void place_replicas(const State& state, RaftIndex index, const Topic& topic, Assignment& a);

// Returns the assignment after the change, as entry `index` makes it. Errors: conflict, or
// invalid_argument for a change that no state allows.
Result<Assignment> changed_replicas(const State& state, RaftIndex index, const Topic& topic,
                                    const Assignment& old, const ReplicaChange& change);

// Returns the assignment after an operator's promotion. Errors: conflict.
Result<Assignment> promoted_replica(const State& state, RaftIndex index, const Topic& topic,
                                    const Assignment& old, const PromoteReplica& promotion);

// Returns whether the node is in sync, and the partition could not commit without it. Members that
// are dead, held for a stop, without their disk or `doubted` do not count.
bool needs_replica_on(const State& state, const Topic& topic, const Assignment& a,
                      std::string_view node, const std::set<std::string>& doubted = {});

// Returns why a reset would give up records that a replica may still have, or an empty string.
std::string why_replicas_survive(const State& state, const Assignment& a);

// Aborts if the topic's replication settings or replicas are inconsistent.
void check_replica_invariants(const TopicRow& row);

}  // namespace narad::metastore
