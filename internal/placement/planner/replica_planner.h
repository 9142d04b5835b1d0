#pragma once
// Decides which moves of replicas the leader starts and aborts. Pure. The Balancer runs it.
//
// A replica must move if it is lost, if its node or disk is being drained, or if its partition does
// not have the topic's replication factor. The partitions with the fewest copies go first. Once no
// such move is left, replicas are spread over zones and evened out, and then their owners
// (internal/placement/spread). Each plan follows from the state alone, so nothing has to survive an
// election.
#include <set>
#include <string>
#include <vector>

#include "internal/cluster/metastore/command.h"
#include "internal/cluster/metastore/state.h"
#include "internal/placement/planner/planner.h"

namespace narad::placement {

// The reasons in the move history, besides kDraining and kDiskDraining.
inline constexpr std::string_view kReplicaLost = "replica_lost";
inline constexpr std::string_view kReplicationFactor = "replication_factor";
inline constexpr std::string_view kBalance = "balance";

// What the leader knows about members that are marked dead.
struct Absences {
  bool replaces_lost = true;             // if not, only a drain replaces replicas
  std::set<std::string> overdue = {};    // their replicas count as lost
  std::set<std::string> long_dead = {};  // moves that add a replica there are aborted
};

struct ReplicaPlan {
  std::vector<metastore::ClearTarget> aborts;
  std::vector<metastore::SetTarget> moves;  // to start now
  std::uint64_t wanted = 0;                 // including those that wait; above 4096, an estimate
  // The partitions whose sizes the plan lacks. Their moves do not start until PlannerLimits::sizes
  // has them.
  std::vector<TopicPartition> sizes_wanted;
  // The partitions that need a replica for which no node has room, and the first of them.
  std::size_t unplaced = 0;
  TopicPartition first_unplaced = {};
  std::vector<Misfit> misfits = {};  // those of them that more room would help
};

// The replacements of lost replicas have `in_flight_max` slots of their own, so that other moves
// cannot hold them up.
ReplicaPlan plan_replicas(const metastore::State& state, const PlannerLimits& limits,
                          const Absences& absences);

}  // namespace narad::placement
