#pragma once
// Says whether the messages in a member's ingress WAL have copies on other members. Pure.
//
// Three events can leave an accepted message with fewer copies than its topic needs: a member is
// removed while it is dead, a member's first disk is replaced, or min_in_sync is raised from 1. A
// member has *outlived* such an event once it has dispatched every record that it held at the time.
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "internal/cluster/metastore/state.h"

namespace narad::metastore {

// From this level on, replaced disks are recorded, and every member outlives all three events.
inline constexpr std::uint64_t kWalCopiesLevel = 15;

// Returns the entry of the latest event, or 0.
RaftIndex latest_to_outlive(const State& state);

// Returns the number of mirrors that each undispatched message of the topic got from `source`.
std::size_t mirrors_given(const State& state, const Topic& topic, const Member& source);

// Returns the other nodes, present or removed, that may have lost a record which they shared with
// `member`, as its mirror or as its source.
std::vector<std::string> lost_partners(const State& state, const Member& member);

// Returns whether every other member has outlived the last replacement of the member's first disk.
bool is_outlived(const State& state, const Member& member);

}  // namespace narad::metastore
