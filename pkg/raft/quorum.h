#pragma once
// Quorum calculations for commit indexes and votes. They are free functions over plain values, so
// that tests can compare them with a brute-force definition.
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "pkg/raft/types.h"

namespace narad::raft {

// The size of a majority of `voters` (at least 1).
inline std::size_t majority(std::size_t voters) { return voters / 2 + 1; }

// Returns the highest value that a majority of `voters` has reached, or nothing if there are no
// voters. `reached` returns a voter's value.
std::optional<std::uint64_t> agreed(const std::vector<ReplicaId>& voters,
                                    const std::function<std::uint64_t(ReplicaId)>& reached);

enum class Tally { open, won, lost };
// Votes from replicas that are not in `voters` are ignored.
Tally tally(const std::vector<ReplicaId>& voters, const std::map<ReplicaId, bool>& votes);

}  // namespace narad::raft
