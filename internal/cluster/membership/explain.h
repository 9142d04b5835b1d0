#pragma once
// The answer of `narad cluster explain`: the planner's decision for one partition, in words. Pure.
#include "internal/cluster/membership/planner.h"
#include "internal/cluster/metastore/state.h"
#include "internal/core/model/operations.h"

namespace narad::cluster {

// REQUIRES: the partition exists, and `plan` was computed from `state`.
Explanation explain_partition(const metastore::State& state, const MovePlan& plan,
                              const TopicPartition& partition);

}  // namespace narad::cluster
