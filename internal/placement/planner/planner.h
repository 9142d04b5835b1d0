#pragma once
// The rebalance planner: computes the smallest set of moves that evens out the number of partitions
// per node and empties the draining nodes. Pure: the same state gives the same plan, and a plan
// never undoes the moves that an earlier one started.
//
// A receiver is a member that is alive and not draining, leaving or held for a stop. With T movable
// partitions and R receivers, each receiver's share is floor(T/R) or ceil(T/R); the nodes that own
// the most get the larger shares. A moving partition counts towards its destination and is left
// alone. A partition whose owner is dead is not counted, unless the owner is draining and the
// partition was never used, so that there is nothing to copy. No partition is sent to a disk that
// lacks the free space for it: the planner picks another partition or another destination.
// Replicated partitions are neither moved nor counted here (replica_planner.h).
//
// Among the plans with the fewest moves, it prefers one that keeps related partitions (replicas.h)
// on different nodes, then one that spreads each topic evenly, and then one that evens out the
// nodes' bytes (internal/placement/spread). It also empties draining disks and relieves full ones.
// While an operator's plan runs, it moves nothing only to even out the counts. A pinned partition
// moves only if its owner or its disk is drained.
#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "internal/cluster/metastore/command.h"
#include "internal/cluster/metastore/state.h"
#include "internal/placement/planner/misfit.h"

namespace narad::placement {

// The reasons that the planner records with its moves.
inline constexpr std::string_view kDraining = "draining";
inline constexpr std::string_view kJoined = "joined";
inline constexpr std::string_view kHeld = "held";  // the owner is held for a stop
// The partition's disk is above moves.max_disk_percent.
inline constexpr std::string_view kDiskFull = "disk_full";
inline constexpr std::string_view kStoreFault = "store_fault";  // its owner lacks the object store
inline constexpr std::string_view kDiskFault = "disk_fault";    // its disk refuses partitions
inline constexpr std::string_view kDiskDraining = "disk_draining";
// Free bytes that a disk needs in order to receive an unused partition.
inline constexpr std::uint64_t kFreeBytesForUnused = 64u << 20;
// A move that relieves a full disk must leave this part of the receiving disk as capacity, so that
// the receiving disk does not need relief in turn.
inline constexpr std::uint64_t kReliefMarginPercent = 5;
// The most partitions of a full disk whose sizes are compared in order to choose one.
inline constexpr std::size_t kReliefCandidatesMax = 256;

// A partition whose owner does not report its size fits on no disk.
inline constexpr std::uint64_t kUnreportedSize = UINT64_MAX;

// The approximate bytes of the partitions whose owners have reported them, by topic and partition.
using SizeEstimates = std::map<std::string, std::vector<std::optional<std::uint64_t>>>;

struct PlannerLimits {
  std::size_t in_flight_max = 8;  // concurrent moves in the whole cluster
  // The most unused partitions that one plan reassigns. They change owner immediately, without a
  // copy, and do not count against in_flight_max. See also unused_per_plan().
  std::size_t unused_max = 256;
  // Partitions that stay in place for a while because an operator aborted their move.
  std::set<TopicPartition> held{};
  // Disks, as (node, disk), that recently rejected a move for lack of space. They receive nothing.
  std::set<std::pair<std::string, std::string>> full{};
  // Free bytes per (node, disk) and bytes per partition, where known (capacity.h).
  std::map<std::pair<std::string, std::string>, std::uint64_t> capacity{};
  std::map<TopicPartition, std::uint64_t> sizes{};
  std::map<std::pair<std::string, std::string>, std::uint64_t> disk_bytes{};  // size of each disk
  // Disks that a partition is leaving or has just left. Their reported capacity does not include
  // the space that it frees, so they are not relieved.
  std::set<std::pair<std::string, std::string>> settling{};
  // Needed to even out bytes. They also stand in for what `sizes` lacks. May be null.
  std::shared_ptr<const SizeEstimates> estimates{};
};

// Each plan reads all partitions, so a larger cluster reassigns more at once. The number of plans
// that a join or a drain needs for its unused partitions then does not grow with the cluster.
inline std::size_t unused_per_plan(const PlannerLimits& limits, std::size_t partitions) {
  return std::max(limits.unused_max, partitions / 64);
}

// The planner's decision for one partition.
enum class Verdict : std::uint8_t {
  moves,         // part of this plan
  in_flight,     // already moving
  at_home,       // its owner has no more than its share
  waits,         // would move, but the limit on concurrent moves is reached
  plan_running,  // would move to even out the counts, but an operator's plan is running
  pinned,        // an operator placed it
  held,          // an operator recently aborted its last move
  dead_owner,    // cannot be copied: its owner is dead
  disk_missing,  // cannot be copied: its disk is missing on the owner
  no_receiver,   // no member can receive partitions
  no_room,       // no eligible receiver has enough free space
  unassigned,    // has no owner, so it needs placement (placement.h), not a move
  replicated,    // has a list of replicas, so replica_planner.h decides
};
std::string_view to_string(Verdict verdict);

struct Explained {
  TopicPartition partition;
  Verdict verdict = Verdict::at_home;
  // The destination, for `moves`, `waits` and `plan_running`. It is the owner for a move between
  // two disks of one node.
  std::string to{};
  std::string_view reason{};  // why it should move, if it should: one of the reasons above
};

// A receiver's number of partitions before this plan, including incoming moves, and the number that
// it should have.
struct Share {
  std::string node;
  std::size_t owned = 0;
  std::size_t share = 0;
};

struct MovePlan {
  std::vector<metastore::SetTarget> moves;  // as many as the limits allow
  std::size_t wanted = 0;                   // moves that would be made without limits
  std::size_t given = 0;                    // unused partitions in `moves`: reassigned at once
  std::vector<Explained> explained;         // every partition, in order
  std::vector<Share> shares;                // by node id
  std::vector<TopicPartition> relief_candidates;  // on full disks; the choice needs their sizes
  bool wants_estimates = false;                   // PlannerLimits::estimates could change this plan
  std::vector<Misfit> misfits;                    // among those that must leave their disks
};

// Returns the partition's size from `sizes` or else from `estimates`, if either has it.
std::optional<std::uint64_t> known_size(const PlannerLimits& limits,
                                        const TopicPartition& partition);

MovePlan plan_moves(const metastore::State& state, const PlannerLimits& limits = {});

}  // namespace narad::placement
