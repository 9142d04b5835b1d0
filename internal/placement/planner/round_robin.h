#pragma once
// Round-robin placement of partitions that need an owner (State::needs_home). Pure. The metastore's
// apply() places the partitions of a new topic itself. If no member was eligible then, the
// controller assigns them later with this function, which continues the same round robin. It
// passes over draining and faulty disks, and over the nodes of related partitions
// (related_topics.h) if it can.
#include <vector>

#include "internal/cluster/metastore/command.h"
#include "internal/cluster/metastore/state.h"

namespace narad::placement {

// Returns at most `max` assignments, in topic and partition order. Returns none if no member can
// receive partitions (Member::receives()).
std::vector<metastore::AssignPartition> assign_unassigned(const metastore::State& state,
                                                          std::size_t max);

}  // namespace narad::placement
