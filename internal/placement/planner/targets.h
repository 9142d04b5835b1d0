#pragma once
// The leader's checks on moves in flight: which are blocked, and which must be cancelled by
// clearing their target. Also derives the planner's constraints from the move history. Pure.
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "internal/cluster/metastore/command.h"
#include "internal/cluster/metastore/state.h"
#include "internal/placement/planner/planner.h"
#include "pkg/base/text.h"
#include "pkg/raft/configuration.h"

namespace narad::placement {

// Returns the time since a member's last heartbeat, on the leader's clock and counted from its
// election at the earliest.
using HeartbeatAge = std::function<Nanos(const std::string& node)>;

struct TargetRules {
  Nanos dead_target_abort_after = std::chrono::minutes(2);
};

// Returns the entries that cancel moves. A move is cancelled if its destination:
// - is no longer a member;
// - is missing the target disk, and the source is alive. The next plan picks another disk. If the
//   source is dead, the missing disk may hold the last copy;
// - is draining the target disk, and the source is alive;
// - is dead with a heartbeat age above dead_target_abort_after, and the source is alive. Until
//   then it may come back and finish its copy;
// - is dead or draining, and is not in the Raft configuration, so it cannot learn of its moves; or
// - is draining, and the source is alive. If the source is dead or removed, the destination may
//   hold the last copy and keeps its move.
// Cancelling never endangers data, because the owner does not change.
std::vector<metastore::ClearTarget> targets_to_clear(const metastore::State& state,
                                                     const raft::Configuration& configuration,
                                                     const HeartbeatAge& heartbeat_age,
                                                     const TargetRules& rules);

inline constexpr Nanos kHoldAborted = std::chrono::minutes(5);
// Returns the partitions whose move an operator aborted less than `hold` ago, by wall clocks. The
// planner skips them, or it would restart the aborted move immediately.
std::set<TopicPartition> held_partitions(const metastore::State& state, UnixMillis now,
                                         Nanos hold = kHoldAborted);

// Returns each (node, disk) that abandoned a move for lack of free space less than `hold` ago.
std::set<std::pair<std::string, std::string>> full_disks(const metastore::State& state,
                                                         UnixMillis now, Nanos hold);

// Returns `limits` with `held`, `full` and `settling` filled in from the move history. A disk
// settles for a tenth of `hold_aborted`. While an operator's plan runs, `in_flight_max` is lowered
// so that the planner's own moves take at most half of the slots, and both make progress.
PlannerLimits with_orders(PlannerLimits limits, const metastore::State& state, UnixMillis now,
                          Nanos hold_aborted);

// Returns whether a move counts against PlannerLimits::in_flight_max. A move whose source is dead
// does not: it copies nothing, and may keep its target indefinitely. A move to a dead destination
// does, because it is cancelled after dead_target_abort_after.
bool occupies_move_slot(const metastore::State& state, const Assignment& move);

// Returns how many more moves may start under a limit of `in_flight_max`.
std::size_t free_move_slots(const metastore::State& state, std::size_t in_flight_max);

// A move in flight, with the codes of the conditions that block it.
struct MoveInFlight {
  TopicPartition partition;
  RaftIndex move_id{0};
  std::string from, to;
  std::vector<std::string_view> blocks;
};
std::vector<MoveInFlight> moves_under_way(const metastore::State& state);

}  // namespace narad::placement
