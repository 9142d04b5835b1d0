#pragma once
// Three simulated machines with the stores of a cluster whose feature level is no longer served.
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/membership/proposal_forwarder.h"
#include "internal/cluster/peer/raft_lane.h"
#include "internal/cluster/peer/server.h"
#include "internal/storage/datadir/data_dir.h"
#include "internal/testing/nodetest/cluster_for_test.h"

namespace narad::node {

// Stands for a member that runs an earlier release. It has only Raft, and reports that it serves.
class EarlierNode final : raftnode::Transport, peer::Self, peer::AddressBook {
 public:
  EarlierNode(Env& env, std::string id, NodeRelease release);
  // Does what a bootstrap of these members does on this node.
  Task<Result<>> bootstrap(std::vector<raft::Member> members);

  std::unique_ptr<datadir::DataDir> data;
  std::unique_ptr<metastore::Metastore> store;  // null until the node has started
  TaskGroup tasks;

 private:
  Task<void> start();
  void send(const std::string& node, raft::Message message) override;
  peer::Sender identity() const override;
  std::optional<raft::ReplicaId> configured_replica(const std::string& node) const override;
  std::optional<Endpoint> address_of(const std::string& node) const override;

  Env& env_;
  const std::string id_;
  const NodeRelease release_;
  peer::Peers peers_;
  peer::RaftLane lane_;
  peer::Server server_;
  cluster::ProposalForwarder forwarder_;
};

class EarlierCluster : public Cluster {
 public:
  // Leaves three running EarlierNodes at that level, with the topic "orders".
  explicit EarlierCluster(std::uint64_t level, std::uint64_t seed = 1);
  // These replace whatever runs on the machine.
  void boot_earlier(int i, const NodeRelease& release);
  void boot_current(int i, const std::vector<std::string>& without = {},
                    const NodeOptions& options = Running::options());
  void stop(int i);

  EarlierNode& earlier(int i) { return machine(i).component<EarlierNode>(); }
  // Applies the command through that EarlierNode.
  void enter(int i, metastore::Command command);
  bool await_ready(const std::vector<int>& nodes);
  // Returns the node's last warning of what it waits for, or an empty string.
  std::string waits_for(int i);
};

}  // namespace narad::node
