// Three nodes each receive a steady load for many replicated partitions.
#include <gtest/gtest.h>

#include "internal/storage/partitions/partitions.h"
#include "internal/testing/nodetest/traffic_for_test.h"
#include "pkg/base/text.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

class ManyBusyPartitions : public ::testing::Test, public Cluster {
 protected:
  static constexpr std::uint32_t kPartitions = 24;

  ManyBusyPartitions() : Cluster(2) {}

  // A simulated turn of the loop takes no time, so a busy loop is one with a negative idle turn.
  void begin(bool busy_loop) {
    NodeOptions options = Running::options();
    if (busy_loop) options.dispatch.plan.idle_turn = -5ms;
    options.dispatch.plan.round_partitions_min = 1;
    ASSERT_TRUE(start_three(*this, options));
    metastore::TopicSpec spec = topic_spec("t", kPartitions);
    spec.replication_factor = 3;
    topic = on(1, broker(1).create_topic(spec)).value();
    sim.run_for(1s);
    for (int i = 1; i <= 3; ++i) machine(i).disk().faults.sync_latency = 4ms;
  }

  // Each node gets a message every 5 ms. The nodes are at different partitions.
  void load(Nanos time, std::initializer_list<int> nodes = {1, 2, 3}) {
    for (Nanos left = time; left > 0ns; left -= 5ms, sim.run_for(5ms), ++turn) {
      for (const int i : nodes) {
        const PartitionId partition((turn + 8 * static_cast<std::uint32_t>(i)) % kPartitions);
        auto produce = broker(i).produce(message_for(topic, partition, cat(sent++)));
        running(i).tasks.spawn(
            "produce", keep(std::move(produce), std::make_shared<std::optional<Result<void>>>()));
      }
    }
  }

  PartitionStats totals() {
    PartitionStats sum;
    for (int i = 1; i <= 3; ++i) {
      for (const auto& open : running(i).node.partitions().open_now()) {
        const PartitionStats stats = open->log->stats();
        sum.batches += stats.batches;
        sum.groups += stats.groups;
        sum.appended += stats.appended;
      }
    }
    return sum;
  }

  Topic topic;
  std::uint32_t turn = 0;
  std::size_t sent = 0;
};

TEST_F(ManyBusyPartitions, OnBusyLoops_TheBatchesOfAllNodesShareOneWrite) {
  begin(true);
  load(2s);
  const PartitionStats before = totals();
  load(3s);
  const PartitionStats after = totals();
  EXPECT_GE(2 * (after.batches - before.batches), 5 * (after.groups - before.groups));
  EXPECT_GE(after.appended - before.appended, 15 * (after.groups - before.groups));
  sim.run_for(1s);
  EXPECT_EQ(totals().appended, sent);
}

TEST_F(ManyBusyPartitions, OnIdleLoops_NoMessageWaitsForOthers) {
  begin(false);
  load(2s);
  sim.run_for(40ms);
  EXPECT_EQ(totals().appended, sent);
}

TEST_F(ManyBusyPartitions, NodeKilledDuringRounds_EveryAcceptedMessageIsDelivered) {
  begin(true);
  load(2s);
  load(100ms, {1, 2});  // the third has answered all its producers
  machine(3).kill(sim::Machine::Kill::power_cut);
  load(2s, {1, 2});
  sim.run_for(30s);
  EXPECT_EQ(consume_all(*this, 1, topic).size(), sent);
}

}  // namespace
}  // namespace narad::node
