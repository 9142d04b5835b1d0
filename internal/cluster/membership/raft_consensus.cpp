#include "internal/cluster/membership/raft_consensus.h"

namespace narad::cluster {

// The same threshold as the Raft core uses for its promotions (raft::Options::caught_up_entries).
constexpr std::uint64_t kCaughtUpEntries = 16;

RaftView RaftConsensus::raft() const {
  raftnode::Status status = store_.raft_status();
  RaftView view;
  view.leads = status.is_leader && status.leads_own_term;
  view.term = status.term.value();
  view.leader = std::move(status.leader_node);
  view.stopped = status.fault.has_value();
  view.self = status.replica;
  view.configuration = std::move(status.configuration);
  if (!status.is_leader) return view;
  view.reachable.insert(status.replica);
  view.contacts[view.leader] = {.responds = true, .caught_up = true};
  for (const auto& [replica, follower] : status.followers) {
    const bool near = follower.match.value() + kCaughtUpEntries >= status.commit.value();
    // A new leader takes every replica for active, but knows a match only from a response.
    const bool responds = follower.active && follower.match.value() > 0;
    view.contacts[follower.node] = {responds, near, follower.exited, follower.silence};
    if (!follower.active) continue;
    view.reachable.insert(replica);
    if (follower.role == raft::MemberRole::learner && near) view.caught_up.push_back(replica);
  }
  return view;
}

}  // namespace narad::cluster
