#pragma once
// The policy for voter changes: whom the leader promotes or demotes, which replica it removes, and
// which voter it transfers leadership to. The Raft configuration changes one step at a time. Pure;
// controller.h applies the decisions. The minimum number of voters for a decommission is checked in
// decommission.h. See docs/internals/membership.md.
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "internal/cluster/metastore/command.h"
#include "internal/cluster/metastore/state.h"
#include "pkg/raft/configuration.h"

namespace narad::cluster {

struct VoterInputs {
  raft::Configuration configuration;
  raft::ReplicaId self;                    // the leader
  std::set<raft::ReplicaId> reachable;     // responded within an election timeout, plus the leader
  std::vector<raft::ReplicaId> caught_up;  // non-voters that have nearly all committed entries
  std::size_t voters_max = 5;
};

// Returns the promotion or demotion to propose, if any. The goal is an odd number of voters, at
// most voters_max, that is spread over the zones. It has three instead of five if only three can
// survive the loss of any zone.
//
// A non-voter (a Raft learner) is promoted only if it has caught up, is reachable, and is a live
// member that is neither draining nor leaving. A majority of the voters is reachable after every
// change, and a voter that works never loses its vote while one that stays is down. Voters that are
// leaving, or are draining and have no partitions left, do not count. Their replacement is
// therefore promoted before they are removed.
std::optional<raft::ConfigurationChange> next_voter_change(const VoterInputs& inputs,
                                                           const metastore::State& state);

// next_departure() returns the next step in removing the members that are leaving. A member's
// replica is removed from the Raft configuration first, then its row from the metastore. Replicas
// of nodes that already have a tombstone are removed too.
struct RemoveReplica {
  raft::ReplicaId replica;
  std::string node;
};
// The leader itself is leaving and must transfer leadership first.
struct HandOver {};
using Departure = std::variant<std::monostate, RemoveReplica, HandOver, metastore::RemoveMember>;
Departure next_departure(const VoterInputs& inputs, const metastore::State& state, UnixMillis wall);

// Returns the Raft server with that node id, if an operator may remove it. This is for a server
// that never registered as a member, and so cannot be decommissioned. Errors: invalid_argument (it
// is the leader), not_found, conflict (it is a member, a partition names it, or no majority of the
// remaining voters would be reachable).
Result<raft::Member> check_forget(const VoterInputs& inputs, const metastore::State& state,
                                  const std::string& node);

// Returns the best voter for a leadership transfer, or 0 if there is none. It must be reachable,
// alive and not leaving, and preferably is not draining. Ties go to the lowest node id.
raft::ReplicaId transferee(const VoterInputs& inputs, const metastore::State& state);

}  // namespace narad::cluster
