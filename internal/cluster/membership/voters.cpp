#include "internal/cluster/membership/voters.h"

#include <algorithm>
#include <map>
#include <tuple>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::cluster {
namespace {

using raft::MemberRole;
using raft::ReplicaId;

bool may_vote(const metastore::State& state, const std::string& node) {
  const metastore::Member* m = state.members.find(node);
  return m != nullptr && m->status == metastore::MemberStatus::alive && !m->draining && !m->leaving;
}

// Returns true if a majority of the voters is reachable after `more` reachable non-voters have been
// promoted.
bool majority_reachable(const VoterInputs& p, std::size_t more) {
  std::size_t voters = more, reachable = more;
  for (const raft::Member& m : p.configuration.members()) {
    if (m.role != MemberRole::voter) continue;
    ++voters;
    if (p.reachable.contains(m.replica)) ++reachable;
  }
  return reachable >= voters / 2 + 1;
}

// Returns false for the last voter, and for a voter without which no majority would be reachable.
bool can_be_spared(const VoterInputs& p, const raft::Member& m) {
  if (m.role != MemberRole::voter) return true;
  auto without =
      raft::apply(p.configuration, {raft::ConfigurationChange::Kind::remove, m.replica, ""});
  if (!without) return false;
  VoterInputs rest = p;
  rest.configuration = std::move(without.value());
  return majority_reachable(rest, 0);
}

// Returns true for a voter that will soon be removed: its member is leaving, or is draining and has
// no partitions left. It is left out when the number of voters is made odd, so that its replacement
// is promoted before it goes.
bool gives_up_its_vote(const metastore::State& state, const std::string& node) {
  const metastore::Member* m = state.members.find(node);
  if (m == nullptr) return state.tombstones.contains(node);
  return m->leaving || (m->draining && !state.partition_naming(node));
}

// A voter that stays, or a non-voter that could be promoted.
struct Eligible {
  ReplicaId replica;
  std::string zone;  // unique if the member has none
  bool votes = false;
  bool reachable = false;
};

// Returns them in the order in which they are given a vote.
std::vector<Eligible> eligible_members(const VoterInputs& p, const metastore::State& state) {
  std::vector<raft::Member> members = p.configuration.members();
  std::erase_if(members, [&](const raft::Member& m) {
    if (m.role == MemberRole::voter) return gives_up_its_vote(state, m.node);
    return std::ranges::count(p.caught_up, m.replica) == 0 || !p.reachable.contains(m.replica) ||
           !may_vote(state, m.node);
  });
  std::ranges::sort(members, {}, [&](const raft::Member& m) {
    return std::tuple(m.role != MemberRole::voter, m.replica != p.self,
                      !p.reachable.contains(m.replica), !may_vote(state, m.node),
                      std::string_view(m.node));
  });
  std::vector<Eligible> eligible;
  for (const raft::Member& m : members) {
    const metastore::Member* row = state.members.find(m.node);
    const bool has_zone = row != nullptr && !row->zone.empty();
    eligible.push_back({m.replica, has_zone ? "zone " + row->zone : "node " + m.node,
                        m.role == MemberRole::voter, p.reachable.contains(m.replica)});
  }
  return eligible;
}

struct VoterSet {
  std::vector<Eligible> members;
  std::size_t per_zone = 1;  // at most

  bool survives_a_zone() const { return 2 * per_zone < members.size(); }
};

// Chooses `count` voters with as few in one zone as possible. REQUIRES: there are that many.
VoterSet spread_votes(const std::vector<Eligible>& eligible, std::size_t count) {
  for (VoterSet set;; ++set.per_zone) {
    set.members.clear();
    std::map<std::string, std::size_t> votes;
    for (const Eligible& m : eligible) {
      if (set.members.size() < count && ++votes[m.zone] <= set.per_zone) set.members.push_back(m);
    }
    if (set.members.size() == count) return set;
  }
}

std::vector<Eligible> wanted_voters(const std::vector<Eligible>& eligible, std::size_t voters_max) {
  const std::size_t most = std::min(eligible.size(), voters_max);
  if (most < 3) return {};
  VoterSet wanted = spread_votes(eligible, most % 2 == 1 ? most : most - 1);
  if (VoterSet three = spread_votes(eligible, 3);
      !wanted.survives_a_zone() && three.survives_a_zone()) {
    wanted = std::move(three);
  }
  return std::move(wanted.members);
}

// Whether something is under way that will change the eligible members, or that relies on the
// present voters.
bool is_in_flux(const VoterInputs& p, const metastore::State& state) {
  return std::ranges::any_of(p.configuration.members(), [&](const raft::Member& m) {
    const metastore::Member* row = state.members.find(m.node);
    if (row != nullptr && row->held()) return true;
    if (m.role == MemberRole::voter) return gives_up_its_vote(state, m.node);
    return p.reachable.contains(m.replica) && may_vote(state, m.node) &&
           std::ranges::count(p.caught_up, m.replica) == 0;
  });
}

}  // namespace

std::optional<raft::ConfigurationChange> next_voter_change(const VoterInputs& p,
                                                           const metastore::State& state) {
  using Kind = raft::ConfigurationChange::Kind;
  const std::vector<Eligible> eligible = eligible_members(p, state);
  const std::vector<Eligible> wanted = wanted_voters(eligible, p.voters_max);
  if (wanted.empty()) return std::nullopt;
  const auto voters =
      static_cast<std::size_t>(std::ranges::count(eligible, true, &Eligible::votes));
  const bool all_work = std::ranges::all_of(wanted, &Eligible::reachable);
  const bool may_reshape = all_work && !is_in_flux(p, state);

  const auto next = std::ranges::find(wanted, false, &Eligible::votes);
  if (next != wanted.end() && voters <= wanted.size()) {
    if (!majority_reachable(p, 1) || (voters == wanted.size() && !may_reshape)) return std::nullopt;
    return raft::ConfigurationChange{Kind::promote, next->replica, ""};
  }
  if (voters <= wanted.size() || !may_reshape) return std::nullopt;
  const auto last = std::find_if(eligible.rbegin(), eligible.rend(), [&](const Eligible& m) {
    return m.votes && std::ranges::count(wanted, m.replica, &Eligible::replica) == 0;
  });
  if (!can_be_spared(p, *p.configuration.find(last->replica))) return std::nullopt;
  return raft::ConfigurationChange{Kind::demote, last->replica, ""};
}

Result<raft::Member> check_forget(const VoterInputs& p, const metastore::State& state,
                                  const std::string& node) {
  const raft::Member* server = p.configuration.find_node(node);
  if (server == nullptr) {
    return Error(Errc::not_found, cat("the Raft configuration has no server ", node));
  }
  if (server->replica == p.self) {
    return Error(Errc::invalid_argument, cat(node, " is the leader and cannot be forgotten"));
  }
  if (state.members.contains(node)) {
    return Error(Errc::conflict,
                 cat(node,
                     " has a member record and may hold messages: remove it with narad "
                     "cluster decommission ",
                     node));
  }
  if (const auto partition = state.partition_naming(node)) {
    return Error(Errc::conflict,
                 cat(node, " is the owner or the move target of ", to_string(*partition)));
  }
  if (!can_be_spared(p, *server)) {
    return Error(Errc::conflict, cat("without ", node,
                                     " the reachable voters would not be a majority: start the "
                                     "voters that are down, and try again"));
  }
  return *server;
}

ReplicaId transferee(const VoterInputs& p, const metastore::State& state) {
  const raft::Member* best = nullptr;
  bool best_drains = false;
  for (const raft::Member& m : p.configuration.members()) {
    if (m.role != MemberRole::voter || m.replica == p.self || !p.reachable.contains(m.replica)) {
      continue;
    }
    const metastore::Member* member = state.members.find(m.node);
    const bool fit =
        member != nullptr && member->status == metastore::MemberStatus::alive && !member->leaving;
    if (!fit) continue;
    const bool better = best == nullptr || (best_drains && !member->draining) ||
                        (best_drains == member->draining && m.node < best->node);
    if (!better) continue;
    best = &m;
    best_drains = member->draining;
  }
  return best == nullptr ? ReplicaId() : best->replica;
}

Departure next_departure(const VoterInputs& p, const metastore::State& state, UnixMillis wall) {
  for (const raft::Member& m : p.configuration.members()) {
    const metastore::Member* member = state.members.find(m.node);
    const bool goes = state.tombstones.contains(m.node) || (member != nullptr && member->leaving);
    if (!goes) continue;
    if (m.replica == p.self) return HandOver{};
    if (!can_be_spared(p, m)) continue;
    return RemoveReplica{m.replica, m.node};
  }
  Departure next;
  state.members.for_each([&](const std::shared_ptr<const metastore::Member>& m) {
    if (!m->leaving || p.configuration.find_node(m->id) != nullptr) return;
    if (std::holds_alternative<std::monostate>(next)) {
      next = metastore::RemoveMember{m->id, m->drain_id, wall};
    }
  });
  return next;
}

}  // namespace narad::cluster
