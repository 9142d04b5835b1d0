#include "internal/metastore/rules/plan_rules.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "internal/metastore/plan_rows.h"
#include "internal/metastore/rules/disk_rules.h"
#include "internal/metastore/rules/fault_rules.h"
#include "internal/metastore/rules/move_rules.h"
#include "internal/metastore/rules/replica_rules.h"
#include "pkg/base/text.h"

namespace narad::metastore {
namespace {

// The most commands that one call returns for queueing parts, and for ending a plan's entries.
constexpr std::uint32_t kBatchesMax = 8;
// A plan that gets no further part for this long has lost its proposer. The time is generous,
// because it is measured between the wall clocks of two nodes.
constexpr std::int64_t kRecordingAbandonedMs = 3'600'000;

// Returns why the entry's destination will not take the partition, even if the plan waits.
Obstacle lasting_obstacle(const Member* target, const PlanEntry& entry) {
  if (target == nullptr) return Obstacle::no_such_member;
  if (target->draining || target->leaving) return Obstacle::target_draining;
  if (entry.to_disk.empty()) {
    return target->all_disks_drain() ? Obstacle::disk_draining : Obstacle::none;
  }
  if (!has_disk(*target, entry.to_disk)) return Obstacle::no_such_disk;
  return target->is_draining(entry.to_disk) ? Obstacle::disk_draining : Obstacle::none;
}

// Returns why the partition cannot leave its owner now.
Obstacle source_obstacle(const State& state, const Assignment& a) {
  if (a.owner_node.empty()) return Obstacle::no_owner;
  if (!a.used) return Obstacle::none;  // there is nothing to copy
  if (source_is_lost(state, a)) return Obstacle::source_dead;
  const bool readable = state.members.find(a.owner_node)->can_read(a.owner_disk);
  return readable ? Obstacle::none : Obstacle::source_disk_missing;
}

// Chooses the disk for entries that name none: of the disks with at least half as much free space
// as the emptiest, the one with the fewest partitions.
class DiskChooser {
 public:
  DiskChooser(const State& state, const PlanSlots& free) : state_(state), free_(free) {}

  // REQUIRES: the node is a member that has a disk that receives partitions.
  std::string choose(const std::string& node) {
    const Member& member = *state_.members.find(node);
    if (member.disks.size() == 1) return member.disks.front();
    if (!loads_) loads_ = disk_loads(state_);
    std::map<std::string, DiskLoad>& loads = (*loads_)[node];
    std::uint64_t most = 0;
    for (const std::string& disk : member.disks) {
      if (member.receives_on(disk)) most = std::max(most, free_bytes(node, disk));
    }
    const std::string& best = *std::ranges::min_element(member.disks, {}, [&](const auto& disk) {
      const DiskLoad& load = loads[disk];
      return std::tuple(!member.receives_on(disk), !member.fault_of(disk).empty(),
                        free_bytes(node, disk) < most / 2,
                        load.partitions - load.outbound + load.inbound);
    });
    ++loads[best].inbound;
    return best;
  }

 private:
  std::uint64_t free_bytes(const std::string& node, const std::string& disk) const {
    const auto at = free_.free_bytes.find({node, disk});
    return at == free_.free_bytes.end() ? 0 : at->second;
  }

  const State& state_;
  const PlanSlots& free_;
  std::optional<DiskLoads> loads_;
};

// Collects the commands for the open entries of the running plans.
class Steps {
 public:
  Steps(const State& state, const PlanSlots& free, UnixMillis now)
      : state_(state), now_(now), moves_(free.moves), unused_(free.unused), disks_(state, free) {}

  void add(const PlanRow& plan, std::vector<Command>& out) {
    std::map<std::string, std::vector<std::uint32_t>> ended;  // by reason; empty: done
    std::size_t ending = 0;
    for_each_open_entry(
        state_, plan, [&](std::uint32_t i, const PlanEntry& e, const Assignment& a) {
          const EntryVerdict verdict = decide_entry(state_, e, a);
          if (verdict.step == EntryStep::start && take_slot(a)) {
            std::string disk = e.to_disk.empty() ? disks_.choose(e.to_node) : e.to_disk;
            out.emplace_back(
                StartPlanEntry{plan.id, i, a.owner_node, a.move_id, std::move(disk), now_});
          }
          const bool ends = verdict.step == EntryStep::finish || verdict.step == EntryStep::drop;
          if (!ends || ending == std::size_t{kBatchesMax} * kPlanPartEntries) return;
          ++ending;
          const std::string why = explain(verdict.obstacle, e, a);
          std::vector<std::uint32_t>& batch = ended[why];
          batch.push_back(i);
          if (batch.size() < kPlanPartEntries) return;
          out.emplace_back(EndPlanEntries{plan.id, std::exchange(batch, {}), why, now_});
        });
    for (auto& [why, batch] : ended) {
      if (!batch.empty()) out.emplace_back(EndPlanEntries{plan.id, std::move(batch), why, now_});
    }
  }

 private:
  bool take_slot(const Assignment& a) {
    if (!a.target_node.empty()) return true;  // the move that it redirects has a slot
    std::size_t& slots = a.used ? moves_ : unused_;
    if (slots == 0) return false;
    --slots;
    return true;
  }

  const State& state_;
  const UnixMillis now_;
  std::size_t moves_;
  std::size_t unused_;
  DiskChooser disks_;
};

}  // namespace

bool any_plan_runs(const State& state) { return !running_plans(state).empty(); }

bool in_running_plan(const State& state, const Assignment& assignment) {
  return find_running_plan(state, assignment.plan) != nullptr;
}

std::string no_room_for_plan(const State& state, std::uint64_t entries) {
  const std::vector<const PlanRow*> running = running_plans(state);
  constexpr std::string_view kAdvice = ": wait until one has ended, or cancel one";
  if (running.size() >= kRunningPlansMax) {
    return cat(running.size(), " plans are running, which is the limit", kAdvice);
  }
  for (const PlanRow* plan : running) entries += plan->header.entries;
  if (entries <= kRunningEntriesMax) return {};
  return cat("the running plans would have more than ", kRunningEntriesMax, " entries", kAdvice);
}

std::map<TopicPartition, QueuedEntry> queued_plan_entries(const State& state) {
  std::map<TopicPartition, QueuedEntry> queued;
  for (const PlanRow* plan : running_plans(state)) {
    for_each_open_entry(state, *plan, [&](std::uint32_t, const PlanEntry& e, const Assignment&) {
      queued[{e.topic, e.partition}] = {plan->id, e.to_node, e.to_disk};
    });
  }
  return queued;
}

std::vector<Command> plan_steps(const State& state, const PlanSlots& free, UnixMillis now) {
  std::vector<Command> out;
  state.plans.for_each([&](const auto& plan) {
    if (plan->state == PlanState::recording && now.minus(plan->started) > kRecordingAbandonedMs) {
      out.emplace_back(CancelPlan{plan->id, "its proposer did not finish recording it", now});
    }
  });
  // The node that executes a plan queues it. This finishes the job if that node fails.
  if (const PlanRow* plan = plan_to_queue(state)) {
    const std::uint32_t end = std::min(plan->parts(), plan->parts_queued + kBatchesMax);
    for (std::uint32_t part = plan->parts_queued; part < end; ++part) {
      out.emplace_back(QueuePlanPart{plan->id, part, now});
    }
  }
  Steps steps(state, free, now);
  for (const PlanRow* plan : running_plans(state)) steps.add(*plan, out);
  return out;
}

std::string_view to_string(Obstacle obstacle) {
  switch (obstacle) {
    case Obstacle::none:
      return "none";
    case Obstacle::no_owner:
      return "no_owner";
    case Obstacle::source_dead:
      return "source_dead";
    case Obstacle::source_disk_missing:
      return "source_disk_missing";
    case Obstacle::paused:
      return "paused";
    case Obstacle::target_dead:
      return "target_dead";
    case Obstacle::target_held:
      return "target_held";
    case Obstacle::target_faulty:
      return "target_faulty";
    case Obstacle::target_draining:
      return "target_draining";
    case Obstacle::no_such_member:
      return "no_such_member";
    case Obstacle::no_such_disk:
      return "no_such_disk";
    case Obstacle::disk_draining:
      return "disk_draining";
    case Obstacle::replicated:
      return "replicated";
  }
  return "?";
}

EntryVerdict decide_entry(const State& state, const PlanEntry& entry, const Assignment& a) {
  const Member* target = state.members.find(entry.to_node);
  const bool target_dead = target != nullptr && target->status == MemberStatus::dead;
  const bool moves = !a.target_node.empty();
  const bool there = is_destination(entry, a.owner_node, a.owner_disk);
  if (there && !moves) return {EntryStep::finish};
  if (a.replicated()) return {EntryStep::drop, Obstacle::replicated};
  if (moves && is_destination(entry, a.target_node, a.target_disk)) {
    // The leader clears the move if its destination fails, and the entry is then decided again.
    if (source_is_lost(state, a)) return {EntryStep::moving, Obstacle::source_dead};
    if (target_dead) return {EntryStep::moving, Obstacle::target_dead};
    return {EntryStep::moving, state.paused(a) ? Obstacle::paused : Obstacle::none};
  }
  if (const Obstacle lasting = lasting_obstacle(target, entry); lasting != Obstacle::none) {
    return {EntryStep::drop, lasting};
  }
  // While its source is dead, a move must not be stopped or redirected: it may have the last copy.
  if (moves && source_is_lost(state, a)) return {EntryStep::wait, Obstacle::source_dead};
  if (target->held()) return {EntryStep::wait, Obstacle::target_held};
  if (there) return {EntryStep::finish};
  if (target_dead) return {EntryStep::wait, Obstacle::target_dead};
  if (!why_faulty(*target, entry.to_disk).empty())
    return {EntryStep::wait, Obstacle::target_faulty};
  const Obstacle source = source_obstacle(state, a);
  return {source == Obstacle::none ? EntryStep::start : EntryStep::wait, source};
}

std::string explain(Obstacle obstacle, const PlanEntry& entry, const Assignment& a) {
  const std::string& to = entry.to_node;
  switch (obstacle) {
    case Obstacle::none:
      return {};
    case Obstacle::no_owner:
      return "the partition has no owner yet";
    case Obstacle::source_dead:
      return cat("the owner ", a.owner_node, " is dead");
    case Obstacle::source_disk_missing:
      return cat("the owner ", a.owner_node, " runs without disk ", a.owner_disk);
    case Obstacle::paused:
      return "the move is paused";
    case Obstacle::target_dead:
      return cat("the destination ", to, " is dead");
    case Obstacle::target_held:
      return cat("the destination ", to, " is held for a stop");
    case Obstacle::target_faulty:
      return cat("a disk of the destination ", to, " has a fault: see narad cluster disks");
    case Obstacle::target_draining:
      return cat("the destination ", to, " is being decommissioned");
    case Obstacle::no_such_member:
      return cat("the destination ", to, " is not a member");
    case Obstacle::no_such_disk:
      return cat("the destination ", to, " has no disk ", entry.to_disk);
    case Obstacle::disk_draining:
      return entry.to_disk.empty() ? cat("every disk of the destination ", to, " is draining")
                                   : cat("disk ", entry.to_disk, " of ", to, " is draining");
    case Obstacle::replicated:
      return std::string(kReplicasCannotMove);
  }
  return {};
}

}  // namespace narad::metastore
