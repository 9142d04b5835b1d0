#pragma once
// Decides which nodes hold the replicas of each partition, when a replica is lost or its node is
// being decommissioned. Pure. The Balancer runs it.
//
// A replacement is first added to the partition's replicas. The owner fills it and admits it to the
// in-sync set. Only when the topic's replication factor is met by in-sync replicas are the others
// removed. Each step follows from the state alone, so nothing has to survive an election, and a
// replacement that is no longer needed is removed by the same rule.
#include <map>
#include <set>
#include <string>
#include <vector>

#include "internal/metastore/replica_commands.h"
#include "internal/metastore/state.h"

namespace narad::cluster {

struct HealingInputs {
  bool replaces_lost = true;           // if not, only a decommission replaces replicas
  std::set<std::string> overdue = {};  // members that have been dead for too long
  std::size_t in_flight_max = 8;       // partitions whose replacement is being filled
  // By (node, disk): the bytes that still fit. A disk without an entry has enough.
  std::map<std::pair<std::string, std::string>, std::uint64_t> free_bytes = {};
  std::map<TopicPartition, std::uint64_t> sizes = {};
};

struct ReplicaSetChange {
  metastore::ReplicaChange change;
  std::string added;  // the node of the new replica; empty if replicas are removed
};

struct HealingPlan {
  std::vector<ReplicaSetChange> changes;  // for one ChangeReplicas entry
  // The partitions that get no replacement until `HealingInputs::sizes` has them.
  std::vector<TopicPartition> sizes_wanted;
  // Whether a later change of an assignment may allow another step.
  bool unfinished = false;
  // The partitions that need a replacement for which no node has room, and the first of them.
  std::size_t unplaced = 0;
  TopicPartition first_unplaced = {};
};

HealingPlan plan_healing(const metastore::State& state, const HealingInputs& inputs);

}  // namespace narad::cluster
