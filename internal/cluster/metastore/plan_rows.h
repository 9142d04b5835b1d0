#pragma once
// The rows of State::plans and State::plan_parts, and functions that read them. Pure.
//
// A plan can be larger than a Raft entry, so it is stored and queued in parts:
//
// 1. RecordPlanPart stores one part. The plan has no effect until the last part starts it.
// 2. QueuePlanPart writes the plan's id into the assignments of one part (Assignment::plan). Such
//    an entry is *open*. An assignment names one plan, so a later plan replaces an earlier one's
//    entry.
// 3. The leader starts the moves of open entries (plan_rules.h). apply() ends an entry when its
//    partition arrives, and ends the plan with its last entry.
//
// Parts never change, and no command reads more entries than one part holds.
#include <cstdint>
#include <string>
#include <vector>

#include "internal/cluster/metastore/plan_commands.h"
#include "internal/cluster/metastore/state.h"
#include "internal/core/model/topics/replica_moves.h"

namespace narad::metastore {

// With the longest names, a part of this size still fits in a Raft entry.
inline constexpr std::uint32_t kPlanPartEntries = 1024;
inline constexpr std::uint32_t kPlanEntriesMax = 1'000'000;

// Limits on the plans that run at the same time.
inline constexpr std::size_t kRunningPlansMax = 100;
inline constexpr std::uint64_t kRunningEntriesMax = 2'000'000;
// A further plan that is being recorded displaces the oldest one, whose proposer has probably died.
inline constexpr std::size_t kRecordingPlansMax = 4;

// The latest ended plans are kept. They keep their entries up to a total of kEndedEntriesKept; the
// very latest always does.
inline constexpr std::size_t kEndedPlansKept = 100;
inline constexpr std::uint64_t kEndedEntriesKept = 200'000;
inline constexpr std::size_t kPlanDropsKept = 50;
inline constexpr std::size_t kPlanWhyBytesMax = 512;

enum class PlanState : std::uint8_t {
  recording,
  running,
  done,        // every entry is done
  incomplete,  // it has ended, and some entries were dropped or replaced
  cancelled,
};
std::string_view to_string(PlanState state);

// A move that counts as a plan's: it shares the plan's throttle, and stops with the plan.
struct PlanMove {
  TopicPartition partition;
  RaftIndex move_id{0};
  // False for a move to another place that was running when the entry was queued. The leader
  // redirects it as soon as it can.
  bool arrives = false;
};

// Why an entry was dropped.
struct PlanDrop {
  TopicPartition partition;
  std::string why;
};

struct PlanRow {
  std::string row_key;  // plan_key()
  RaftIndex id{0};      // entry that recorded the first part
  PlanHeader header;    // the throttle is 0 once the plan has ended
  PlanState state = PlanState::recording;
  std::uint32_t parts_recorded = 0;
  std::uint32_t parts_queued = 0;
  RaftIndex started_at{0};  // entry that recorded the last part
  RaftIndex ended_at{0};
  UnixMillis started{0};  // by the proposers' clocks; while recording, the time of the latest part
  UnixMillis ended{0};    // 0: running, or ended by an entry that carries no time
  // The entries that have ended.
  std::uint32_t done = 0;
  std::uint32_t replaced = 0;  // by a later plan or by an operator's move
  std::uint32_t dropped = 0;
  bool entries_kept = true;
  std::vector<PlanMove> moves;
  std::vector<PlanDrop> drops;  // the first kPlanDropsKept

  std::string_view key() const { return row_key; }
  std::uint32_t parts() const { return (header.entries + kPlanPartEntries - 1) / kPlanPartEntries; }
  // The entries that have not ended, including those of parts that are not queued yet.
  std::uint32_t remaining() const { return header.entries - done - replaced - dropped; }
  bool running() const { return state == PlanState::running; }
  bool has_ended() const { return state != PlanState::recording && !running(); }
  const PlanMove* move_of(const TopicPartition& partition) const;
};

struct PlanPart {
  std::string row_key;  // plan_part_key()
  RaftIndex plan{0};
  std::uint32_t part = 0;
  std::vector<PlanEntry> entries;
  std::string_view key() const { return row_key; }
};

std::string plan_key(RaftIndex plan);
std::string plan_part_key(RaftIndex plan, std::uint32_t part);

// The lookups return null if there is no such row.
const PlanRow* find_plan(const State& state, RaftIndex plan);
const PlanRow* find_running_plan(const State& state, RaftIndex plan);
const PlanRow* find_plan_by_request(const State& state, std::uint64_t request_id);
const PlanEntry* find_plan_entry(const State& state, RaftIndex plan, std::uint32_t entry);

// Returns the running plans in the order in which they started.
std::vector<const PlanRow*> running_plans(const State& state);
// Returns the running plan whose part must be queued next, or null if all parts are queued.
const PlanRow* plan_to_queue(const State& state);

// Return where the entry puts the partition's copies, and where they were.
ReplicaList destinations_of(const PlanEntry& entry);
ReplicaList origins_of(const PlanEntry& entry);

// Whether the partition's copies are where the entry puts them, and whether its move leads there.
bool is_in_place(const PlanEntry& entry, const Assignment& assignment);
bool is_heading_there(const PlanEntry& entry, const Assignment& assignment);

// Looks up assignments, and is fast for consecutive partitions of one topic.
class AssignmentFinder {
 public:
  explicit AssignmentFinder(const State& state) : state_(state) {}
  // Returns null if the topic or the partition does not exist.
  const Assignment* find(std::string_view topic, PartitionId partition);
  // Also returns null if the topic was deleted and created again.
  const Assignment* find(const PlanEntry& entry);

 private:
  const State& state_;
  const TopicRow* last_ = nullptr;
};

// Calls `fn(index, entry)` for each stored entry of the plan, in order.
template <class Fn>
void for_each_entry(const State& state, const PlanRow& plan, Fn fn) {
  std::uint32_t index = 0;
  for (std::uint32_t p = 0; plan.entries_kept && p < plan.parts_recorded; ++p) {
    const PlanPart* part = state.plan_parts.find(plan_part_key(plan.id, p));
    if (part == nullptr) return;
    for (const PlanEntry& entry : part->entries) fn(index++, entry);
  }
}

// Calls `fn(index, entry, assignment)` for each open entry of a running plan, in order.
template <class Fn>
void for_each_open_entry(const State& state, const PlanRow& plan, Fn fn) {
  AssignmentFinder finder(state);
  for_each_entry(state, plan, [&](std::uint32_t index, const PlanEntry& entry) {
    const Assignment* assignment = finder.find(entry);
    if (assignment != nullptr && assignment->plan == plan.id) fn(index, entry, *assignment);
  });
}

// The part of check_invariants() that concerns plans.
void check_plans(const State& state);

}  // namespace narad::metastore
