#pragma once
// Judges single replicas for the replica planner: which must be replaced, and which moves cannot
// succeed. Pure.
#include <string>

#include "internal/placement/planner/replica_planner.h"

namespace narad::placement {

// Whether fewer of the partition's replicas can work than min_in_sync asks for.
bool commits_wait(const metastore::State& state, const Topic& topic, const Assignment& row);

// Whether the replica cannot work, and is not expected back.
bool is_lost(const metastore::State& state, const Absences& absences,
             const PartitionReplica& replica, bool commits_wait);

// Returns the reason for which the partition's move must be aborted, or an empty string.
std::string why_abort(const metastore::State& state, const Absences& absences, const Topic& topic,
                      const Assignment& row);

}  // namespace narad::placement
