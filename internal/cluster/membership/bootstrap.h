#pragma once
// The bootstrap decision: whether a starting node resumes in its cluster, bootstraps a new one,
// joins an existing one, or waits. Pure; formation.h does the I/O.
//
// Only one node creates a cluster: the one with the lowest id among those allowed to. It draws the
// cluster id and fixes the initial configuration, and the others copy both from it, so one set of
// empty nodes never becomes two clusters. Unless forced, it bootstraps only after every configured
// peer has responded that it has no cluster. A wiped majority that starts first therefore waits for
// the other nodes, which may still have the old cluster's state.
#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "internal/core/wire/member_messages.h"
#include "pkg/raft/configuration.h"

namespace narad::cluster {

using raft::ReplicaId;

// The bootstrap settings from the configuration.
struct BootstrapRules {
  std::vector<std::string> peers;            // node ids of all the others, sorted, unique
  std::vector<std::string> bootstrap_nodes;  // nodes that may bootstrap, perhaps this one; sorted
  bool forced = false;                       // --bootstrap: do not wait for silent peers
  std::size_t voters_max = 5;
};

// Builds the rules from cluster.peers (which includes this node) and cluster.initial_members (empty
// means all peers).
BootstrapRules rules_of(const std::string& self, std::vector<std::string> peer_ids,
                        std::vector<std::string> initial_members, bool forced);

// The membership state on this node's disk.
struct OwnDisk {
  std::string node;
  ReplicaId replica;                            // of its Raft store; drawn when that was created
  bool raft_empty = true;                       // the Raft store holds no configuration
  std::uint64_t cluster_id = 0;                 // from node.json; 0: none
  std::vector<raft::Member> bootstrap_members;  // from node.json: it began or finished a bootstrap
  bool joined = false;                          // from node.json: it joined an existing cluster
  std::uint64_t term = 0;  // of its Raft store; 0: no leader or candidate has reached it
};

// The result of the last probe of one configured peer.
struct PeerReport {
  std::string id;
  enum class Kind : std::uint8_t { not_asked, unreachable, refused, answered };
  Kind kind = Kind::not_asked;
  std::string why;      // for unreachable and refused
  wire::WhoAnswer who;  // for answered
  // For answered: the clusters that the peer's cluster has replaced.
  std::vector<std::uint64_t> former_clusters = {};
};

// The Raft store already has a configuration: continue with it.
struct Resume {};
// Start the Raft log with this configuration. If cluster_id is 0, draw a random one.
struct Bootstrap {
  std::uint64_t cluster_id = 0;
  std::vector<raft::Member> configuration;
};
// Join this cluster through one of the peers in `via`.
struct Join {
  std::uint64_t cluster_id = 0;
  std::vector<std::string> via;                     // empty: all peers
  std::vector<std::uint64_t> former_clusters = {};  // that this cluster has replaced
};
// Probe again later. `reason` says what is missing and what the operator can do.
struct Wait {
  std::string reason;
};
using Decision = std::variant<Resume, Bootstrap, Join, Wait>;

// REQUIRES: one report per peer of the rules.
Decision decide_bootstrap(const BootstrapRules& rules, const OwnDisk& own,
                          const std::vector<PeerReport>& reports);

// Returns true if a peer in this node's cluster reports a leader.
bool leader_reported(const OwnDisk& own, const std::vector<PeerReport>& reports);

// Returns the voters that run without their metadata, if they are so many that the rest cannot form
// a majority. Otherwise returns nothing. A node with an empty `configuration` does not know who
// votes, and counts all the members that its peers report.
std::vector<std::string> emptied_majority(const OwnDisk& own,
                                          const raft::Configuration& configuration,
                                          const std::vector<PeerReport>& reports);

// Returns the initial Raft configuration. The first nodes by id are voters: an odd number, at most
// voters_max. The rest start as non-voters. Nodes beyond wire::kBootstrapNodesMax, the most that a
// peer can be told of, are left out and join afterwards.
std::vector<raft::Member> bootstrap_configuration(std::vector<raft::Member> nodes,
                                                  std::size_t voters_max);

}  // namespace narad::cluster
