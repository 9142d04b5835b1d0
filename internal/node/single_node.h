#pragma once
// The cluster operations and the balancer of a node without peers, which is the leader and the only
// member. The balancer moves partitions between the node's disks, for plans, disk drains and full
// disks. Owned by Node; runs on its event loop.
#include <functional>
#include <string>

#include "internal/broker/local_broker.h"
#include "internal/cluster/operations.h"
#include "internal/cluster/raft_consensus.h"
#include "internal/config/config.h"

namespace narad::node {

// Return the options that follow from the settings, with or without peers.
cluster::BalancerOptions balancer_options(const Config& config);
cluster::OperationsOptions operations_options(const Config& config);

class SingleNode {
 public:
  // What a heartbeat would report.
  struct Status {
    std::function<wire::DrainStatus()> drain;
    std::function<wire::MemberCapacity()> capacity;
  };
  // `metastore` and `local` must stay valid until stop().
  SingleNode(Env& env, const Config& config, std::string node, metastore::Metastore& metastore,
             broker::LocalBroker& local, Status status);

  void start();
  Task<void> stop();

  cluster::Operations& operations() { return operations_; }
  const cluster::BalancerReport& balance() const { return balancer_.report(); }

 private:
  Task<void> run();

  Env& env_;
  const std::string node_;
  const Nanos refresh_every_;
  const std::function<wire::MemberCapacity()> capacity_;
  cluster::RaftConsensus consensus_;
  cluster::Leadership leadership_;
  cluster::Balancer balancer_;
  cluster::Operations operations_;
  TaskGroup tasks_;
};

}  // namespace narad::node
