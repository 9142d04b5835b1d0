#pragma once
// Reads from a plan of moves what would keep a drain or a rebalance from finishing. Pure.
#include <string>

#include "internal/core/model/operations/operations.h"
#include "internal/placement/planner/planner.h"
#include "internal/placement/planner/replica_planner.h"

namespace narad::placement {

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

}  // namespace narad::placement
