#pragma once
// A misfit is a partition that needs another place, which only a lack of room denies it. Pure.
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/state.h"

namespace narad::placement {

struct PlannerLimits;

struct Misfit {
  TopicPartition partition;
  std::string from;                    // the member whose copy needs the new place
  std::optional<std::uint64_t> bytes;  // if they are known
  // The disk with the most room among those that could take it otherwise.
  std::string node, disk, path;
  std::uint64_t room = 0;
  bool has_refused = false;  // a copy, so the planner avoids it for a while
};

// Returns nullopt if no disk could take the partition even with more room.
std::optional<Misfit> misfit_of(const metastore::State& state, const PlannerLimits& limits,
                                const TopicPartition& partition, const std::string& from);

// Returns the size of the partition and the room on that disk, as a clause.
std::string describe(const Misfit& misfit);

// Returns sentences about those of the misfits that are from the member, or "" if none is.
std::string lack_of_room(const std::vector<Misfit>& misfits, const std::string& member);

}  // namespace narad::placement
