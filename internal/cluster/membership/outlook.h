#pragma once
// Reads from a plan of moves what would keep a drain or a rebalance from finishing. Pure.
#include <string>

#include "internal/cluster/membership/planner.h"
#include "internal/cluster/membership/replica_planner.h"
#include "internal/core/model/operations.h"

namespace narad::cluster {

// A node, or one of its disks if `disk` is not empty.
struct Drained {
  std::string node, disk;
};

// REQUIRES: `plan` was made from `state` and `limits`, and `state` drains that node or disk.
DrainOutlook outlook_of(const metastore::State& state, const PlannerLimits& limits,
                        const MovePlan& plan, const Drained& drained);

// Returns why partitions that should move are not part of the plan, or "" if there are none.
std::string why_unplanned(const MovePlan& plan);

// Returns which partitions need a replica that no node can take, or an empty string.
std::string why_unplaced(const ReplicaPlan& plan);

}  // namespace narad::cluster
