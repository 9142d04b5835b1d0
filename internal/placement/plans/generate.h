#pragma once
// Proposes a plan that spreads partitions evenly over nodes. Pure and deterministic.
//
// By count, it moves as few partitions as even counts allow. Among such plans it chooses one that
// spreads each topic evenly, and then the bytes (internal/placement/spread). By bytes, it moves
// partitions until the nodes are within 5 % of the mean of each other, or no single move helps. A
// partition is not put beside one of its own copies while another node can take it.
//
// Replicated topics are spread separately: over zones, then their replicas, then their owners.
#include <cstdint>
#include <string>
#include <vector>

#include "internal/placement/plans/messages.h"

namespace narad::plans {

enum class Balance : std::uint8_t { count, bytes };

struct GenerateOptions {
  // The topics to spread, together with their replica children. With neither `topics` nor `all`,
  // the plan moves only the partitions that must leave their node.
  std::vector<std::string> topics{};
  bool all = false;
  // Member ids. Partitions leave the nodes in `drain` and, if `to` is not empty, the nodes outside
  // it. They go to the nodes in `to`, or to all that can receive.
  std::vector<std::string> to{};
  std::vector<std::string> drain{};
  Balance by = Balance::count;
  bool move_pinned = false;  // otherwise a pinned partition moves only if it must leave its node
  bool ignore_zones = false;
};

struct Generated {
  std::vector<Placement> placements;  // only the partitions that move, in the layout's order
  // The selected topics' other partitions, if the options exclude a node. The plan pins them.
  std::vector<Placement> staying;
  std::vector<std::string> notices;
};

// Returns not_found for an unknown topic, conflict if a node in `to` cannot receive or no node can,
// and unavailable if Balance::bytes lacks the size of a partition.
Result<Generated> generate(const Layout& layout, const GenerateOptions& options);

}  // namespace narad::plans
