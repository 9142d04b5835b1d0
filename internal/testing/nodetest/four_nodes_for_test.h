#pragma once
// The fixture for tests that change the replicas of one partition on four whole nodes. Node 1 holds
// no replica at first, and takes the clients' requests.
#include <gtest/gtest.h>

#include "internal/cluster/metastore/replica_commands.h"
#include "internal/testing/nodetest/traffic_for_test.h"
#include "pkg/base/text.h"

namespace narad::node {

using namespace std::chrono_literals;

class FourNodes : public ::testing::Test, public Cluster {
 protected:
  FourNodes() : Cluster(36) {
    machines.push_back(std::make_unique<sim::Machine>(sim, net, 3, "n4"));
  }

  virtual void configure(int /*node*/, Config&) {}
  virtual NodeOptions node_options() { return with_small_segments(); }
  void start(int i) {
    Config config = cluster_config(cat("n", i), 4);
    config.replication.replace_after = 2min;
    config.replication.return_after = 20s;
    config.storage.idle_log_eviction_ms = 60'000;
    configure(i, config);
    machine(i).boot([config, how = node_options()](Env& env) {
      return std::make_shared<Running>(env, config, how);
    });
  }
  void SetUp() override {
    for (int i = 1; i <= 4; ++i) start(i);
    ASSERT_TRUE(sim.run_until([&] { return all_ready() && ready(4); }, 1min));
    sim.run_for(10s);
  }
  // Pins the partition to `nodes`, with the first as its owner, and gives it 30 messages.
  void create(const std::vector<std::string>& nodes) {
    metastore::TopicSpec spec = topic_spec("t", 1);
    spec.replication_factor = static_cast<std::uint32_t>(nodes.size());
    topic = on(1, broker(1).create_topic(spec)).value();
    metastore::ReplicaChange change = metastore::unchanged_replicas(id, row());
    change.replicas.clear();
    for (const std::string& node : nodes)
      change.replicas.push_back({node, broker(1).view()->members.find(node)->disks.front()});
    change.in_sync = change.replicas;
    change.owner = change.replicas.front();
    ASSERT_TRUE(on(1, running(1).node.metastore().propose(metastore::ChangeReplicas{{change}}))
                    .value()
                    .done());
    const metastore::SetPins pin{topic.name, topic.incarnation, {0}, true};
    ASSERT_TRUE(on(1, running(1).node.metastore().propose(pin)).value().done());
    sim.run_for(1s);
    sent = produce_some(*this, topic, 0, 30);
  }
  Assignment row() { return *broker(1).view()->assignment(id.topic, id.partition); }
  std::string replicas() {
    std::string nodes;
    for (const PartitionReplica& r : row().replicas)
      nodes += row().is_in_sync(r) ? r.node : cat("(", r.node, ")");
    return nodes;
  }
  bool await_replicas(std::string_view nodes, Nanos limit) {
    return sim.run_until([&] { return replicas() == nodes; }, limit);
  }
  // Includes quarantined copies.
  bool has_files(int node) { return !segments_in(machine(node), "/topics/t/").empty(); }
  void begin_stop(int node) { running(node).tasks.spawn("stop", running(node).node.stop()); }
  void kill(int node) { machine(node).kill(sim::Machine::Kill::power_cut); }

  const TopicPartition id{"t", PartitionId(0)};
  Topic topic;
  std::set<std::string> sent;
};

}  // namespace narad::node
