#include "internal/cluster/metastore/rules/replica_move_rules.h"

#include <algorithm>

#include "internal/cluster/metastore/rules/move_rules.h"
#include "internal/cluster/metastore/rules/replica_rules.h"
#include "internal/core/model/topics/holders.h"
#include "pkg/base/text.h"

namespace narad::metastore {
namespace {

// Checks one entry of a new goal. It may name a dead node only for a replica that stays as it is.
Result<void> check_place(const State& state, const Assignment& row,
                         const PartitionReplica& wanted) {
  const PartitionReplica* present = row.replica_on(wanted.node);
  if (present != nullptr && (wanted.disk.empty() || wanted == *present)) return ok();
  const Member* member = state.members.find(wanted.node);
  if (member == nullptr) return Error(Errc::conflict, cat(wanted.node, " is not a member"));
  if (wanted.disk.empty()) {
    return Error(Errc::invalid_argument, cat("the new replica on ", wanted.node, " needs a disk"));
  }
  if (!state.has_disk(wanted)) {
    return Error(Errc::conflict, cat("member ", wanted.node, " has no disk ", wanted.disk));
  }
  const std::optional<MoveRefusal> refusal = check_receiver(*member, wanted.disk);
  return refusal ? Result<void>(Error(Errc::conflict, refusal->detail)) : ok();
}

// Without records, every replica is in sync at once.
void place_unused(RaftIndex index, Assignment& row) {
  row.in_sync = row.replicas = planned_replicas(row);
  for (PartitionReplica& wanted : row.goal) wanted.disk.clear();
  if (row.owner() != row.replicas.front()) make_owner(row, row.replicas.front(), index);
  row.owner_epoch = index;
}

}  // namespace

Result<Assignment> with_goal(const State& state, RaftIndex index, const Topic& topic,
                             Assignment row, const ReplicaList& wanted) {
  if (const std::string why = replica_list_problem(wanted); !why.empty()) {
    return Error(Errc::invalid_argument, why);
  }
  if (awaits_promotion(row)) return Error(Errc::conflict, std::string(kAwaitsPromotion));
  if (wanted.size() < topic.min_in_sync) {
    return Error(Errc::conflict,
                 cat("min_in_sync is ", topic.min_in_sync, ", so it needs that many replicas"));
  }
  for (const PartitionReplica& place : wanted) {
    NARAD_TRY(check_place(state, row, place));
  }
  row.goal = wanted;
  remove_added_replicas(state, index, topic, row);
  for (PartitionReplica& place : row.goal) {
    const auto present = std::ranges::find(row.replicas, place.node, &PartitionReplica::node);
    if (present == row.replicas.end()) {
      row.replicas.push_back(place);
      row.adding.push_back(place.node);
      row.owner_epoch = index;
    } else if (!place.disk.empty() && place != *present) {
      if (!is_adding(row, place.node) || row.is_in_sync(*present)) continue;
      *present = place;  // an unfinished copy starts again there
      row.owner_epoch = index;
    }
    place.disk.clear();
  }
  if (!row.used) place_unused(index, row);
  if (row.replicas.size() <= kListedReplicasMax) return row;
  return Error(Errc::conflict, "it has too many replicas from earlier moves; let its move finish");
}

void remove_added_replicas(const State& state, RaftIndex index, const Topic& topic,
                           Assignment& row) {
  if (awaits_promotion(row)) return;  // any replica may be the one that is furthest ahead
  const auto works = [&](const PartitionReplica& r) { return state.can_hold(r); };
  const std::size_t originals = row.replicas.size() - row.adding.size();
  std::erase_if(row.adding, [&](const std::string& node) {
    if (node == row.owner_node || entry_on(row.goal, node) != nullptr) return false;
    const PartitionReplica added = *row.replica_on(node);
    if (row.is_in_sync(added)) {
      if (row.in_sync.size() <= topic.min_in_sync) return false;
      const auto working = std::ranges::count_if(row.in_sync, works);
      if (works(added) && std::cmp_less_equal(working, originals)) return false;
    }
    std::erase(row.in_sync, added);
    std::erase(row.replicas, added);
    row.owner_epoch = index;
    return true;
  });
}

bool is_sound(const State& state, const Assignment& row, const PartitionReplica& replica) {
  return row.is_in_sync(replica) && state.can_hold(replica) &&
         !state.members.find(replica.node)->held();
}

// A replica that stays may be down. The move then ends only if each sound replica that it removes
// has been replaced.
std::string why_move_continues(const State& state, const Assignment& row,
                               std::uint32_t min_in_sync) {
  std::size_t sound = 0, added = 0;
  std::string lagging;
  for (const PartitionReplica& wanted : row.goal) {
    const PartitionReplica& replica = *row.replica_on(wanted.node);
    const bool is_new = is_adding(row, wanted.node);
    if (!wanted.disk.empty()) return cat("copying to another disk of ", wanted.node);
    if (is_sound(state, row, replica)) {
      ++sound;
      added += is_new ? 1 : 0;
    } else if (is_new && !row.is_in_sync(replica)) {
      return cat("copying to ", wanted.node);
    } else if (is_new || (&wanted == &row.goal.front() && state.can_hold(replica))) {
      return cat("waiting for the replica on ", wanted.node);
    } else {
      lagging = wanted.node;
    }
  }
  const auto removed = std::ranges::count_if(row.replicas, [&](const PartitionReplica& r) {
    return entry_on(row.goal, r.node) == nullptr && row.is_in_sync(r) && state.can_hold(r);
  });
  if (!lagging.empty() && (sound < min_in_sync || std::cmp_greater(removed, added))) {
    return cat("waiting for the replica on ", lagging);
  }
  return sound < min_in_sync ? cat("min_in_sync is ", min_in_sync, ", which needs more replicas")
                             : "";
}

PartitionReplica final_owner(const State& state, const Assignment& row) {
  const ReplicaList replicas = planned_replicas(row);
  const auto sound = [&](const PartitionReplica& r) { return is_sound(state, row, r); };
  if (!sound(replicas.front()) && lists(replicas, row.owner())) return row.owner();
  return *std::ranges::find_if(replicas, sound);
}

bool has_reached_goal(const State& state, const Assignment& row) {
  if (!satisfies(row.replicas, row.goal)) return false;
  if (row.owner() != row.replicas.front() && state.can_hold(row.replicas.front())) return false;
  return std::ranges::all_of(row.replicas, [&](const PartitionReplica& r) {
    return !is_adding(row, r.node) || row.is_in_sync(r);
  });
}

}  // namespace narad::metastore
