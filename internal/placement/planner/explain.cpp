#include "internal/placement/planner/explain.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "internal/cluster/metastore/rules/disk_rules.h"
#include "internal/cluster/metastore/rules/fault_rules.h"
#include "internal/cluster/metastore/rules/plan_rules.h"
#include "internal/cluster/metastore/rules/replica_rules.h"
#include "internal/core/model/topics/replica_moves.h"
#include "internal/placement/planner/related_topics.h"
#include "internal/placement/planner/targets.h"
#include "pkg/base/assert.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::placement {
namespace {

using metastore::Member;
using metastore::State;

const Explained& decision_for(const MovePlan& plan, const TopicPartition& partition) {
  const auto at = std::find_if(plan.explained.begin(), plan.explained.end(),
                               [&](const Explained& e) { return e.partition == partition; });
  NARAD_ASSERT(at != plan.explained.end(), to_string(partition));
  return *at;
}

Share share_of(const MovePlan& plan, const std::string& node) {
  const auto at = std::find_if(plan.shares.begin(), plan.shares.end(),
                               [&](const Share& s) { return s.node == node; });
  return at == plan.shares.end() ? Share{node, 0, 0} : *at;
}

std::string standing_for_receiving(const Member& m) {
  if (m.status == metastore::MemberStatus::dead) return "dead";
  if (m.leaving) return "leaving";
  if (m.draining || m.all_disks_drain()) return "draining";
  if (m.faulty()) return "faulty";
  return m.held() ? "held" : "";
}

// Returns the condition of the partition's owner or disk that the decision rests on.
std::string cause_of(const State& state, const MovePlan& plan, const Explained& e,
                     const Assignment& a) {
  if (const Member* member = state.members.find(a.owner_node)) {
    const std::string disk =
        cat("disk ", metastore::describe_disk(*member, a.owner_disk), " of ", a.owner_node);
    if (member->draining) return cat(a.owner_node, " is being decommissioned");
    if (member->is_draining(a.owner_disk)) return cat(disk, " is being drained");
    if (member->held()) return cat(a.owner_node, " is held for a stop");
    if (std::string why = metastore::why_faulty(*member, a.owner_disk); !why.empty()) return why;
    if (e.reason == kDiskFull) return cat(disk, " is above moves.max_disk_percent");
  }
  const Share owner = share_of(plan, a.owner_node);
  return cat(a.owner_node, " has ", owner.owned, " partitions and its share is ", owner.share);
}

std::string replicated_text(const State& state, const Assignment& a) {
  if (a.moving()) {
    return cat("the replicas are moving to ", joined(nodes_in(a.goal)), " (move ", a.move_id,
               state.paused(a) ? "); the move is paused" : ")");
  }
  if (a.pinned)
    return "the partition is pinned: a replica moves only if it is lost, or its node or disk is "
           "drained";
  return "the leader moves a replica that is lost or drained, and evens out replicas and owners: "
         "narad cluster rebalance --dry-run shows its next moves";
}

std::string decision_text(const State& state, const MovePlan& plan, const Explained& e,
                          const Assignment& a) {
  const std::string why = cause_of(state, plan, e, a);
  const std::string to = e.to == a.owner_node ? cat("another disk of ", e.to) : e.to;
  switch (e.verdict) {
    case Verdict::moves:
      return cat(why, ": the next rebalance pass moves the partition to ", to);
    case Verdict::waits:
      return cat(why, ": the partition will move to ", to, " once fewer moves are in progress");
    case Verdict::plan_running:
      return cat(why, ", but no partition moves for balance while a plan is running");
    case Verdict::in_flight:
      return cat("the partition is moving from ", a.owner_node, " to ",
                 a.target_node == a.owner_node ? "another of its disks" : a.target_node, " (move ",
                 a.move_id, state.paused(a) ? "); the move is paused" : ")");
    case Verdict::at_home:
      return cat(why, ": the partition stays");
    case Verdict::pinned:
      return cat("an operator pinned the partition to ", a.owner_node,
                 " or moved it there: it stays until that node or its disk is drained, or until it "
                 "is released with narad cluster unpin");
    case Verdict::held:
      return "an operator aborted its last move, so the planner skips it for five minutes";
    case Verdict::dead_owner:
      return cat("the owner ", a.owner_node, " is dead, so the partition cannot be copied: start ",
                 a.owner_node, " again with its disks");
    case Verdict::disk_missing:
      return cat("the partition is on disk ", a.owner_disk, ", which is missing on ", a.owner_node,
                 ", so it cannot be copied: mount that disk and start ", a.owner_node, " again");
    case Verdict::no_receiver:
      return cat(why,
                 ", but no member can take the partition: all are dead, draining, leaving, faulty "
                 "or held for a stop");
    case Verdict::no_room:
      return cat(why,
                 ", but no eligible member has enough free space for the partition. Free some disk "
                 "space, or add a node");
    case Verdict::replicated:
      return replicated_text(state, a);
    case Verdict::unassigned:
      return "the partition has no owner yet: it is assigned as soon as a live member can take it";
  }
  return {};
}

// Returns the node that the partition is on once the planner's moves have finished.
const std::string& final_node(const State& state, const Explained& e) {
  if (!e.to.empty()) return e.to;
  return next_owner(*state.assignment(e.partition.topic, e.partition.partition));
}

// Returns why the partition ends up on one node with a copy of it, or "" if it does not.
std::string colocation_text(const State& state, const MovePlan& plan, const Explained& e,
                            const Explanation& out) {
  if (e.verdict == Verdict::replicated) return {};
  const std::string& node = final_node(state, e);
  std::set<std::string> taken{node};
  std::string names;
  bool planned = !e.to.empty() && e.to != out.place.owner;
  for (const PartitionCopy& copy : out.copies) {
    const Explained& other = decision_for(plan, {copy.topic, e.partition.partition});
    taken.insert(final_node(state, other));
    if (final_node(state, other) != node) continue;
    names += cat(names.empty() ? "" : ", ", to_string(other.partition));
    planned = planned || (!other.to.empty() && other.to != copy.node);
  }
  if (names.empty()) return {};
  const std::string fact =
      cat("the partition ", planned || node != out.place.owner ? "will share " : "shares ", node,
          " with ", names);
  const auto free = std::find_if(plan.shares.begin(), plan.shares.end(),
                                 [&](const Share& s) { return !taken.contains(s.node); });
  if (free == plan.shares.end()) {
    return cat(fact, ", and no node without a copy can receive partitions. Add a node");
  }
  return cat(
      fact,
      planned ? ", because the other nodes have their share of partitions or too little space"
              : ", and the planner moves no partition only to separate copies",
      ". To separate them, run ",
      shell_command("narad cluster moves start", {e.partition.topic, cat(e.partition.partition)},
                    cat("--to ", shell_quote(free->node))));
}

// Adds the entry of a running plan that has not started to move the partition yet.
void add_queued_entry(const State& state, const Assignment& a, const Explained& e,
                      Explanation& out) {
  if (!metastore::in_running_plan(state, a)) return;
  const auto entries = metastore::queued_plan_entries(state);
  const auto at = entries.find(e.partition);
  if (at == entries.end()) return;
  const metastore::QueuedEntry& entry = at->second;
  if (!a.goal.empty() && a.goal.front().node == entry.to) return;
  if (a.target_node == entry.to && (entry.to_disk.empty() || a.target_disk == entry.to_disk))
    return;
  out.queued_plan = entry.plan;
  out.queued_to = entry.to;
  out.queued_disk = entry.to_disk;
  if (e.verdict != Verdict::at_home && e.verdict != Verdict::pinned && e.verdict != Verdict::held) {
    return;
  }
  out.verdict = "queued";
  out.text = cat("plan ", entry.plan, " will move the partition to ", entry.to,
                 ". narad cluster plan verify shows what the plan is waiting for");
}

}  // namespace

Explanation explain_partition(const State& state, const MovePlan& plan,
                              const TopicPartition& partition) {
  const Assignment& a = *state.assignment(partition.topic, partition.partition);
  const Explained& e = decision_for(plan, partition);
  Explanation out;
  out.partition = partition;
  const PartitionReplica target = ends_of(a).to;
  out.place = {a.owner_node, a.owner_disk, target.node, target.disk, a.move_id};
  out.used = a.used;
  out.verdict = to_string(e.verdict);
  out.text = decision_text(state, plan, e, a);
  out.would_go_to = e.to;
  out.pinned = a.pinned;
  add_queued_entry(state, a, e, out);
  out.copies = copies_of(state, partition);
  out.colocated = colocation_text(state, plan, e, out);
  state.members.for_each([&](const std::shared_ptr<const Member>& m) {
    const Share share = share_of(plan, m->id);
    out.members.push_back({m->id, standing_for_receiving(*m), share.owned, share.share});
  });
  return out;
}

}  // namespace narad::placement
