// Many replicated partitions are opened at once, on three healthy nodes with slow
// disks.
#include <gtest/gtest.h>

#include "internal/testing/nodetest/traffic_for_test.h"
#include "pkg/base/text.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

// Each node needs longer than replication.failover_after to open the partitions that it owns.
void expect_smooth_burst(Nanos sync_latency, std::size_t threads, int topic_count = 1) {
  constexpr std::uint32_t kPartitions = 108;
  Cluster c(41);
  ASSERT_TRUE(start_three(c));
  std::vector<Topic> topics;
  for (int n = 0; n < topic_count; ++n) {
    metastore::TopicSpec spec = topic_spec(cat("t", n), kPartitions);
    spec.replication_factor = 3;
    topics.push_back(c.on(1, c.broker(1).create_topic(spec)).value());
  }
  c.sim.run_for(1s);
  for (int i = 1; i <= 3; ++i) {
    c.machine(i).disk().faults.sync_latency = sync_latency;
    c.machine(i).blocking().threads = threads;
  }

  for (std::uint32_t p = 0; p < kPartitions; ++p) {
    for (const Topic& topic : topics) {
      auto produce = c.broker(1).produce(message_for(topic, PartitionId(p), cat(p)));
      c.running(1).tasks.spawn(
          "produce", keep(std::move(produce), std::make_shared<std::optional<Result<void>>>()));
    }
  }
  c.sim.run_for(20s);

  for (int i = 1; i <= 3; ++i) {
    EXPECT_EQ(c.machine(i).log().count("a disk has a fault and receives no partitions"), 0u);
    const std::string metrics = c.running(i).node.metrics().expose();
    for (const char* name : {"narad_replication_events_total{event=\"follower_dropped\"}",
                             "narad_dispatch_rerouted_total"}) {
      EXPECT_TRUE(metrics.find(cat("\n", name, " 0\n")) != metrics.npos) << name << " on n" << i;
    }
  }
  for (const Topic& topic : topics) EXPECT_EQ(consume_all(c, 1, topic).size(), kPartitions);
}

TEST(OpeningBurst, FirstMessagesForAllPartitions_DropNoFollowerAndAreNotRerouted) {
  expect_smooth_burst(8ms, 4);
}

TEST(OpeningBurst, SlowerDisksAndTheThreadsOfARealNode_DropNoFollowerEither) {
  expect_smooth_burst(20ms, 15);
}

TEST(OpeningBurst, SeveralTopicsAtOnce_DropNoFollowerEither) { expect_smooth_burst(10ms, 15, 6); }

}  // namespace
}  // namespace narad::node
