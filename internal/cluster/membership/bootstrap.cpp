#include "internal/cluster/membership/bootstrap.h"

#include <algorithm>
#include <map>
#include <set>

#include "internal/core/model/feature_level.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::cluster {
namespace {

using Kind = PeerReport::Kind;

void sort_unique(std::vector<std::string>& ids) {
  std::sort(ids.begin(), ids.end());
  ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
}

bool contains(const std::vector<std::string>& ids, const std::string& id) {
  return std::find(ids.begin(), ids.end(), id) != ids.end();
}

bool names(const std::vector<raft::Member>& members, const std::string& node, ReplicaId replica) {
  return std::any_of(members.begin(), members.end(),
                     [&](const raft::Member& m) { return m.node == node && m.replica == replica; });
}

// Formats a report as "n2 (connection refused)".
std::string describe(const PeerReport& r) {
  switch (r.kind) {
    case Kind::not_asked:
      return cat(r.id, " (not asked yet)");
    case Kind::unreachable:
    case Kind::refused:
      return cat(r.id, " (", r.why, ")");
    case Kind::answered:
      return r.id;
  }
  NARAD_ASSERT(false, "unknown kind");
}

// Returns why a peer's response contradicts this node's configuration or identity, or "".
std::string contradiction(const OwnDisk& own, const PeerReport& r) {
  if (r.kind != Kind::answered) return {};
  if (r.who.node != r.id) {
    return cat("the address of ", r.id, " belongs to ", r.who.node,
               ": correct cluster.peers on this node");
  }
  if (r.who.replica == own.replica) {
    return cat("this node and ", r.id,
               " have the same replica id, so one data directory is a copy of the other: empty the "
               "copy");
  }
  return {};
}

// Returns a reason if two peers have the same replica id (one disk is a copy of the other), or "".
std::string duplicate_replicas(const std::vector<PeerReport>& reports) {
  std::map<ReplicaId, std::string> seen;
  for (const PeerReport& r : reports) {
    if (r.kind != Kind::answered) continue;
    const auto [first, added] = seen.emplace(r.who.replica, r.id);
    if (!added) {
      return cat(first->second, " and ", r.id,
                 " have the same replica id, so one data directory is a copy of the other: empty "
                 "the copy");
    }
  }
  return {};
}

// Returns a reason if a peer may belong to a cluster whose feature level is not served, and no
// other peer shows that the level is high enough. Otherwise returns "".
std::string unknown_level(const OwnDisk& own, const std::vector<PeerReport>& reports) {
  std::vector<std::string> unknown;
  for (const PeerReport& r : reports) {
    if (r.kind != Kind::answered) continue;
    if (r.who.feature_level < kOldestServedLevel) {
      unknown.push_back(r.id);
    } else if (r.who.cluster_id != 0 &&
               (own.cluster_id == 0 || r.who.cluster_id == own.cluster_id)) {
      return {};
    }
  }
  if (unknown.empty()) return {};
  return cat("waiting for the upgrade of ", joined(unknown),
             ": an empty node joins a cluster only after one of its members has started with "
             "release 0.16.0 or later, and all nodes of a new cluster need such a release");
}

// The clusters that the peers belong to. More than one is a configuration error.
struct Known {
  std::map<std::uint64_t, std::vector<std::string>> members;  // cluster id -> its peers
  const wire::WhoAnswer* bootstrapped_with_us = nullptr;
  std::vector<std::uint64_t> former_clusters;  // the longest list that a peer reported
};

Known known_clusters(const OwnDisk& own, const std::vector<PeerReport>& reports) {
  Known known;
  auto& former = known.former_clusters;
  for (const PeerReport& r : reports) {
    if (r.former_clusters.size() > former.size()) former = r.former_clusters;
  }
  for (const PeerReport& r : reports) {
    if (r.kind != Kind::answered || r.who.cluster_id == 0) continue;
    // A cluster that a quorum recovery has replaced takes no new members.
    if (std::ranges::find(former, r.who.cluster_id) != former.end()) continue;
    known.members[r.who.cluster_id].push_back(r.id);
    if (names(r.who.bootstrap_members, own.node, own.replica)) known.bootstrapped_with_us = &r.who;
  }
  return known;
}

// Decides for a node whose node.json names a cluster but whose Raft store is empty.
Decision decide_with_empty_store(const BootstrapRules& rules, const OwnDisk& own,
                                 const Known& known) {
  // A bootstrap writes node.json before the Raft store, and this one was interrupted in between.
  if (names(own.bootstrap_members, own.node, own.replica))
    return Bootstrap{own.cluster_id, own.bootstrap_members};
  const wire::WhoAnswer* bootstrapped = known.bootstrapped_with_us;
  if (bootstrapped != nullptr && bootstrapped->cluster_id == own.cluster_id) {
    return Bootstrap{bootstrapped->cluster_id, bootstrapped->bootstrap_members};
  }
  if (rules.peers.empty()) {
    // A node that was always alone may bootstrap again under the same cluster id. Its data is
    // protected by the start-up check that refuses data without metadata.
    const bool was_alone = !own.joined && own.bootstrap_members.size() <= 1;
    if (was_alone || rules.forced) {
      return Bootstrap{own.cluster_id, {{own.replica, own.node, raft::MemberRole::voter}}};
    }
    return Wait{cat("this node belongs to cluster ", to_hex16(own.cluster_id),
                    ", but its Raft store is empty and cluster.peers lists no other node to join: "
                    "set cluster.peers, or restore the metastore directory from a backup")};
  }
  return Join{own.cluster_id, {}};
}

std::vector<std::string> missing_answers(const std::vector<PeerReport>& reports) {
  std::vector<std::string> missing;
  for (const PeerReport& r : reports) {
    if (r.kind != Kind::answered) missing.push_back(describe(r));
  }
  return missing;
}

Bootstrap bootstrap_from(const BootstrapRules& rules, const OwnDisk& own,
                         const std::vector<PeerReport>& reports) {
  std::vector<raft::Member> nodes{{own.replica, own.node, raft::MemberRole::voter}};
  for (const PeerReport& r : reports) {
    if (r.kind != Kind::answered || !contains(rules.bootstrap_nodes, r.id)) continue;
    nodes.push_back({r.who.replica, r.id, raft::MemberRole::voter});
  }
  return Bootstrap{0, bootstrap_configuration(std::move(nodes), rules.voters_max)};
}

// Decides when neither this node nor any peer that responded has a cluster.
Decision decide_without_cluster(const BootstrapRules& rules, const OwnDisk& own,
                                const std::vector<PeerReport>& reports) {
  const std::vector<std::string> missing = missing_answers(reports);
  const bool may = contains(rules.bootstrap_nodes, own.node);
  if (rules.forced) {
    // A peer that refuses this node is running, and may be serving a cluster.
    const auto refusing = std::ranges::find(reports, Kind::refused, &PeerReport::kind);
    if (refusing != reports.end()) {
      return Wait{cat("not bootstrapping despite --bootstrap, because ", describe(*refusing),
                      " is running and may already belong to a cluster. Correct the cluster secret "
                      "or cluster.peers")};
    }
    // The operator takes responsibility for the unreachable peers. All peers join afterwards.
    return Bootstrap{0, {{own.replica, own.node, raft::MemberRole::voter}}};
  }
  if (!may) {
    return Wait{cat("waiting for a cluster to join: this node is not in cluster.initial_members",
                    missing.empty() ? "; none of its peers has a cluster yet"
                                    : cat("; no response from ", joined(missing)))};
  }
  if (!missing.empty()) {
    return Wait{cat(
        "waiting to hear from ", joined(missing),
        " before bootstrapping a new cluster, because they may already belong to one. Start them, "
        "or correct cluster.peers or the cluster secret. Only if their disks are permanently lost, "
        "run narad serve --bootstrap on one node, which creates a separate, new cluster")};
  }
  for (const std::string& id : rules.bootstrap_nodes) {
    if (id != own.node && !contains(rules.peers, id)) {
      return Wait{cat("cluster.initial_members names ", id,
                      ", which is not in cluster.peers: add its address there")};
    }
  }
  if (rules.bootstrap_nodes.front() != own.node) {
    return Wait{cat("waiting for ", rules.bootstrap_nodes.front(), " to bootstrap the cluster")};
  }
  return bootstrap_from(rules, own, reports);
}

}  // namespace

BootstrapRules rules_of(const std::string& self, std::vector<std::string> peer_ids,
                        std::vector<std::string> initial_members, bool forced) {
  BootstrapRules rules;
  rules.forced = forced;
  rules.bootstrap_nodes = initial_members.empty() ? peer_ids : std::move(initial_members);
  rules.peers = std::move(peer_ids);
  std::erase(rules.peers, self);
  sort_unique(rules.peers);
  if (rules.bootstrap_nodes.empty()) rules.bootstrap_nodes.push_back(self);
  sort_unique(rules.bootstrap_nodes);
  return rules;
}

bool leader_reported(const OwnDisk& own, const std::vector<PeerReport>& reports) {
  return std::ranges::any_of(reports, [&](const PeerReport& r) {
    return r.kind == Kind::answered && r.who.cluster_id == own.cluster_id && !r.who.leader.empty();
  });
}

std::vector<std::string> emptied_majority(const OwnDisk& own,
                                          const raft::Configuration& configuration,
                                          const std::vector<PeerReport>& reports) {
  std::set<std::string> voters, emptied;
  for (const raft::Member& m : configuration.members()) {
    if (m.role == raft::MemberRole::voter) voters.insert(m.node);
  }
  if (configuration.empty()) emptied.insert(own.node);
  for (const PeerReport& r : reports) {
    if (r.kind != Kind::answered) continue;
    if (r.who.members.empty() && configuration.find(r.who.replica) == nullptr) {
      emptied.insert(r.who.node);
    }
    if (!configuration.empty() || r.who.cluster_id != own.cluster_id) continue;
    for (const wire::MemberAddress& m : r.who.members) voters.insert(m.id);
  }
  std::erase_if(emptied, [&](const std::string& id) { return !voters.contains(id); });
  if (emptied.size() * 2 < voters.size()) return {};
  return {emptied.begin(), emptied.end()};
}

std::vector<raft::Member> bootstrap_configuration(std::vector<raft::Member> nodes,
                                                  std::size_t voters_max) {
  std::sort(nodes.begin(), nodes.end(),
            [](const raft::Member& a, const raft::Member& b) { return a.node < b.node; });
  if (nodes.size() > wire::kBootstrapNodesMax) nodes.resize(wire::kBootstrapNodesMax);
  std::size_t voters = std::min(nodes.size(), voters_max);
  if (voters % 2 == 0 && voters > 0) --voters;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    nodes[i].role = i < voters ? raft::MemberRole::voter : raft::MemberRole::learner;
  }
  return nodes;
}

Decision decide_bootstrap(const BootstrapRules& rules, const OwnDisk& own,
                          const std::vector<PeerReport>& reports) {
  NARAD_ASSERT(reports.size() == rules.peers.size());
  NARAD_ASSERT(own.replica.value() != 0);
  if (!own.raft_empty) return Resume{};
  for (const PeerReport& r : reports) {
    if (auto why = contradiction(own, r); !why.empty()) return Wait{why};
  }
  if (auto why = duplicate_replicas(reports); !why.empty()) return Wait{why};
  if (auto why = unknown_level(own, reports); !why.empty()) return Wait{why};
  const Known known = known_clusters(own, reports);
  if (own.cluster_id != 0) return decide_with_empty_store(rules, own, known);
  if (known.members.size() > 1) {
    std::vector<std::string> parts;
    for (const auto& [id, who] : known.members) {
      parts.push_back(cat(to_hex16(id), " (", joined(who), ")"));
    }
    return Wait{cat("the peers belong to different clusters: ", joined(parts),
                    ". Correct cluster.peers, or empty the nodes that should join")};
  }
  if (known.bootstrapped_with_us != nullptr) {
    return Bootstrap{known.bootstrapped_with_us->cluster_id,
                     known.bootstrapped_with_us->bootstrap_members};
  }
  if (!known.members.empty()) {
    return Join{known.members.begin()->first, known.members.begin()->second, known.former_clusters};
  }
  return decide_without_cluster(rules, own, reports);
}

}  // namespace narad::cluster
