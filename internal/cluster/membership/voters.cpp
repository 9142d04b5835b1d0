#include "internal/cluster/membership/voters.h"

#include <algorithm>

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

}  // namespace

std::optional<raft::ConfigurationChange> next_promotion(const VoterInputs& p,
                                                        const metastore::State& state) {
  std::vector<ReplicaId> ready;
  for (ReplicaId id : p.caught_up) {
    const raft::Member* m = p.configuration.find(id);
    if (m == nullptr || m->role != MemberRole::learner || !p.reachable.contains(id)) continue;
    if (may_vote(state, m->node)) ready.push_back(id);
  }
  if (ready.empty()) return std::nullopt;
  std::vector<raft::Member> staying;
  for (const raft::Member& m : p.configuration.members()) {
    const bool votes = m.role == MemberRole::voter;
    if (!votes || !gives_up_its_vote(state, m.node)) staying.push_back(m);
  }
  const auto counted = raft::Configuration::make(std::move(staying));
  NARAD_ASSERT(counted.has_value());  // a subset of a valid configuration
  const ReplicaId next = raft::next_promotion(counted.value(), ready, p.voters_max);
  if (next == ReplicaId() || !majority_reachable(p, 1)) return std::nullopt;
  return raft::ConfigurationChange{raft::ConfigurationChange::Kind::promote, next, ""};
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
