#include "internal/cluster/metastore/rules/plan_rules.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "internal/cluster/metastore/plan_rows.h"
#include "internal/cluster/metastore/rules/disk_rules.h"
#include "internal/cluster/metastore/rules/fault_rules.h"
#include "internal/cluster/metastore/rules/move_rules.h"
#include "internal/core/model/topics/holders.h"
#include "pkg/base/text.h"

namespace narad::metastore {
namespace {

// The most commands that one call returns for queueing parts, and for ending a plan's entries.
constexpr std::uint32_t kBatchesMax = 8;
// A plan that gets no further part for this long has lost its proposer. The time is generous,
// because it is measured between the wall clocks of two nodes.
constexpr std::int64_t kRecordingAbandonedMs = 3'600'000;

// Returns why the entry's destination will not take the partition, even if the plan waits.
Obstacle lasting_obstacle(const Member* target, const std::string& disk) {
  if (target == nullptr) return Obstacle::no_such_member;
  if (target->draining || target->leaving) return Obstacle::target_draining;
  if (disk.empty()) return target->all_disks_drain() ? Obstacle::disk_draining : Obstacle::none;
  if (!has_disk(*target, disk)) return Obstacle::no_such_disk;
  return target->is_draining(disk) ? Obstacle::disk_draining : Obstacle::none;
}

// Returns why the member takes no copy on that disk at the moment.
Obstacle passing_obstacle(const Member& target, const std::string& disk) {
  if (target.held()) return Obstacle::target_held;
  if (target.status == MemberStatus::dead) return Obstacle::target_dead;
  return why_faulty(target, disk).empty() ? Obstacle::none : Obstacle::target_faulty;
}

// Returns why the partition cannot leave its owner now.
Obstacle source_obstacle(const State& state, const Assignment& a) {
  if (a.owner_node.empty()) return Obstacle::no_owner;
  if (!a.used) return Obstacle::none;  // there is nothing to copy
  if (source_is_lost(state, a)) return Obstacle::source_dead;
  const bool readable = state.members.find(a.owner_node)->can_read(a.owner_disk);
  return readable ? Obstacle::none : Obstacle::source_disk_missing;
}

// REQUIRES: the partition is on its way to the entry's destination. The leader clears the move if a
// destination fails, and the entry is then decided again.
EntryVerdict moving_verdict(const State& state, const Assignment& a) {
  if (source_is_lost(state, a)) return {EntryStep::moving, Obstacle::source_dead};
  for (PartitionReplica& place : planned_replicas(a)) {
    if (standing_of(state, place.node) == "dead")
      return {EntryStep::moving, Obstacle::target_dead, std::move(place)};
  }
  return {EntryStep::moving, state.paused(a) ? Obstacle::paused : Obstacle::none};
}

// REQUIRES: no destination has a lasting obstacle.
EntryVerdict decide_replicas(const State& state, const ReplicaList& wanted, const Assignment& a) {
  for (const PartitionReplica& place : wanted) {
    const PartitionReplica* present = a.replica_on(place.node);
    // A replica that stays may be down, unless the running move may be replacing it.
    if (present != nullptr && satisfies({*present}, {place}) &&
        (!a.moving() || state.can_hold(*present)))
      continue;
    const Obstacle passing = passing_obstacle(*state.members.find(place.node), place.disk);
    if (passing != Obstacle::none) return {EntryStep::wait, passing, place};
  }
  const Obstacle source = awaits_promotion(a) ? Obstacle::no_owner : source_obstacle(state, a);
  if (source == Obstacle::none && state.restores_a_copy(a))
    return {EntryStep::wait, Obstacle::restoring};
  return {source == Obstacle::none ? EntryStep::start : EntryStep::wait, source};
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
            out.emplace_back(start(plan.id, i, e, a));
          }
          const bool ends = verdict.step == EntryStep::finish || verdict.step == EntryStep::drop;
          if (!ends || ending == std::size_t{kBatchesMax} * kPlanPartEntries) return;
          ++ending;
          const std::string why = explain(verdict, a);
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
  StartPlanEntry start(RaftIndex plan, std::uint32_t index, const PlanEntry& entry,
                       const Assignment& a) {
    ReplicaList places = destinations_of(entry);
    for (PartitionReplica& place : places) {
      if (place.disk.empty() && a.replica_on(place.node) == nullptr)
        place.disk = disks_.choose(place.node);
    }
    if (!a.replicated()) return {plan, index, a.owner_node, a.move_id, places.front().disk, now_};
    return {plan, index, a.owner_node, a.move_id, {}, now_, std::move(places)};
  }

  bool take_slot(const Assignment& a) {
    if (a.moving()) return true;  // the move that it redirects has a slot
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
    case Obstacle::copies_differ:
      return "copies_differ";
    case Obstacle::restoring:
      return "restoring";
  }
  return "?";
}

EntryVerdict decide_entry(const State& state, const PlanEntry& entry, const Assignment& a) {
  const bool there = is_in_place(entry, a);
  if (there && !a.moving()) return {EntryStep::finish};
  if (is_heading_there(entry, a)) return moving_verdict(state, a);
  const ReplicaList wanted = destinations_of(entry);
  if (wanted.size() !=
      (a.replicated() ? state.topics.find(entry.topic)->topic.replication_factor : 1)) {
    return {EntryStep::drop, Obstacle::copies_differ};
  }
  for (const PartitionReplica& place : wanted) {
    const Obstacle lasting = lasting_obstacle(state.members.find(place.node), place.disk);
    if (lasting != Obstacle::none) return {EntryStep::drop, lasting, place};
  }
  if (a.replicated()) return decide_replicas(state, wanted, a);
  // While its source is dead, a move must not be stopped or redirected: it may have the last copy.
  if (a.moving() && source_is_lost(state, a)) return {EntryStep::wait, Obstacle::source_dead};
  const Obstacle passing = passing_obstacle(*state.members.find(entry.to_node), entry.to_disk);
  if (there && passing != Obstacle::target_held) return {EntryStep::finish};
  if (passing != Obstacle::none) return {EntryStep::wait, passing, wanted.front()};
  const Obstacle source = source_obstacle(state, a);
  return {source == Obstacle::none ? EntryStep::start : EntryStep::wait, source};
}

std::string explain(const EntryVerdict& verdict, const Assignment& a) {
  const auto& [to, to_disk] = verdict.place;
  switch (verdict.obstacle) {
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
      return cat("the destination ", to, " has no disk ", to_disk);
    case Obstacle::disk_draining:
      return to_disk.empty() ? cat("every disk of the destination ", to, " is draining")
                             : cat("disk ", to_disk, " of ", to, " is draining");
    case Obstacle::copies_differ:
      return "the topic's replication factor has changed";
    case Obstacle::restoring:
      return "a lost replica of the partition is being replaced";
  }
  return {};
}

}  // namespace narad::metastore
