#pragma once
// Computes one move's share of the move throttle. The throttle is one budget per node and
// direction: it limits the total that a node receives, and the total that it sends. Destinations
// enforce both limits, which works because every node knows all moves: each destination takes an
// equal share of its source's sending budget. Pure.
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "internal/cluster/metastore/state.h"

namespace narad::metastore {

// Counts the distinct destinations of each source node. Paused and blocked moves count too, because
// a pause must not make the other shares jump, and a dead node may return at any moment.
class Receivers {
 public:
  void see(const Assignment& assignment);
  // Returns the number of destinations of `source`, and at least 1.
  std::size_t of(const std::string& source) const;

 private:
  std::map<std::string, std::set<std::string>> by_source_;
};
Receivers receivers_of(const State& state);

// Returns the bytes per second that one of `receivers` destinations may take from a source: at
// least 1, or 0 (no limit) if `budget` is 0.
std::uint64_t sending_share(std::uint64_t budget, std::size_t receivers);

// Returns the move's limit in bytes per second, from the throttle in the metadata and the move's
// own rate. Returns 0 if neither limits it.
std::uint64_t budget_of(const State& state, const Receivers& receivers, const Assignment& move);

}  // namespace narad::metastore
