#include "internal/cluster/metastore/rules/plan_tracking.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "internal/cluster/metastore/rules/apply_commands.h"
#include "internal/cluster/metastore/rules/clear_reason.h"
#include "internal/cluster/metastore/rules/move_history.h"
#include "internal/cluster/metastore/rules/move_rules.h"
#include "internal/cluster/metastore/rules/replica_move_rules.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"

namespace narad::metastore {
namespace {

void erase_parts(State& state, const PlanRow& plan) {
  for (std::uint32_t p = 0; p < plan.parts_recorded; ++p) {
    state.plan_parts.erase(plan_part_key(plan.id, p));
  }
}

// Applies the limits on what ended plans keep.
void forget_old_plans(State& state) {
  std::vector<std::shared_ptr<const PlanRow>> ended;
  state.plans.for_each([&](const auto& plan) {
    if (plan->has_ended()) ended.push_back(plan);
  });
  std::ranges::sort(ended, std::greater(),
                    [](const auto& plan) { return std::pair(plan->ended_at, plan->id); });
  std::uint64_t entries = 0;
  for (std::size_t i = 0; i < ended.size(); ++i) {
    const PlanRow& plan = *ended[i];
    if (i >= kEndedPlansKept) {
      erase_plan(state, plan.id);
    } else if (plan.entries_kept &&
               (i == 0 || entries + plan.header.entries <= kEndedEntriesKept)) {
      entries += plan.header.entries;
    } else if (plan.entries_kept) {
      erase_parts(state, plan);
      auto summary = std::make_shared<PlanRow>(plan);
      summary->entries_kept = false;
      state.plans.put(std::move(summary));
    }
  }
}

// Whether the entry is given up after its move was cleared for this reason. An unusable destination
// is checked again before the next start. The end of a move to another place says nothing about the
// entry's own destination.
bool drops_entry(const PlanMove& move, ClearReason reason) {
  return move.arrives ? reason != ClearReason::target_unusable : reason == ClearReason::aborted;
}

}  // namespace

void clear_move(Assignment& a) {
  if (a.freeze_armed) ++a.freeze_epoch;
  a.freeze_armed = false;
  a.target_node.clear();
  a.target_disk.clear();
  a.move_id = RaftIndex(0);
  a.paused = false;
  a.move_rate = 0;
  a.pin_on_arrival = false;
  a.goal.clear();
  a.adding.clear();
}

void abandon_move(const State& state, RaftIndex index, const Topic& topic, Assignment& a) {
  a.goal.clear();
  remove_added_replicas(state, index, topic, a);
  clear_move(a);
}

Assignment* PlanEdit::assignment(const TopicPartition& partition) {
  auto at = topics_.find(partition.topic);
  if (at == topics_.end()) {
    const TopicRow* row = state_.topics.find(partition.topic);
    if (row == nullptr) return nullptr;
    at = topics_.emplace(partition.topic, *row).first;
  }
  std::vector<Assignment>& assignments = at->second.assignments;
  const std::uint32_t p = partition.partition.value();
  return p < assignments.size() ? &assignments[p] : nullptr;
}

PlanRow* PlanEdit::running(RaftIndex plan) {
  if (const auto at = plans_.find(plan); at != plans_.end()) return &at->second;
  const PlanRow* row = find_running_plan(state_, plan);
  return row == nullptr ? nullptr : &plans_.emplace(plan, *row).first->second;
}

void PlanEdit::count_dropped(PlanRow& plan, const TopicPartition& partition, std::string_view why) {
  ++plan.dropped;
  if (plan.drops.size() < kPlanDropsKept)
    plan.drops.push_back({partition, shortened(why, kPlanWhyBytesMax)});
}

void PlanEdit::end_entry(const TopicPartition& partition, EntryEnd end, std::string_view why) {
  Assignment* a = assignment(partition);
  PlanRow* plan = a == nullptr ? nullptr : running(a->plan);
  if (plan == nullptr) return;
  a->plan = RaftIndex(0);
  const PlanMove* move = plan->move_of(partition);
  if (move != nullptr && move->move_id == a->move_id) a->move_rate = 0;
  std::erase_if(plan->moves, [&](const PlanMove& m) { return m.partition == partition; });
  if (end == EntryEnd::done) ++plan->done;
  if (end == EntryEnd::replaced) ++plan->replaced;
  if (end == EntryEnd::dropped) count_dropped(*plan, partition, why);
}

void PlanEdit::stop_move(const TopicPartition& partition, std::string_view why) {
  Assignment* a = assignment(partition);
  if (a == nullptr || !a->moving()) return;
  // The destination may hold the only copy that is left.
  if (!a->replicated() && source_is_lost(state_, *a)) return;
  end_move_record(state_, a->move_id,
                  {index_, MoveOutcome::cleared, now_, shortened(why, kPlanWhyBytesMax), {}});
  abandon_move(state_, index_, topics_.at(partition.topic).topic, *a);
}

void PlanEdit::settle(PlanRow& plan) {
  std::erase_if(plan.moves, [&](const PlanMove& move) {
    const Assignment* a = assignment(move.partition);
    return a == nullptr || a->move_id != move.move_id;
  });
  const std::uint64_t rate = plan.header.max_bytes_per_second;
  for (const PlanMove& move : plan.moves) {
    assignment(move.partition)->move_rate =
        rate == 0 ? 0 : std::max<std::uint64_t>(kMoveRateMin, rate / plan.moves.size());
  }
  if (plan.remaining() > 0) return;
  if (plan.running()) {
    plan.state = plan.done == plan.header.entries ? PlanState::done : PlanState::incomplete;
  }
  plan.ended_at = index_;
  plan.ended = now_;
  plan.header.max_bytes_per_second = 0;
}

void PlanEdit::commit() {
  bool any_ended = false;
  for (auto& [id, plan] : plans_) {
    settle(plan);
    any_ended = any_ended || plan.has_ended();
    state_.plans.put(std::make_shared<const PlanRow>(std::move(plan)));
    state_.versions.plans = index_;
  }
  for (auto& [name, row] : topics_) {
    const TopicRow& old = *state_.topics.find(name);
    bool changed = false;
    for (std::size_t p = 0; p < row.assignments.size(); ++p) {
      if (row.assignments[p] == old.assignments[p]) continue;
      row.assignments[p].changed_at = index_;
      changed = true;
    }
    if (!changed) continue;
    state_.versions.assignments = index_;
    commands::store(state_, std::move(row), index_);
  }
  plans_.clear();
  topics_.clear();
  if (any_ended) forget_old_plans(state_);
}

void follow_move(State& state, RaftIndex index, UnixMillis now, const TopicPartition& partition,
                 MoveEvent event, std::string_view reason) {
  const RaftIndex id = state.assignment(partition.topic, partition.partition)->plan;
  PlanEdit edit(state, index, now);
  const PlanRow* plan = edit.running(id);
  if (plan == nullptr) return;
  const PlanMove* move = plan->move_of(partition);
  if (event == MoveEvent::placed && reason == kByOperator) {
    edit.end_entry(partition, EntryEnd::replaced);
  } else if (event == MoveEvent::flipped && move != nullptr && move->arrives) {
    edit.end_entry(partition, EntryEnd::done);
  } else if (event == MoveEvent::cleared && move != nullptr &&
             drops_entry(*move, parse_clear_reason(reason))) {
    edit.end_entry(partition, EntryEnd::dropped, cat("its move was stopped: ", reason));
  }
  // An entry that is still open has lost its move, if it had one, and is queued again.
  edit.commit();
}

void drop_plan_entries(State& state, RaftIndex index, const std::string& topic) {
  const TopicRowPtr row = state.topics.get(topic);
  PlanEdit edit(state, index, UnixMillis(0));
  for (std::uint32_t p = 0; p < row->assignments.size(); ++p) {
    if (row->assignments[p].plan == RaftIndex(0)) continue;
    edit.end_entry({topic, PartitionId(p)}, EntryEnd::dropped, "its topic was deleted");
  }
  edit.commit();
}

void erase_plan(State& state, RaftIndex plan) {
  erase_parts(state, *find_plan(state, plan));
  state.plans.erase(plan_key(plan));
}

void store_pins_from_history(State& state, RaftIndex index) {
  PlanEdit edit(state, index, UnixMillis(0));
  state.moves.for_each([&](const auto& move) {
    if (move->reason != kByOperator) return;
    Assignment* a = edit.assignment({move->topic, move->partition});
    if (a == nullptr) return;
    if (a->owned_by_move == move->move_id) a->pinned = true;
    if (a->move_id == move->move_id) a->pin_on_arrival = true;
  });
  edit.commit();
}

}  // namespace narad::metastore
