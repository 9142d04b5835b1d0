#include "internal/placement/plans/status.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "internal/cluster/metastore/rules/disk_rules.h"
#include "internal/cluster/metastore/rules/fanout_rules.h"
#include "internal/cluster/metastore/rules/move_rules.h"
#include "internal/cluster/metastore/rules/plan_rules.h"
#include "internal/cluster/metastore/rules/replica_move_rules.h"
#include "internal/placement/plans/check.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::plans {
namespace {

using metastore::EntryStep;
using metastore::Obstacle;
using metastore::PlanEntry;
using metastore::PlanRow;
using metastore::PlanState;
using metastore::State;

constexpr std::size_t kWaitsListed = 10;

// Why an entry has not started. A response says so only in the words of EntryStatus::why, which the
// CLI of another release reads too. So these words are a format, and must not change.
enum class NotStarted : std::uint8_t { queued, being_queued, other };
constexpr std::string_view kQueuedIn = "queued in plan ";
constexpr std::string_view kBeingQueued = " is being queued";

NotStarted parse_not_started(std::string_view why) {
  if (why.starts_with(kQueuedIn)) return NotStarted::queued;
  return why.ends_with(kBeingQueued) ? NotStarted::being_queued : NotStarted::other;
}

// Entries by partition. The keys point into the entries.
using EntryKey = std::pair<std::string_view, PartitionId>;
using EntryIndex = std::map<EntryKey, const PlanEntry*>;
EntryKey key_of(const PlanEntry& entry) { return {entry.topic, entry.partition}; }

const PlanEntry* find_in(const EntryIndex& index, const PlanEntry& like) {
  const auto at = index.find(key_of(like));
  return at == index.end() ? nullptr : at->second;
}

EntryIndex index_of(const State& state, const PlanRow& plan) {
  EntryIndex index;
  for_each_entry(state, plan, [&](std::uint32_t, const PlanEntry& e) { index[key_of(e)] = &e; });
  return index;
}

bool same_destination(const PlanEntry& a, const PlanEntry& b) {
  return destinations_of(a) == destinations_of(b);
}

// Returns the plans that have started, newest first.
std::vector<const PlanRow*> started_plans(const State& state) {
  std::vector<const PlanRow*> plans;
  state.plans.for_each([&](const auto& plan) {
    if (plan->state != PlanState::recording) plans.push_back(plan.get());
  });
  std::ranges::sort(plans, std::greater(), &PlanRow::started_at);
  return plans;
}

Result<const PlanRow*> plan_with_entries(const State& state, RaftIndex id) {
  NARAD_TRY(const PlanRow* plan, started_plan(state, id));
  if (plan->entries_kept) return plan;
  return Error(Errc::conflict, cat("the cluster no longer has the entries of plan ", id,
                                   ", because later plans have taken their space: use its file"));
}

// ---- layout

std::string status_of(const metastore::Member& member) {
  if (member.status == metastore::MemberStatus::dead) return "dead";
  if (member.leaving) return "leaving";
  if (member.draining) return "draining";
  if (member.faulty()) return "faulty";
  return member.held() ? "held" : "alive";
}

// A member of the in-sync set whose disk is lost holds nothing.
std::vector<std::string> in_sync_nodes(const State& state, const Assignment& a) {
  ReplicaList members = a.replicas;
  std::erase_if(members,
                [&](const PartitionReplica& r) { return !a.is_in_sync(r) || !state.has_disk(r); });
  return nodes_in(members);
}

LayoutTopic topic_layout(const State& state, const metastore::TopicRow& row, bool with_sizes) {
  LayoutTopic topic{row.topic.name, row.topic.parent, row.topic.replica, {}, {}};
  if (row.topic.replicated()) topic.replication_factor = row.topic.replication_factor;
  for (const auto* replica : replicas_of(state, row)) topic.replicas.push_back(replica->topic.name);
  for (const Assignment& a : row.assignments) {
    topic.partitions.push_back(
        {a.owner_node, a.owner_disk, a.target_node, a.target_disk, a.pinned, a.used, std::nullopt});
    LayoutPartition& added = topic.partitions.back();
    if (with_sizes && !a.used) added.bytes = 0;
    added.replicas = a.replicas;
    added.in_sync = in_sync_nodes(state, a);
    if (!a.goal.empty()) added.goal = planned_replicas(a);
    added.adding = a.adding;
  }
  return topic;
}

void add_usage(Layout& layout, LayoutMember& member, const NodeUsage& usage) {
  for (const LayoutDisk& reported : usage.disks) {
    const auto disk = std::ranges::find(member.disks, reported.id, &LayoutDisk::id);
    if (disk == member.disks.end()) continue;
    disk->total_bytes = reported.total_bytes;
    disk->free_bytes = reported.free_bytes;
    disk->freeable_bytes = reported.freeable_bytes;
  }
  for (const PartitionSize& size : usage.partitions) {
    const auto topic =
        std::ranges::lower_bound(layout.topics, size.partition.topic, {}, &LayoutTopic::name);
    const std::uint32_t p = size.partition.partition.value();
    if (topic == layout.topics.end() || topic->name != size.partition.topic ||
        p >= topic->partitions.size()) {
      continue;
    }
    // A partition that has just moved was reported by its previous owner, with the same size.
    topic->partitions[p].bytes = size.bytes;
    topic->partitions[p].write_bytes_per_second = size.write_bytes_per_second;
  }
}

// ---- progress

// Counts the open entries that are moving, and lists what the others wait for.
void add_waits(const State& state, const PlanRow& plan, PlanSummary& out) {
  std::map<std::string, std::uint64_t> obstacles;
  std::uint64_t ready = 0, unused = 0;
  for_each_open_entry(state, plan, [&](std::uint32_t, const PlanEntry& e, const Assignment& a) {
    const metastore::EntryVerdict verdict = decide_entry(state, e, a);
    if (verdict.step == EntryStep::moving) ++out.moving;
    if (verdict.step == EntryStep::start) ++(a.used ? ready : unused);
    if (verdict.obstacle != Obstacle::none) ++obstacles[explain(verdict, a)];
  });
  const auto entries = [](std::uint64_t n) { return counted(n, "entry", "entries"); };
  for (const auto& [why, count] : obstacles) {
    if (out.waiting_for.size() < kWaitsListed)
      out.waiting_for.push_back(cat(entries(count), ": ", why));
  }
  if (ready > 0) {
    out.waiting_for.push_back(
        cat(entries(ready), ": queued (at most moves.max_in_flight run at once)"));
  }
  if (unused > 0) {
    out.waiting_for.push_back(cat(entries(unused), ": queued to change owner without a copy"));
  }
}

// ---- verification

class Verifier {
 public:
  // `plan` is the recorded run of the entries that will be verified, or null.
  Verifier(const State& state, const PlanRow* plan) : state_(state), plan_(plan) {
    if (plan != nullptr) recorded_ = index_of(state, *plan);
    for (const PlanRow* running : running_plans(state)) {
      for_each_open_entry(state, *running, [&](std::uint32_t, const PlanEntry& e, const auto&) {
        open_[key_of(e)] = &e;
      });
    }
  }

  // `a` is null if the partition does not exist.
  EntryStatus status(Placement placement, const PlanEntry& entry, const Assignment* a) const {
    if (a == nullptr) {
      const bool existed = find_in(recorded_, entry) != nullptr;
      return {std::move(placement),
              EntryState::elsewhere,
              {},
              {},
              0,
              existed ? "its topic was deleted" : "there is no such partition"};
    }
    auto [state, why] = classify(entry, *a);
    return {std::move(placement),  state,
            a->owner_node,         a->owner_disk,
            a->move_id.value(),    std::move(why),
            nodes_in(a->replicas), in_sync_nodes(state_, *a),
            adding_nodes(*a),      removing_nodes(*a)};
  }

 private:
  std::pair<EntryState, std::string> classify(const PlanEntry& entry, const Assignment& a) const {
    const bool moves = a.moving();
    const PlanEntry* open = find_in(open_, entry);
    if (open != nullptr && !satisfies(destinations_of(*open), destinations_of(entry))) {
      return {EntryState::elsewhere,
              cat("plan ", a.plan, " sends it to ", joined(nodes_in(destinations_of(*open))),
                  open->to_disk.empty() ? "" : ", disk ", open->to_disk)};
    }
    if (!moves && is_in_place(entry, a)) return arrived(a);
    const metastore::EntryVerdict verdict = decide_entry(state_, entry, a);
    std::string obstacle = explain(verdict, a);
    if (obstacle.empty() && verdict.step == EntryStep::moving && a.replicated()) {
      obstacle = why_move_continues(state_, a, state_.topics.find(entry.topic)->topic.min_in_sync);
    }
    if (verdict.step == EntryStep::moving) return {EntryState::moving, std::move(obstacle)};
    if (open != nullptr) {
      return {EntryState::not_started,
              cat(kQueuedIn, a.plan, obstacle.empty() ? "" : ": ", obstacle)};
    }
    if (moves) {
      return {EntryState::elsewhere,
              cat("move ", a.move_id, " takes it to ", joined(nodes_in(planned_replicas(a))))};
    }
    const PlanEntry* recorded = find_in(recorded_, entry);
    if (recorded != nullptr && origins_of(*recorded) != original_replicas(a)) {
      if (a.replicated())
        return {EntryState::elsewhere, cat("its replicas are on ", joined(nodes_in(a.replicas)))};
      return {EntryState::elsewhere,
              cat("it was moved to ", a.owner_node, ", disk ", a.owner_disk)};
    }
    return {EntryState::not_started, why_not_queued(entry)};
  }

  // The assignment alone does not show that the partition's messages are there.
  std::pair<EntryState, std::string> arrived(const Assignment& a) const {
    const metastore::Member* owner = state_.members.find(a.owner_node);
    if (owner == nullptr || !a.used) return {EntryState::done, {}};
    if (a.replicated()) {
      const std::size_t in_sync = in_sync_nodes(state_, a).size();
      return {EntryState::done, in_sync < a.replicas.size()
                                    ? cat("only ", in_sync, " of its replicas are in sync")
                                    : ""};
    }
    if (!has_disk(*owner, a.owner_disk)) {
      return {EntryState::elsewhere,
              cat("it is on disk ", a.owner_disk, ", which ", a.owner_node, " no longer has")};
    }
    const bool dead = owner->status == metastore::MemberStatus::dead;
    return {EntryState::done, dead ? cat(a.owner_node, " is dead") : ""};
  }

  std::string why_not_queued(const PlanEntry& entry) const {
    if (plan_ == nullptr) return "no plan moves it";
    for (const metastore::PlanDrop& drop : plan_->drops) {
      if (drop.partition == TopicPartition{entry.topic, entry.partition}) return drop.why;
    }
    if (plan_->state == PlanState::cancelled) return cat("plan ", plan_->id, " was cancelled");
    if (plan_->parts_queued < plan_->parts()) return cat("plan ", plan_->id, kBeingQueued);
    return cat("plan ", plan_->id, " no longer moves it");
  }

  const State& state_;
  const PlanRow* const plan_;
  EntryIndex recorded_;
  EntryIndex open_;
};

}  // namespace

Layout current_layout(const State& state, const UsageByNode* usage) {
  Layout layout;
  layout.cluster_id = state.cluster_id;
  layout.index = state.applied.value();
  layout.throttle = state.move_rate.value_or(0);
  state.topics.for_each([&](const metastore::TopicRowPtr& row) {
    layout.topics.push_back(topic_layout(state, *row, usage != nullptr));
  });
  state.members.for_each([&](const auto& m) {
    LayoutMember member{m->id, status_of(*m), {}, m->zone};
    for (const std::string& id : m->disks) {
      member.disks.push_back({id, std::string(disk_path(*m, id)), 0, 0, m->is_draining(id)});
    }
    if (usage != nullptr && usage->contains(m->id)) add_usage(layout, member, usage->at(m->id));
    for (LayoutDisk& disk : member.disks) {
      if (disk_fault::refuses(m->fault_of(disk.id))) disk.free_bytes = 0;  // none can be used
    }
    layout.members.push_back(std::move(member));
  });
  return layout;
}

Result<const PlanRow*> started_plan(const State& state, RaftIndex id) {
  const PlanRow* plan = find_plan(state, id);
  if (plan != nullptr && plan->state != PlanState::recording) return plan;
  return Error(Errc::not_found, cat("there is no plan ", id,
                                    "; the cluster keeps the running plans "
                                    "and the last ",
                                    metastore::kEndedPlansKept, " that have ended"));
}

PlanSummary summary_of(const State& state, const PlanRow& plan) {
  PlanSummary out;
  out.id = plan.id.value();
  out.state = to_string(plan.state);
  out.user = plan.header.user;
  out.digest = plan.header.digest;
  out.started_ms = plan.started.value();
  out.ended_ms = plan.ended.value();
  out.max_bytes_per_second = plan.header.max_bytes_per_second;
  out.entries = plan.header.entries;
  out.done = plan.done;
  out.replaced = plan.replaced;
  out.dropped = plan.dropped;
  out.entries_kept = plan.entries_kept;
  if (plan.running()) add_waits(state, plan, out);
  out.queued = plan.remaining() - out.moving;
  for (const metastore::PlanDrop& drop : plan.drops) {
    out.why_dropped.push_back(cat(to_string(drop.partition), ": ", drop.why));
  }
  return out;
}

std::vector<PlanSummary> summaries_of(const State& state) {
  std::vector<PlanSummary> out;
  for (const PlanRow* plan : started_plans(state)) out.push_back(summary_of(state, *plan));
  return out;
}

Verification verify_entries(const State& state, const std::vector<Placement>& entries) {
  const std::vector<const PlanRow*> plans = started_plans(state);
  const auto latest = std::ranges::find(
      plans, fingerprint_of(entries), [](const PlanRow* plan) { return plan->header.fingerprint; });
  const Verifier verifier(state, latest == plans.end() ? nullptr : *latest);
  metastore::AssignmentFinder finder(state);
  Verification out;
  out.entries.reserve(entries.size());
  for (const Placement& placement : entries) {
    const Assignment* a = finder.find(placement.partition.topic, placement.partition.partition);
    out.entries.push_back(verifier.status(placement, entry_of(state, placement, a), a));
  }
  return out;
}

bool is_on_its_way(const EntryStatus& entry) {
  if (entry.state != EntryState::not_started) return entry.state == EntryState::moving;
  return parse_not_started(entry.why) != NotStarted::other;
}

Result<Verification> verify_plan(const State& state, RaftIndex id) {
  NARAD_TRY(const PlanRow* plan, plan_with_entries(state, id));
  const Verifier verifier(state, plan);
  metastore::AssignmentFinder finder(state);
  Verification out;
  for_each_entry(state, *plan, [&](std::uint32_t, const PlanEntry& e) {
    out.entries.push_back(verifier.status(
        {{e.topic, e.partition}, e.to_node, e.to_disk, e.pin, e.to_followers}, e, finder.find(e)));
  });
  return out;
}

Result<PlanRequest> revert_of(const State& state, RaftIndex id) {
  NARAD_TRY(const PlanRow* plan, plan_with_entries(state, id));
  std::vector<EntryIndex> earlier_runs;  // newest first
  for (const PlanRow* other : started_plans(state)) {
    const bool same = other->header.fingerprint == plan->header.fingerprint;
    if (same && other->started_at < plan->started_at)
      earlier_runs.push_back(index_of(state, *other));
  }
  metastore::AssignmentFinder finder(state);
  PlanRequest back;
  for_each_entry(state, *plan, [&](std::uint32_t, const PlanEntry& entry) {
    const PlanEntry* origin = &entry;
    for (const EntryIndex& run : earlier_runs) {
      const PlanEntry* before = find_in(run, entry);
      if (!satisfies(origins_of(*origin), destinations_of(entry)) || before == nullptr ||
          before->incarnation != entry.incarnation) {
        break;
      }
      origin = before;
    }
    if (finder.find(entry) == nullptr || origin->from_node.empty()) return;
    ReplicaList places = origins_of(*origin);
    for (PartitionReplica& place : places) {
      const metastore::Member* member = state.members.find(place.node);
      if (member == nullptr || !member->receives_on(place.disk)) place.disk.clear();
    }
    back.entries.push_back({{entry.topic, entry.partition},
                            places.front().node,
                            places.front().disk,
                            origin->was_pinned,
                            {places.begin() + 1, places.end()}});
  });
  return back;
}

OpenEntries open_entries_like(const State& state, const std::vector<Placement>& entries) {
  std::map<EntryKey, const Placement*> wanted;
  for (const Placement& p : entries) wanted[{p.partition.topic, p.partition.partition}] = &p;
  OpenEntries out;
  for (const PlanRow* plan : running_plans(state)) {
    for_each_open_entry(
        state, *plan, [&](std::uint32_t i, const PlanEntry& e, const Assignment& a) {
          const auto at = wanted.find(key_of(e));
          if (at == wanted.end() || !same_destination(e, entry_of(state, *at->second, &a))) return;
          out[plan->id].push_back(i);
        });
  }
  return out;
}

void add_cancelled(const State& before, const State& after, RaftIndex id, std::string_view why,
                   Cancelled& out) {
  const PlanRow* was = find_plan(before, id);
  const PlanRow* is = find_plan(after, id);
  if (was == nullptr || is == nullptr || is->dropped == was->dropped) return;
  std::uint64_t moves = 0;
  after.moves.for_each([&](const auto& move) {
    if (move->ended_at > before.applied && move->why == why) ++moves;
  });
  out.stopped += moves;
  for (const metastore::PlanMove& move : was->moves) {
    const Assignment* a = after.assignment(move.partition.topic, move.partition.partition);
    if (a == nullptr || a->move_id != move.move_id || a->plan != RaftIndex(0)) continue;
    out.left_moving.push_back(move.partition);
    ++moves;
  }
  out.unqueued += std::max<std::uint64_t>(is->dropped - was->dropped, moves) - moves;
  out.plans.push_back(id.value());
}

}  // namespace narad::plans
