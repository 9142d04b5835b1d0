#include "internal/cluster/metastore/rules/replica_rules.h"

#include <algorithm>
#include <tuple>
#include <vector>

#include "internal/cluster/metastore/rules/earlier_levels.h"
#include "internal/cluster/metastore/rules/fault_rules.h"
#include "internal/cluster/metastore/rules/move_rules.h"
#include "internal/core/model/topics/holders.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::metastore {
namespace {

using Replicas = std::vector<PartitionReplica>;

bool repeats_a_node(const Replicas& replicas) {
  return std::ranges::any_of(replicas, [&](const PartitionReplica& r) {
    return std::ranges::count(replicas, r.node, &PartitionReplica::node) > 1;
  });
}

bool repeats_a_replica(const Replicas& replicas) {
  return std::ranges::any_of(
      replicas, [&](const PartitionReplica& r) { return std::ranges::count(replicas, r) > 1; });
}

bool stays(const Member& member) { return !member.draining && !member.leaving; }

Error replica_conflict(std::string text) { return {Errc::conflict, std::move(text)}; }

Error lacks_disk(const PartitionReplica& replica) {
  return replica_conflict(cat(replica.node, " is not a member that has disk ", replica.disk));
}

// Returns the places for the replicas that `homes` has no room for, the best first.
Replicas last_resorts(const State& state, const std::vector<NewHome>& homes) {
  std::vector<const Member*> members;
  state.members.for_each([&](const std::shared_ptr<const Member>& m) {
    const bool is_home = std::ranges::find(homes, m.get(), &NewHome::member) != homes.end();
    if (stays(*m) && !is_home) members.push_back(m.get());
  });
  if (members.empty()) return {};
  // Equals are taken in id order, beginning with a member that changes with each partition.
  const std::string& first = members[state.placed % members.size()]->id;
  std::ranges::sort(members, {}, [&first](const Member* m) {
    return std::tuple(m->status == MemberStatus::dead, m->faulty(), !m->receives(), m->id < first,
                      std::string_view(m->id));
  });
  Replicas places;
  for (const Member* m : members) {
    std::vector<std::string> disks = m->disks;
    std::erase_if(disks, [m](const std::string& disk) { return !m->receives_on(disk); });
    if (disks.empty()) disks = m->disks;
    places.push_back({m->id, disks[state.placed % disks.size()]});
  }
  return places;
}

Result<void> check_replica_version(const Assignment& old, RaftIndex version) {
  if (!old.replicated()) return replica_conflict("it has only one copy");
  if (old.changed_at == version) return ok();
  return replica_conflict("its assignment has changed since it was read");
}

// Returns why no state allows the change, or an empty string.
std::string_view change_problem(const ReplicaChange& c) {
  if (c.replicas.size() > kListedReplicasMax || c.in_sync.size() > kListedReplicasMax) {
    return "too many replicas are listed";
  }
  if (repeats_a_node(c.replicas)) return "each replica needs a node of its own";
  if (repeats_a_replica(c.in_sync)) return "the in-sync set lists a replica twice";
  if (!lists(c.replicas, c.owner)) return "the owner must be one of the replicas";
  if (!lists(c.in_sync, c.owner)) return "the owner must be in the in-sync set";
  return {};
}

// Returns the place in [from, to) whose turn it is among the receivers in the zone of `place`.
// Otherwise the first node of a zone would get most of the zone's followers.
Replicas::iterator next_in_zone(const State& state, Replicas::iterator from,
                                Replicas::iterator place, Replicas::iterator to) {
  const Member& found = *state.members.find(place->node);
  if (found.zone.empty() || !found.receives()) return place;
  std::vector<Replicas::iterator> equals;
  for (; from != to; ++from) {
    const Member& member = *state.members.find(from->node);
    if (member.zone == found.zone && member.receives()) equals.push_back(from);
  }
  std::ranges::sort(equals, {},
                    [](Replicas::iterator at) -> const std::string& { return at->node; });
  const std::uint64_t turn =
      state.placed % state.members.size() + state.placed / state.members.size();
  return equals[turn % equals.size()];
}

// Keeps the first `count` places that are as far apart as their zones allow. A place on a member
// that cannot receive partitions is never preferred to one that can.
void choose_across_zones(const State& state, Replicas& places, std::size_t count) {
  for (auto next = places.begin() + 1; next < places.begin() + static_cast<std::ptrdiff_t>(count);
       ++next) {
    const auto rank = [&](const PartitionReplica& place) {
      const Member& member = *state.members.find(place.node);
      const auto shares_zone = [&](const PartitionReplica& chosen) {
        const Member* other = state.members.find(chosen.node);
        return other != nullptr && other->zone == member.zone;
      };
      return std::pair(!member.receives(),
                       member.zone.empty() ? 0 : std::count_if(places.begin(), next, shares_zone));
    };
    auto best = next;
    for (auto at = next + 1; at != places.end() && rank(*best).second > 0; ++at) {
      if (rank(*at) < rank(*best)) best = at;
    }
    best = next_in_zone(state, next, best, places.end());
    std::rotate(next, best, best + 1);
  }
  places.resize(count);
}

// Whether the owner takes its place in the in-sync set to the disk that its move names. It proposes
// that only with a complete copy there, and commits nothing more at this version.
bool changes_owner_disk(const Assignment& old, const ReplicaChange& change) {
  return change.owner.node == old.owner_node && lists(old.goal, change.owner);
}

}  // namespace

void make_owner(Assignment& a, const PartitionReplica& owner, RaftIndex index) {
  a.owner_node = owner.node;
  a.owner_disk = owner.disk;
  a.owned_by_move = index;
}

std::string replica_list_problem(const Replicas& replicas) {
  if (replicas.empty() || replicas.size() > kReplicationFactorMax) {
    return cat("a partition has 1 to ", kReplicationFactorMax, " replicas");
  }
  return repeats_a_node(replicas) ? "each replica needs a node of its own" : "";
}

std::string replication_problem(const Topic& topic) {
  if (topic.replication_factor < 1 || topic.replication_factor > kReplicationFactorMax) {
    return cat("replication_factor must be between 1 and ", kReplicationFactorMax);
  }
  if (topic.min_in_sync < 1 || topic.min_in_sync > topic.replication_factor) {
    return cat("min_in_sync must be between 1 and the replication factor, which is ",
               topic.replication_factor);
  }
  return {};
}

Result<void> check_room_for_replicas(const State& state, const Topic& topic) {
  if (!topic.replicated()) return ok();
  std::size_t staying = 0;
  state.members.for_each([&](const auto& m) { staying += stays(*m) ? 1 : 0; });
  if (staying >= topic.replication_factor) return ok();
  return Error(Errc::invalid_argument,
               cat("replication_factor ", topic.replication_factor, " of topic ", topic.name,
                   " needs that many members, and the cluster has ", staying,
                   staying < state.members.size() ? " that are not being decommissioned" : "",
                   ": add nodes, or use a topic with a lower factor"));
}

Result<void> check_min_in_sync_raise(const State& state, const TopicRow& row,
                                     std::uint32_t min_in_sync) {
  for (std::size_t p = 0; p < row.assignments.size(); ++p) {
    const auto in_sync = std::ranges::count_if(
        row.assignments[p].in_sync, [&](const PartitionReplica& r) { return state.has_disk(r); });
    if (in_sync >= min_in_sync) continue;
    return replica_conflict(cat("min_in_sync cannot rise to ", min_in_sync, " yet, because ",
                                row.topic.name, "/", p, " has only ", in_sync,
                                " in sync: try again when its replicas have caught up"));
  }
  return ok();
}

Result<void> set_replication(const State& state, const TopicRow& old, const UpdateTopic& update,
                             Topic& topic) {
  if (!update.replication_factor && !update.min_in_sync) return ok();
  const Topic& was = old.topic;
  topic.replication_factor = update.replication_factor.value_or(was.replication_factor);
  topic.was_replicated = was.replicated() && topic.replication_factor == 1;
  const bool widens = topic.replication_factor > was.replication_factor;
  const std::uint32_t kept =
      std::min(std::max(was.min_in_sync, was.pending_min_in_sync), topic.replication_factor);
  topic.min_in_sync = resolve_min_in_sync(
      update.min_in_sync.value_or(was.replication_factor == 1 ? 0 : kept), topic);
  if (const std::string why = replication_problem(topic); !why.empty())
    return Error(Errc::invalid_argument, why);
  if (topic.replication_factor != was.replication_factor) {
    NARAD_TRY(check_room_for_replicas(state, topic));
  }
  for (std::size_t p = 0; widens && p < old.assignments.size(); ++p) {
    const Assignment& a = old.assignments[p];
    if (a.target_node.empty() || !source_is_lost(state, a)) continue;
    return replica_conflict(cat(topic.name, "/", p, " is moving away from ", a.owner_node,
                                ", which is dead: start that node or let the move finish first"));
  }
  topic.pending_min_in_sync = 0;
  if (topic.min_in_sync <= was.min_in_sync) return ok();
  topic.pending_min_in_sync = std::exchange(topic.min_in_sync, was.min_in_sync);
  if (widens || was.pending_min_in_sync != 0) return ok();
  return check_min_in_sync_raise(state, old, topic.pending_min_in_sync);
}

void raise_pending_min_in_sync(State& state, RaftIndex index, TopicRow& row) {
  Topic& topic = row.topic;
  if (topic.pending_min_in_sync == 0) return;
  if (!check_min_in_sync_raise(state, row, topic.pending_min_in_sync)) return;
  if (topic.min_in_sync == 1 && !earlier_levels::mirroring_has_no_start(state))
    topic.mirrored_since = index;
  topic.min_in_sync = std::exchange(topic.pending_min_in_sync, 0);
  state.versions.topics = index;
}

void place_replicas(const State& state, RaftIndex index, const Topic& topic, Assignment& a) {
  const std::vector<NewHome> homes = new_homes(state);
  Replicas places;
  if (!homes.empty()) {
    // The followers are the members after the owner. Each round of owners begins one member further
    // on, so that a lost owner's partitions fail over to different members.
    const std::uint64_t round = state.placed / homes.size();
    const auto owner = std::ranges::find_if(
        homes, [&](const NewHome& home) { return home.member->id == a.owner_node; });
    const auto first = static_cast<std::size_t>(owner - homes.begin()) + 1;
    const std::size_t others = homes.size() - (owner == homes.end() ? 0 : 1);
    for (std::size_t i = 0; i < others; ++i) {
      const NewHome& home = homes[(first + (round + i) % others) % homes.size()];
      places.push_back({home.member->id, home.disks[(round + i + 1) % home.disks.size()]});
    }
  }
  for (PartitionReplica& place : last_resorts(state, homes)) {
    if (place.node != a.owner_node) places.push_back(std::move(place));
  }
  if (!a.owner_node.empty()) places.insert(places.begin(), a.owner());
  NARAD_ASSERT(places.size() >= topic.replication_factor, topic.name);
  choose_across_zones(state, places, topic.replication_factor);
  a.owner_node = places.front().node;
  a.owner_disk = places.front().disk;
  a.in_sync = places;
  a.replicas = std::move(places);
  a.owner_epoch = index;
}

Result<Assignment> changed_replicas(const State& state, RaftIndex index, const Topic& topic,
                                    const Assignment& old, const ReplicaChange& change) {
  NARAD_TRY(check_replica_version(old, change.version));
  if (awaits_promotion(old)) return replica_conflict(std::string(kAwaitsPromotion));
  if (const std::string_view problem = change_problem(change); !problem.empty()) {
    return Error(Errc::invalid_argument, std::string(problem));
  }
  if (change.in_sync.size() < topic.min_in_sync) {
    return replica_conflict(cat("min_in_sync is ", topic.min_in_sync, ", and only ",
                                change.in_sync.size(), " would be in sync"));
  }
  const bool new_owner = change.owner != old.owner();
  const bool new_epoch = change.new_epoch || new_owner || change.replicas != old.replicas;
  const bool other_disk = changes_owner_disk(old, change);
  if (old.used && !old.is_in_sync(change.owner) && !other_disk) {
    return replica_conflict(cat(change.owner.node, " is not in sync, so it cannot be the owner"));
  }
  if (new_owner && !state.has_disk(change.owner)) return lacks_disk(change.owner);
  for (const PartitionReplica& replica : change.replicas) {
    if (lists(old.replicas, replica)) continue;
    if (!state.has_disk(replica)) return lacks_disk(replica);
    if (state.members.find(replica.node)->leaving) {
      return replica_conflict(cat("member ", replica.node, " is leaving"));
    }
  }
  for (const PartitionReplica& replica : change.in_sync) {
    if (old.is_in_sync(replica) || (other_disk && replica == change.owner)) continue;
    if (!lists(change.replicas, replica)) {
      return replica_conflict(cat(replica.node, " cannot be in sync without being a replica"));
    }
    // A follower's confirmation counts only in the epoch in which it was given.
    if (old.used && new_epoch) {
      return replica_conflict(cat(replica.node, " cannot be admitted while a new epoch begins"));
    }
  }
  Assignment a = old;
  a.replicas = change.replicas;
  for (PartitionReplica& wanted : a.goal) {
    if (a.replica_on(wanted.node) == nullptr)
      return replica_conflict(cat("its move needs the replica on ", wanted.node));
    if (lists(a.replicas, wanted)) wanted.disk.clear();
  }
  std::erase_if(a.adding, [&](const std::string& node) { return a.replica_on(node) == nullptr; });
  a.in_sync = change.in_sync;
  if (new_owner) make_owner(a, change.owner, index);
  if (new_epoch) a.owner_epoch = index;
  a.changed_at = index;
  return a;
}

Result<Assignment> promoted_replica(const State& state, RaftIndex index, const Topic& topic,
                                    const Assignment& old, const PromoteReplica& promotion) {
  NARAD_TRY(check_replica_version(old, promotion.version));
  const PartitionReplica* replica = old.replica_on(promotion.node);
  if (replica == nullptr) return replica_conflict(cat(promotion.node, " has no replica of it"));
  if (!state.has_disk(*replica)) return lacks_disk(*replica);
  Assignment a = old;
  if (awaits_promotion(old)) {
    // The new owner compares its log with all the others, and drops those that are behind.
    a.in_sync = old.replicas;
  } else if (!old.is_in_sync(*replica)) {
    std::ranges::replace(a.in_sync, old.owner(), *replica);
  } else if (*replica != old.owner() && a.in_sync.size() > topic.min_in_sync) {
    std::erase(a.in_sync, old.owner());
  }
  // Offsets may be used again, so even the same owner begins a new period of ownership.
  make_owner(a, *replica, index);
  a.owner_epoch = index;
  a.promoted_epoch = index;
  return a;
}

bool needs_replica_on(const State& state, const Topic& topic, const Assignment& a,
                      std::string_view node, const std::set<std::string>& doubted) {
  const PartitionReplica* own = a.replica_on(node);
  if (own == nullptr || !a.is_in_sync(*own)) return false;
  const auto others = std::ranges::count_if(a.in_sync, [&](const PartitionReplica& r) {
    const Member* m = state.members.find(r.node);
    return r.node != node && m != nullptr && m->status == MemberStatus::alive && !m->held() &&
           m->can_read(r.disk) && !doubted.contains(r.node);
  });
  return others < topic.min_in_sync;
}

std::string why_replicas_survive(const State& state, const Assignment& a) {
  for (const Replicas* replicas : {&a.in_sync, &a.replicas}) {
    for (const PartitionReplica& replica : *replicas) {
      if (!state.has_disk(replica)) continue;
      return cat("it is replicated, and ", replica.node, " may still have a replica on disk ",
                 replica.disk,
                 ". narad cluster promote-replica shows what it holds, and makes it the owner. If "
                 "that node is down, start it first, with an empty disk if its own is lost");
    }
  }
  return {};
}

void check_replica_invariants(const TopicRow& row) {
  const Topic& t = row.topic;
  NARAD_ASSERT(replication_problem(t).empty(), t.name);
  for (const Assignment& a : row.assignments) {
    NARAD_ASSERT(a.replicated() == t.replicated(), t.name);
    NARAD_ASSERT(a.moving() || a.adding.empty(), t.name);
    for (const PartitionReplica& wanted : a.goal)
      NARAD_ASSERT(a.replica_on(wanted.node) != nullptr, t.name);
    NARAD_ASSERT(a.replicated() == (a.owner_epoch != RaftIndex(0)), t.name);
    NARAD_ASSERT(a.promoted_epoch <= a.owner_epoch && a.owner_epoch <= a.changed_at, t.name);
    if (!a.replicated()) {
      NARAD_ASSERT(a.in_sync.empty(), t.name);
      continue;
    }
    ReplicaChange same = unchanged_replicas({}, a);
    if (awaits_promotion(a) && a.used) same.in_sync = a.replicas;
    NARAD_ASSERT(change_problem(same).empty(), t.name);
    NARAD_ASSERT(same.in_sync.size() >= t.min_in_sync, t.name);
    NARAD_ASSERT(a.target_node.empty() && a.owned_by_move <= a.owner_epoch, t.name);
  }
}

}  // namespace narad::metastore
