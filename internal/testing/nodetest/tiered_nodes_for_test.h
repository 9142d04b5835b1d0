#pragma once
// The fixture for tests of the tools that examine a tiered partition: four whole nodes and a
// simulated S3.
#include "internal/testing/nodetest/four_nodes_for_test.h"
#include "pkg/objstore/sim/server.h"

namespace narad::node {

class TieredNodes : public FourNodes {
 protected:
  TieredNodes() { objstore::sim::serve_on(s3, bucket); }
  ~TieredNodes() override { s3.kill(sim::Machine::Kill::process_exit); }

  void configure(int, Config& config) override {
    const objstore::Settings settings = bucket.settings("s3");
    config.tiering.store = settings.store;
    config.timing.tiering_pulse = 1s;
    config.tiering.endpoint = settings.endpoint;
    config.tiering.access_key_id = settings.access_key_id;
    config.tiering.secret_access_key = settings.secret_access_key;
  }

  // Creates the partition on `nodes`, with 120 messages in several segments.
  void fill(const std::vector<std::string>& nodes) {
    create(nodes);
    for (int i = 0; i < 90; ++i) {
      const std::string payload = cat("m", i, std::string(200, 'x'));
      ASSERT_TRUE(on(1, broker(1).produce(message_for(topic, id.partition, payload))));
      sent.insert(payload);
    }
    sim.run_for(5s);
  }
  // Leaves only the active segment on the nodes.
  void upload() {
    metastore::TopicPatch patch;
    patch.local_retention_ms = 1000;
    ASSERT_TRUE(on(1, broker(1).alter_topic("t", patch)));
    sim.run_for(20s);
    ASSERT_GT(row().remote.segments, 2u);
    for (const PartitionReplica& replica : row().replicas) {
      ASSERT_EQ(segments_in(machine(replica.node[1] - '0'), "/t/p00000/").size(), 1u);
    }
  }

  objstore::sim::Bucket bucket;
  sim::Machine s3{sim, net, 9, "s3"};
};

}  // namespace narad::node
