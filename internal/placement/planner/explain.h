#pragma once
// The answer of `narad cluster explain`: the planner's decision for one partition, in words. Pure.
#include "internal/cluster/metastore/state.h"
#include "internal/core/model/operations/operations.h"
#include "internal/placement/planner/planner.h"

namespace narad::placement {

// REQUIRES: the partition exists, and `plan` was computed from `state`.
Explanation explain_partition(const metastore::State& state, const MovePlan& plan,
                              const TopicPartition& partition);

}  // namespace narad::placement
