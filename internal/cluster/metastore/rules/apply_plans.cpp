// Applies the commands for plans and pins.
#include <algorithm>
#include <optional>

#include "internal/cluster/metastore/rules/apply_commands.h"
#include "internal/cluster/metastore/rules/move_rules.h"
#include "internal/cluster/metastore/rules/plan_rules.h"
#include "internal/cluster/metastore/rules/plan_tracking.h"
#include "pkg/base/text.h"

namespace narad::metastore::commands {
namespace {

CommandResult plan_conflict(std::string text) {
  return refuse(ResultCode::conflict, std::move(text));
}
CommandResult not_running(RaftIndex plan) {
  return plan_conflict(cat("plan ", plan, " is not running"));
}

TopicPartition partition_of(const PlanEntry& entry) { return {entry.topic, entry.partition}; }

// Returns why the part is malformed, or an empty string.
std::string part_problem(const RecordPlanPart& c) {
  if (c.header.request_id == 0) return "request_id must not be 0";
  if (c.header.entries == 0 || c.header.entries > kPlanEntriesMax) {
    return cat("a plan must have 1 to ", kPlanEntriesMax, " entries");
  }
  const std::uint64_t first = std::uint64_t{c.part} * kPlanPartEntries;
  if (first >= c.header.entries ||
      c.entries.size() != std::min<std::uint64_t>(kPlanPartEntries, c.header.entries - first)) {
    return cat("part ", c.part, " of the plan cannot have ", c.entries.size(), " entries");
  }
  if (std::ranges::any_of(c.entries, [](const PlanEntry& e) { return e.to_node.empty(); })) {
    return "every entry of a plan needs a node";
  }
  return move_rate_problem(c.header.max_bytes_per_second);
}

void displace_oldest_recording(State& state) {
  std::vector<RaftIndex> recording;
  state.plans.for_each([&](const auto& plan) {
    if (plan->state == PlanState::recording) recording.push_back(plan->id);
  });
  if (recording.size() >= kRecordingPlansMax) erase_plan(state, recording.front());
}

void queue_entry(PlanEdit& edit, PlanRow& plan, const PlanEntry& entry) {
  const TopicPartition partition = partition_of(entry);
  Assignment* a = edit.assignment(partition);
  if (a == nullptr || a->incarnation != entry.incarnation) {
    PlanEdit::count_dropped(plan, partition, "its topic was deleted");
    return;
  }
  edit.end_entry(partition, EntryEnd::replaced);
  a->plan = plan.id;
  if (a->moving()) {
    const bool arrives = is_heading_there(entry, *a);
    if (arrives) a->pin_on_arrival = entry.pin;
    plan.moves.push_back({partition, a->move_id, arrives});
  } else if (is_in_place(entry, *a)) {
    a->pinned = entry.pin;
    edit.end_entry(partition, EntryEnd::done);
  }
}

// Ends an open entry as done, if its partition is in place and can stay there.
void finish_entry(PlanEdit& edit, RaftIndex plan, const PlanEntry& entry, Assignment& a) {
  if (!is_in_place(entry, a)) return;
  const TopicPartition partition = partition_of(entry);
  edit.stop_move(partition, cat("plan ", plan, " keeps the partition on ", a.owner_node));
  if (a.moving()) return;
  a.pinned = entry.pin;
  edit.end_entry(partition, EntryEnd::done);
}

}  // namespace

CommandResult run(State& state, RaftIndex index, const RecordPlanPart& c) {
  if (auto problem = part_problem(c); !problem.empty()) return invalid(std::move(problem));
  const PlanRow* old = find_plan_by_request(state, c.header.request_id);
  PlanRow plan;
  if (old != nullptr) {
    if (old->header.fingerprint != c.header.fingerprint ||
        old->header.entries != c.header.entries) {
      return invalid(cat("plan ", old->id, " has this request_id, and other entries"));
    }
    if (c.part < old->parts_recorded) return done();
    plan = *old;
  }
  if (c.part != plan.parts_recorded) {
    return plan_conflict("the earlier parts of the plan are not recorded: execute it again");
  }
  if (old == nullptr) {
    if (auto full = no_room_for_plan(state, c.header.entries); !full.empty())
      return plan_conflict(full);
    displace_oldest_recording(state);
    plan.row_key = plan_key(index);
    plan.id = index;
  }
  plan.header = c.header;
  plan.started = c.now;
  state.plan_parts.put(std::make_shared<const PlanPart>(
      PlanPart{plan_part_key(plan.id, c.part), plan.id, c.part, c.entries}));
  if (++plan.parts_recorded == plan.parts()) {
    plan.state = PlanState::running;
    plan.started_at = index;
    state.versions.plans = index;
  }
  state.plans.put(std::make_shared<const PlanRow>(std::move(plan)));
  return done();
}

CommandResult run(State& state, RaftIndex index, const QueuePlanPart& c) {
  const PlanRow* old = find_plan(state, c.plan);
  if (old != nullptr && c.part < old->parts_queued) return done();
  if (old == nullptr || !old->running()) return not_running(c.plan);
  const auto part = state.plan_parts.get(plan_part_key(c.plan, c.part));
  if (old != plan_to_queue(state) || c.part != old->parts_queued || part == nullptr) {
    return plan_conflict(
        cat("part ", c.part, " of plan ", c.plan, " is not the next to be queued"));
  }
  PlanEdit edit(state, index, c.now);
  PlanRow& plan = *edit.running(c.plan);
  for (const PlanEntry& entry : part->entries) queue_entry(edit, plan, entry);
  ++plan.parts_queued;
  edit.commit();
  return done();
}

CommandResult run(State& state, RaftIndex index, const StartPlanEntry& c) {
  if (find_running_plan(state, c.plan) == nullptr) return not_running(c.plan);
  const PlanEntry* stored = find_plan_entry(state, c.plan, c.entry);
  if (stored == nullptr) return invalid(cat("plan ", c.plan, " has no entry ", c.entry));
  const PlanEntry entry = *stored;
  const TopicPartition partition = partition_of(entry);
  const Assignment* before = AssignmentFinder(state).find(entry);
  if (before == nullptr || before->plan != c.plan) {
    return plan_conflict(cat(to_string(partition), " is no longer queued in plan ", c.plan));
  }
  const ReplicaList chosen =
      c.replicas.empty() ? ReplicaList{{entry.to_node, c.target_disk}} : c.replicas;
  if (!satisfies(chosen, destinations_of(entry))) {
    return invalid(cat("plan ", c.plan, " names another disk for ", to_string(partition)));
  }
  if (!before->target_node.empty() && source_is_lost(state, *before)) {
    return plan_conflict(cat(to_string(partition), " keeps its move, because its owner is dead"));
  }
  CommandResult result =
      run(state, index,
          SetTarget{entry.topic, entry.incarnation, entry.partition, c.owner_node, c.move_id,
                    entry.to_node, c.target_disk, std::string(kByPlan), c.now, 0, c.replicas});
  if (!result.done()) return result;
  PlanEdit edit(state, index, c.now);
  Assignment& a = *edit.assignment(partition);
  if (!a.moving()) {  // there was nothing to copy
    a.pinned = entry.pin;
    edit.end_entry(partition, EntryEnd::done);
  } else {
    a.pin_on_arrival = entry.pin;
    edit.running(c.plan)->moves.push_back({partition, a.move_id, true});
  }
  edit.commit();
  return done(AssignmentRow{partition, *state.assignment(entry.topic, entry.partition)});
}

CommandResult run(State& state, RaftIndex index, const EndPlanEntries& c) {
  if (c.entries.size() > kPlanPartEntries) {
    return invalid(cat("at most ", kPlanPartEntries, " entries can end at once"));
  }
  PlanEdit edit(state, index, c.now);
  const PlanRow* plan = edit.running(c.plan);
  if (plan == nullptr) return done();
  for (const std::uint32_t number : c.entries) {
    const PlanEntry* entry = find_plan_entry(state, c.plan, number);
    if (entry == nullptr) continue;
    const TopicPartition partition = partition_of(*entry);
    Assignment* a = edit.assignment(partition);
    if (a == nullptr || a->plan != c.plan) continue;
    if (c.why.empty()) {
      finish_entry(edit, c.plan, *entry, *a);
      continue;
    }
    if (plan->move_of(partition) != nullptr) edit.stop_move(partition, c.why);
    edit.end_entry(partition, EntryEnd::dropped, c.why);
  }
  edit.commit();
  return done();
}

CommandResult run(State& state, RaftIndex index, const CancelPlan& c) {
  const PlanRow* old = find_plan(state, c.plan);
  if (old == nullptr) return refuse(ResultCode::not_found, cat("there is no plan ", c.plan));
  if (old->has_ended()) return done();
  if (old->state == PlanState::recording) {
    erase_plan(state, c.plan);
    return done();
  }
  // Otherwise the plan would replace some entries of earlier plans and not others.
  if (old->parts_queued < old->parts()) {
    return plan_conflict(cat("plan ", c.plan, " is still being queued"));
  }
  PlanEdit edit(state, index, c.now);
  for (const PlanMove& move : old->moves) {
    edit.stop_move(move.partition, c.why);
    edit.end_entry(move.partition, EntryEnd::dropped, c.why);
  }
  // The assignments of the queued entries keep the plan's id, which now means nothing.
  PlanRow& plan = *edit.running(c.plan);
  plan.dropped += plan.remaining();
  plan.state = PlanState::cancelled;
  edit.commit();
  return done();
}

CommandResult run(State& state, RaftIndex index, const SetPlanRate& c) {
  if (auto problem = move_rate_problem(c.max_bytes_per_second); !problem.empty()) {
    return invalid(std::move(problem));
  }
  PlanEdit edit(state, index, UnixMillis(0));
  PlanRow* plan = edit.running(c.plan);
  if (plan == nullptr) return not_running(c.plan);
  plan->header.max_bytes_per_second = c.max_bytes_per_second;
  edit.commit();
  return done();
}

CommandResult run(State& state, RaftIndex index, const SetPins& c) {
  const TopicRow* row = state.topics.find(c.name);
  if (row == nullptr) return topic_not_found();
  if (row->topic.incarnation != c.incarnation) return other_incarnation(row->topic);
  PlanEdit edit(state, index, UnixMillis(0));
  for (const std::uint32_t p : c.partitions) {
    const TopicPartition partition{c.name, PartitionId(p)};
    Assignment* a = edit.assignment(partition);
    if (a == nullptr) {
      return refuse(ResultCode::not_found, cat("no such partition: ", to_string(partition)));
    }
    a->pinned = c.pinned;
    a->pin_on_arrival = c.pinned && a->moving();
  }
  edit.commit();
  state.versions.plans = index;
  return done();
}

}  // namespace narad::metastore::commands
