#pragma once
// The cluster operations and the balancer of a node without peers, which is the leader and the only
// member. The balancer moves partitions between the node's disks, for plans, disk drains and full
// disks. Owned by Node; runs on its event loop.
#include <functional>
#include <string>
#include <vector>

#include "internal/cluster/membership/raft_consensus.h"
#include "internal/placement/balancer/balancer.h"
#include "internal/placement/balancer/operations.h"

namespace narad::placement {

// What a node without peers records about itself at each start.
struct LoneMember {
  std::string new_cluster_id;  // empty if the metastore already has a cluster
  std::string id;
  NodeRelease release;
  std::string http_addr;
  std::string cluster_addr;
  std::vector<std::string> disks;  // the ids of the usable disks
  std::vector<std::string> disk_paths;
};
// Does at start-up what formation and the controller do for a node with peers: bootstraps the
// cluster, raises the feature level, registers the member and assigns the partitions without an
// owner. Errors: those of the proposals.
Task<Result<void>> register_alone(Env& env, metastore::Metastore& metastore, LoneMember self);

class SingleNode {
 public:
  struct Parts {
    metastore::Metastore& metastore;  // must stay valid until stop()
    AskSize ask_size;
    // What a heartbeat would report.
    std::function<wire::DrainStatus()> drain;
    std::function<wire::MemberCapacity()> capacity;
    std::function<std::vector<std::string>()> disk_faults;
    Balancer::Shrink shrink = {};
  };
  struct Options {
    Nanos refresh_every;  // stands in for the heartbeat interval
    BalancerOptions balancer;
    OperationsOptions operations;
  };
  SingleNode(Env& env, std::string node, Parts parts, const Options& options);

  void start();
  Task<void> stop();

  // Makes the node record the faults of its disks at once.
  void faults_changed() { faults_changed_.notify_all(); }

  Operations& operations() { return operations_; }
  const BalancerReport& balance() const { return balancer_.report(); }

 private:
  Task<void> run();
  Task<void> follow_faults();
  Task<Result<void>> record_faults();

  Env& env_;
  const std::string node_;
  const Nanos refresh_every_;
  const std::function<wire::MemberCapacity()> capacity_;
  const std::function<std::vector<std::string>()> disk_faults_;
  metastore::Metastore& metastore_;
  Event faults_changed_;
  cluster::RaftConsensus consensus_;
  cluster::Leadership leadership_;
  Balancer balancer_;
  Operations operations_;
  TaskGroup tasks_;
};

}  // namespace narad::placement
