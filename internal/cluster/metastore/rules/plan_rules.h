#pragma once
// The leader's decisions about running plans: which queued entries start, which can no longer be
// carried out, and what the others wait for. Pure. The balancer proposes the commands.
#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "internal/cluster/metastore/command.h"
#include "internal/cluster/metastore/state.h"

namespace narad::metastore {

// The reason that the move history records for a move of a plan.
inline constexpr std::string_view kByPlan = "plan";

// Whether a plan has entries that are queued or moving.
bool any_plan_runs(const State& state);
// Whether a running plan still has to place the partition. `assignment.plan` is then its id.
bool in_running_plan(const State& state, const Assignment& assignment);

// Returns why another plan with this many entries cannot start now, or an empty string.
std::string no_room_for_plan(const State& state, std::uint64_t entries);

struct QueuedEntry {
  RaftIndex plan{0};
  std::string to;
  std::string to_disk;  // empty: any
};
// Returns the partitions that a running plan has yet to place, whether they are moving or not.
std::map<TopicPartition, QueuedEntry> queued_plan_entries(const State& state);

// How much plan_steps() may start.
struct PlanSlots {
  std::size_t moves = 0;   // new moves; redirecting a move needs no slot
  std::size_t unused = 0;  // partitions that are reassigned without a copy
  // Free bytes by (node, disk), where known. An entry for any disk goes to a disk with space.
  std::map<std::pair<std::string, std::string>, std::uint64_t> free_bytes{};
};

// Returns the commands to propose now, in any order: older plans first, and the entries of a plan
// in their order. The result of a StartPlanEntry carries the assignment, as that of SetTarget does.
// Call it again after any of them was applied.
std::vector<Command> plan_steps(const State& state, const PlanSlots& free, UnixMillis now);

// What an open entry needs next.
enum class EntryStep : std::uint8_t {
  start,   // its move can start, or a move to another place can be redirected
  moving,  // it is on its way
  finish,  // it is in place
  wait,    // for a condition that may pass
  drop,    // it can no longer be carried out
};
// What keeps an entry from getting on.
enum class Obstacle : std::uint8_t {
  none,
  no_owner,
  source_dead,
  source_disk_missing,
  paused,
  target_dead,
  target_held,
  target_faulty,
  target_draining,
  no_such_member,
  no_such_disk,
  disk_draining,
  copies_differ,
  restoring,
};
std::string_view to_string(Obstacle obstacle);

struct EntryVerdict {
  EntryStep step = EntryStep::start;
  Obstacle obstacle = Obstacle::none;
  PartitionReplica place = {};  // the destination that the obstacle is about
};
EntryVerdict decide_entry(const State& state, const PlanEntry& entry, const Assignment& assignment);

// Returns the obstacle as a sentence for operators, which does not name the partition.
std::string explain(const EntryVerdict& verdict, const Assignment& assignment);

}  // namespace narad::metastore
