#include "internal/placement/planner/targets.h"

#include <algorithm>

#include "internal/cluster/metastore/rules/clear_reason.h"
#include "internal/cluster/metastore/rules/move_rules.h"
#include "internal/cluster/metastore/rules/plan_rules.h"
#include "internal/core/model/topics/replica_moves.h"

namespace narad::placement {
namespace {

using metastore::ClearReason;
using metastore::Member;
using metastore::MemberStatus;
using metastore::State;

template <class F>
void for_each_move(const State& state, F visit) {
  state.topics.for_each([&](const metastore::TopicRowPtr& row) {
    for (std::uint32_t p = 0; p < row->assignments.size(); ++p) {
      const Assignment& a = row->assignments[p];
      if (a.moving()) visit(TopicPartition{row->topic.name, PartitionId(p)}, a);
    }
  });
}

bool ended_within(const metastore::MoveRecord& move, UnixMillis now, Nanos hold) {
  const auto hold_ms = std::chrono::duration_cast<std::chrono::milliseconds>(hold).count();
  const auto age = now.minus(move.ended);  // two nodes' clocks: negative if they are skewed
  return age < hold_ms && age > -hold_ms;
}

// Whether the move was cleared less than `hold` ago, for the reason `why`.
bool was_cleared(const metastore::MoveRecord& m, ClearReason why, UnixMillis now, Nanos hold) {
  return m.outcome == metastore::MoveOutcome::cleared &&
         metastore::parse_clear_reason(m.why) == why && ended_within(m, now, hold);
}

bool lost(const State& state, const std::string& node) {
  const Member* m = state.members.find(node);
  return m == nullptr || m->status == MemberStatus::dead;
}

// Returns whether the move is to be planned again because its target disk has a fault. An
// operator's move waits for the disk instead, and a destination abandons a move to a full disk
// itself. If the source cannot be read, the destination may have the last copy.
bool gives_way_to_fault(const State& state, const Member& target, const Assignment& a) {
  const std::string_view fault = target.fault_of(a.target_disk);
  if (!disk_fault::refuses(fault) || fault == disk_fault::kFull) return false;
  if (lost(state, a.owner_node)) return false;
  if (!state.members.find(a.owner_node)->can_read(a.owner_disk)) return false;
  const metastore::MoveRecord* move = state.moves.find(metastore::move_key(a.move_id));
  return move == nullptr || move->reason != metastore::kByOperator;
}

// Returns why the move must be cancelled, or "". These codes are stored in the move history.
std::string_view why_clear(const State& state, const raft::Configuration& configuration,
                           const HeartbeatAge& heartbeat_age, const TargetRules& rules,
                           const Assignment& a) {
  const Member* target = state.members.find(a.target_node);
  if (target == nullptr) return "target_not_member";
  const auto& disks = target->disks;
  const bool no_disk = std::find(disks.begin(), disks.end(), a.target_disk) == disks.end();
  if (no_disk && !lost(state, a.owner_node)) return "target_disk_missing";
  if (target->is_draining(a.target_disk) && !lost(state, a.owner_node)) {
    return "target_disk_draining";
  }
  if (gives_way_to_fault(state, *target, a)) return "target_disk_faulty";
  const bool dead = target->status == MemberStatus::dead;
  // If both ends are dead, the destination may be the one that comes back, with a complete copy.
  const bool long_dead = dead && heartbeat_age(target->id) > rules.dead_target_abort_after;
  if (long_dead && !lost(state, a.owner_node)) return "target_dead";
  if (!dead && !target->draining) return {};
  if (configuration.find_node(target->id) == nullptr) return "target_outside_raft";
  if (target->draining && !lost(state, a.owner_node)) return "target_draining";
  return {};
}

// Returns the disks that a partition is leaving, or left less than `hold` ago.
std::set<std::pair<std::string, std::string>> settling_disks(const State& state, UnixMillis now,
                                                             Nanos hold) {
  std::set<std::pair<std::string, std::string>> disks;
  for_each_move(state, [&](const TopicPartition&, const Assignment& a) {
    const PartitionReplica from = ends_of(a).from;
    disks.insert({from.node, from.disk});
  });
  state.moves.for_each([&](const std::shared_ptr<const metastore::MoveRecord>& m) {
    if (m->outcome == metastore::MoveOutcome::moved && ended_within(*m, now, hold)) {
      disks.insert({m->from_node, m->from_disk});
    }
  });
  return disks;
}

std::size_t slots_of_plans(const State& state) {
  std::size_t slots = 0;
  for_each_move(state, [&](const TopicPartition&, const Assignment& a) {
    const metastore::MoveRecord* m = state.moves.find(metastore::move_key(a.move_id));
    if (m != nullptr && m->reason == metastore::kByPlan && occupies_move_slot(state, a)) ++slots;
  });
  return slots;
}

}  // namespace

std::vector<metastore::ClearTarget> targets_to_clear(const State& state,
                                                     const raft::Configuration& configuration,
                                                     const HeartbeatAge& heartbeat_age,
                                                     const TargetRules& rules) {
  std::vector<metastore::ClearTarget> clears;
  for_each_move(state, [&](const TopicPartition& tp, const Assignment& a) {
    if (a.replicated()) return;  // see replica_planner.h
    const std::string_view why = why_clear(state, configuration, heartbeat_age, rules, a);
    if (why.empty()) return;
    clears.push_back(
        {tp.topic, a.incarnation, tp.partition, a.target_node, a.move_id, std::string(why)});
  });
  return clears;
}

std::set<TopicPartition> held_partitions(const State& state, UnixMillis now, Nanos hold) {
  std::set<TopicPartition> held;
  // The records are in the order in which their moves began, so a later move ends the hold.
  state.moves.for_each([&](const std::shared_ptr<const metastore::MoveRecord>& m) {
    if (was_cleared(*m, ClearReason::aborted, now, hold)) {
      held.insert({m->topic, m->partition});
    } else if (!held.empty()) {
      held.erase({m->topic, m->partition});
    }
  });
  return held;
}

std::set<std::pair<std::string, std::string>> full_disks(const State& state, UnixMillis now,
                                                         Nanos hold) {
  std::set<std::pair<std::string, std::string>> full;
  state.moves.for_each([&](const std::shared_ptr<const metastore::MoveRecord>& m) {
    if (was_cleared(*m, ClearReason::target_full, now, hold)) full.insert({m->to_node, m->to_disk});
  });
  return full;
}

PlannerLimits with_orders(PlannerLimits limits, const State& state, UnixMillis now,
                          Nanos hold_aborted) {
  limits.held = held_partitions(state, now, hold_aborted);
  limits.full = full_disks(state, now, hold_aborted);
  limits.settling = settling_disks(state, now, hold_aborted / 10);
  if (metastore::any_plan_runs(state)) {
    const std::size_t half = (limits.in_flight_max + 1) / 2;
    limits.in_flight_max = std::min(limits.in_flight_max, slots_of_plans(state) + half);
  }
  return limits;
}

bool occupies_move_slot(const State& state, const Assignment& move) {
  return !lost(state, move.owner_node) && (!move.replicated() || copies_a_replica(move));
}

std::size_t free_move_slots(const State& state, std::size_t in_flight_max) {
  std::size_t taken = 0;
  for_each_move(state, [&](const TopicPartition&, const Assignment& a) {
    if (occupies_move_slot(state, a)) ++taken;
  });
  return in_flight_max - std::min(in_flight_max, taken);
}

std::vector<MoveInFlight> moves_under_way(const State& state) {
  std::vector<MoveInFlight> moves;
  for_each_move(state, [&](const TopicPartition& tp, const Assignment& a) {
    const MoveEnds ends = ends_of(a);
    moves.push_back({tp, a.move_id, ends.from.node, ends.to.node, metastore::blocks_of(state, a)});
  });
  return moves;
}

}  // namespace narad::placement
