#pragma once
// Estimates what a plan costs: the bytes that each node gains and loses, the time, and the freezes.
// The estimates use the sizes and write rates in a Layout, as if they stayed constant. Pure.
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "internal/placement/plans/messages.h"

namespace narad::plans {

// The speed that is assumed for a node without a throttle, and for the copy under a freeze.
inline constexpr std::uint64_t kAssumedBytesPerSecond = std::uint64_t{100} << 20;

enum class MoveKind : std::uint8_t {
  copy,
  reassign,     // the partition was never used, so nothing is copied
  new_replica,  // the plan creates the partition, and fan-out fills it
  hand_over,    // only the order of the replicas changes
  removal,      // a replica goes, and none replaces it
};
std::string_view to_string(MoveKind kind);

// The move of one copy. An entry for a replicated partition has one for each replica that changes.
struct MoveCost {
  Placement placement;
  MoveKind kind = MoveKind::copy;
  std::string from;                    // empty for a new replica
  std::optional<std::uint64_t> bytes;  // not set if the owner did not report it
  std::uint64_t write_bytes_per_second = 0;
  // Its share of the limits while as many moves run as are allowed; 0 if there is no limit.
  std::uint64_t bytes_per_second = 0;
  bool converges = true;  // false: the partition is written at least as fast as that share
  std::uint64_t freeze_ms = 0;
  std::string from_disk{};
  std::string sender{};     // the owner, which is not `from` if a follower moves
  bool is_replica = false;  // it is copied without a freeze
};

struct NodeCost {
  std::string id;
  std::uint64_t partitions_before = 0, partitions_after = 0;
  std::uint64_t bytes_before = 0, bytes_after = 0;
  std::uint64_t bytes_in = 0, bytes_out = 0;  // a move between its own disks counts in both
};

struct Cost {
  std::vector<MoveCost> moves;      // the entries that are not in place, in the plan's order
  std::vector<NodeCost> nodes;      // in the layout's order
  std::uint64_t bytes = 0;          // that the moves copy
  std::uint64_t replica_bytes = 0;  // that fan-out copies into new replicas
  std::uint64_t seconds = 0;        // until the last move ends; new replicas are not included
  // One sentence for each kind of risk: moves that will not converge, copies that share a node,
  // nodes without enough space, unknown sizes, and rebalancing after the plan.
  std::vector<std::string> warnings;
};

// Entries that name an unknown partition or node are left out.
Cost estimate_cost(const PlanRequest& request, const Layout& layout);

}  // namespace narad::plans
