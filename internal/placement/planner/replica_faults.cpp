#include "internal/placement/planner/replica_faults.h"

#include <algorithm>

#include "internal/cluster/metastore/rules/move_rules.h"
#include "internal/cluster/metastore/rules/replica_move_rules.h"
#include "internal/core/model/disks/disk_fault.h"
#include "pkg/base/text.h"

namespace narad::placement {
namespace {

using metastore::Member;
using metastore::State;

// These codes are those of a move with one copy (targets.cpp).
std::string why_unfit_destination(const State& state, const Absences& absences,
                                  const PartitionReplica& place, bool urgent) {
  const Member* member = state.members.find(place.node);
  if (member == nullptr) return "target_not_member";
  if (member->draining) return "target_draining";
  if (member->status == metastore::MemberStatus::dead) {
    return urgent || absences.long_dead.contains(place.node) ? "target_dead" : "";
  }
  if (!state.has_disk(place)) return "target_disk_missing";
  if (member->is_draining(place.disk)) return "target_disk_draining";
  const std::string_view fault = member->fault_of(place.disk);
  if (fault == disk_fault::kFull || fault == disk_fault::kNearlyFull) {
    return cat(metastore::kTargetFull, "the disk of ", place.node,
               " is above moves.max_disk_percent");
  }
  return state.can_hold(place) ? "" : "target_disk_faulty";
}

}  // namespace

bool commits_wait(const State& state, const Topic& topic, const Assignment& row) {
  const auto works = [&](const PartitionReplica& replica) { return state.can_hold(replica); };
  return std::ranges::count_if(row.replicas, works) < topic.min_in_sync;
}

bool is_lost(const State& state, const Absences& absences, const PartitionReplica& replica,
             bool commits_wait) {
  if (state.can_hold(replica)) return false;
  const Member* member = state.members.find(replica.node);
  if (member == nullptr || member->draining) return true;
  if (!absences.replaces_lost || member->held()) return false;
  if (absences.overdue.contains(replica.node)) return true;
  if (state.has_disk(replica)) return commits_wait;
  // The failover puts the replica on another disk of its node, if there is one.
  return std::ranges::none_of(member->disks, [&](const std::string& disk) {
    return !member->is_draining(disk) && state.can_hold({member->id, disk});
  });
}

std::string why_abort(const State& state, const Absences& absences, const Topic& topic,
                      const Assignment& row) {
  const bool urgent = commits_wait(state, topic, row);
  bool copies = false;
  for (const PartitionReplica& wanted : row.goal) {
    const PartitionReplica& place = wanted.disk.empty() ? *row.replica_on(wanted.node) : wanted;
    if (wanted.disk.empty() && (!is_adding(row, wanted.node) || row.is_in_sync(place))) continue;
    if (std::string why = why_unfit_destination(state, absences, place, urgent); !why.empty())
      return why;
    copies = true;
  }
  const metastore::MoveRecord* record = state.moves.find(metastore::move_key(row.move_id));
  if (!copies || record == nullptr || record->reason != kReplicaLost) return {};
  const ReplicaList originals = original_replicas(row);
  const bool returned =
      originals.size() >= topic.replication_factor &&
      std::ranges::all_of(originals, [&](const PartitionReplica& r) {
        return metastore::is_sound(state, row, r) && !state.members.find(r.node)->draining;
      });
  return returned ? "replica_returned" : "";
}

}  // namespace narad::placement
