#include "internal/cluster/metastore/plan_rows.h"

#include <algorithm>
#include <map>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::metastore {
namespace {

// `open` is the number of assignments that name the plan.
void check_running_plan(const State& state, const PlanRow& plan, std::uint32_t open) {
  const std::uint32_t queued = std::min(plan.header.entries, plan.parts_queued * kPlanPartEntries);
  NARAD_ASSERT(plan.remaining() > 0, plan.row_key);
  NARAD_ASSERT(plan.done + plan.replaced + plan.dropped + open == queued, plan.row_key);
  for (const PlanMove& move : plan.moves) {
    const Assignment* a = state.assignment(move.partition.topic, move.partition.partition);
    NARAD_ASSERT(a != nullptr && a->plan == plan.id && a->move_id == move.move_id, plan.row_key);
    NARAD_ASSERT((a->move_rate == 0) == (plan.header.max_bytes_per_second == 0), plan.row_key);
  }
}

}  // namespace

std::string_view to_string(PlanState state) {
  switch (state) {
    case PlanState::recording:
      return "recording";
    case PlanState::running:
      return "running";
    case PlanState::done:
      return "done";
    case PlanState::incomplete:
      return "incomplete";
    case PlanState::cancelled:
      return "cancelled";
  }
  return "?";
}

const PlanMove* PlanRow::move_of(const TopicPartition& partition) const {
  const auto at = std::ranges::find(moves, partition, &PlanMove::partition);
  return at == moves.end() ? nullptr : &*at;
}

std::string plan_key(RaftIndex plan) { return move_key(plan); }
std::string plan_part_key(RaftIndex plan, std::uint32_t part) {
  return cat(plan_key(plan), '/', to_hex16(part));
}

const PlanRow* find_plan(const State& state, RaftIndex plan) {
  return plan == RaftIndex(0) ? nullptr : state.plans.find(plan_key(plan));
}

const PlanRow* find_running_plan(const State& state, RaftIndex plan) {
  const PlanRow* row = find_plan(state, plan);
  return row != nullptr && row->running() ? row : nullptr;
}

const PlanRow* find_plan_by_request(const State& state, std::uint64_t request_id) {
  const PlanRow* found = nullptr;
  state.plans.for_each([&](const auto& plan) {
    if (plan->header.request_id == request_id) found = plan.get();
  });
  return found;
}

const PlanEntry* find_plan_entry(const State& state, RaftIndex plan, std::uint32_t entry) {
  const PlanPart* part = state.plan_parts.find(plan_part_key(plan, entry / kPlanPartEntries));
  const std::uint32_t at = entry % kPlanPartEntries;
  return part != nullptr && at < part->entries.size() ? &part->entries[at] : nullptr;
}

std::vector<const PlanRow*> running_plans(const State& state) {
  std::vector<const PlanRow*> plans;
  state.plans.for_each([&](const auto& plan) {
    if (plan->running()) plans.push_back(plan.get());
  });
  std::ranges::sort(plans, {}, &PlanRow::started_at);
  return plans;
}

const PlanRow* plan_to_queue(const State& state) {
  for (const PlanRow* plan : running_plans(state)) {
    if (plan->parts_queued < plan->parts()) return plan;
  }
  return nullptr;
}

ReplicaList destinations_of(const PlanEntry& entry) {
  ReplicaList places = entry.to_followers;
  places.insert(places.begin(), {entry.to_node, entry.to_disk});
  return places;
}

ReplicaList origins_of(const PlanEntry& entry) {
  ReplicaList places = entry.from_followers;
  places.insert(places.begin(), {entry.from_node, entry.from_disk});
  return places;
}

bool is_in_place(const PlanEntry& entry, const Assignment& a) {
  if (a.replicated()) return satisfies(original_replicas(a), destinations_of(entry));
  return entry.to_followers.empty() && a.owner_node == entry.to_node &&
         (entry.to_disk.empty() || a.owner_disk == entry.to_disk);
}

bool is_heading_there(const PlanEntry& entry, const Assignment& a) {
  return a.moving() && satisfies(planned_replicas(a), destinations_of(entry));
}

const Assignment* AssignmentFinder::find(std::string_view topic, PartitionId partition) {
  if (last_ == nullptr || last_->topic.name != topic) last_ = state_.topics.find(topic);
  if (last_ == nullptr || partition.value() >= last_->assignments.size()) return nullptr;
  return &last_->assignments[partition.value()];
}

const Assignment* AssignmentFinder::find(const PlanEntry& entry) {
  const Assignment* found = find(entry.topic, entry.partition);
  return found != nullptr && found->incarnation == entry.incarnation ? found : nullptr;
}

void check_plans(const State& state) {
  state.plans.check_invariants();
  state.plan_parts.check_invariants();
  NARAD_ASSERT(state.versions.plans <= state.applied);
  std::map<RaftIndex, std::uint32_t> open;
  state.topics.for_each([&](const TopicRowPtr& row) {
    for (const Assignment& a : row->assignments) {
      if (a.plan != RaftIndex(0)) ++open[a.plan];
      if (a.pin_on_arrival) NARAD_ASSERT(a.moving(), row->topic.name);
    }
  });
  std::size_t parts = 0;
  std::size_t ended = 0;
  state.plans.for_each([&](const auto& plan) {
    NARAD_ASSERT(plan->row_key == plan_key(plan->id), plan->row_key);
    NARAD_ASSERT((plan->state == PlanState::recording) == (plan->parts_recorded < plan->parts()),
                 plan->row_key);
    if (plan->entries_kept) parts += plan->parts_recorded;
    if (plan->running()) check_running_plan(state, *plan, open[plan->id]);
    if (!plan->has_ended()) return;
    ++ended;
    NARAD_ASSERT(plan->remaining() == 0 && plan->moves.empty(), plan->row_key);
    NARAD_ASSERT(plan->header.max_bytes_per_second == 0, plan->row_key);
  });
  NARAD_ASSERT(parts == state.plan_parts.size());
  NARAD_ASSERT(ended <= kEndedPlansKept);
}

}  // namespace narad::metastore
