#include "internal/placement/planner/outlook.h"

#include <algorithm>
#include <map>

#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::placement {
namespace {

// Partitions with one verdict.
struct Tally {
  std::uint64_t count = 0, bytes = 0;
  TopicPartition first;

  void add(const TopicPartition& partition, std::uint64_t size = 0) {
    if (count++ == 0) first = partition;
    bytes += size;
  }
  std::string text() const {
    return cat(counted(count, "partition"), " (", to_string(first), count > 1 ? " and more" : "",
               bytes > 0 ? cat(", ", format_bytes(bytes)) : "", ')');
  }
};

// Returns "" for a verdict that keeps no partition from moving.
std::string_view hindrance_text(Verdict verdict) {
  switch (verdict) {
    case Verdict::no_room:
      return "no disk has room below moves.max_disk_percent; free some space, or add a disk or a "
             "node";
    case Verdict::no_receiver:
      return "no member can receive partitions; see narad cluster members";
    case Verdict::dead_owner:
      return "the node is dead; start it again";
    case Verdict::disk_missing:
      return "the node cannot read the disk; see narad cluster disks";
    case Verdict::plan_running:
      return "nothing moves for balance while a plan is running; see narad cluster plan list";
    default:
      return {};
  }
}

std::string hindrances_text(const std::map<Verdict, Tally>& tallies) {
  std::string out;
  for (const auto& [verdict, tally] : tallies) {
    out += cat(out.empty() ? "" : ". ", tally.text(), " cannot move: ", hindrance_text(verdict));
  }
  return out;
}

bool capacity_is_known(const PlannerLimits& limits, const std::string& node) {
  const auto disk = limits.capacity.lower_bound({node, ""});
  return disk != limits.capacity.end() && disk->first.first == node;
}

}  // namespace

DrainOutlook outlook_of(const metastore::State& state, const PlannerLimits& limits,
                        const MovePlan& plan, const Drained& drained) {
  std::map<Verdict, Tally> stuck;
  Tally unchecked;
  for (const Explained& e : plan.explained) {
    const Assignment& a = *state.assignment(e.partition.topic, e.partition.partition);
    if (a.owner_node != drained.node) continue;
    if (!drained.disk.empty() && a.owner_disk != drained.disk) continue;
    const std::optional<std::uint64_t> size = known_size(limits, e.partition);
    // The check of a decommission has its own rules for the other verdicts.
    const bool counts = !drained.disk.empty() || e.verdict == Verdict::no_room;
    if (counts && !hindrance_text(e.verdict).empty()) {
      stuck[e.verdict].add(e.partition, size.value_or(0));
    } else if (a.used && !e.to.empty() && (!size || !capacity_is_known(limits, e.to))) {
      unchecked.add(e.partition);
    }
  }
  DrainOutlook out{hindrances_text(stuck), {}};
  const auto misfit = std::ranges::find(plan.misfits, drained.node, &Misfit::from);
  if (stuck.contains(Verdict::no_room) && misfit != plan.misfits.end())
    out.obstacle += cat(" (", describe(*misfit), ')');
  if (unchecked.count > 0) {
    out.unchecked = cat("it is not known whether there is room for ", unchecked.text(),
                        ", because a node did not report sizes or free space in time");
  }
  return out;
}

std::string why_unplanned(const MovePlan& plan) {
  std::map<Verdict, Tally> stuck;
  for (const Explained& e : plan.explained) {
    // The planner does not want to move a partition that it cannot copy.
    if (e.verdict == Verdict::dead_owner || e.verdict == Verdict::disk_missing) continue;
    if (!hindrance_text(e.verdict).empty()) stuck[e.verdict].add(e.partition);
  }
  return hindrances_text(stuck);
}

std::string why_unplaced(const ReplicaPlan& plan) {
  if (plan.unplaced == 0) return {};
  return cat(Tally{plan.unplaced, 0, plan.first_unplaced}.text(),
             " cannot get a new replica: no node without one has room below "
             "moves.max_disk_percent; free some space, or add a node",
             plan.misfits.empty() ? "" : cat(" (", describe(plan.misfits.front()), ')'));
}

}  // namespace narad::placement
