// Delivery counts, delays and the reasons for a 410, on whole nodes.
#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using Counts = std::vector<std::pair<std::uint64_t, std::uint32_t>>;  // offset and delivery count

struct Redelivery : testing::Test {
  void create(std::int64_t backoff_ms = 0) {
    metastore::TopicSpec spec = topic_spec("t", 1);
    if (backoff_ms != 0) spec.retries.redelivery_backoff_ms = backoff_ms;
    topic = c.on(1, c.broker(1).create_topic(std::move(spec))).value();
    (void)produce_some(c, topic, 0, 4);
  }
  Counts consume(int node) {
    leased = consume_once(c, node, topic).value();
    Counts counts;
    for (const auto& m : leased) counts.emplace_back(m.record.offset.value(), m.delivery_count);
    return counts;
  }
  Result<void> settle(int node, ReceiptHandle handle, Settlement how) {
    return c.on(node, c.broker(node).settle(topic.name, topic.incarnation, handle, how));
  }
  // Acks offset 0, delays 1 for ten minutes, nacks 2, and leaves 3 leased.
  void settle_each_differently(int node) {
    ASSERT_EQ(consume(node), (Counts{{0, 1}, {1, 1}, {2, 1}, {3, 1}}));
    first = leased;
    ASSERT_TRUE(settle(node, first[0].handle, SettleMode::ack));
    ASSERT_TRUE(settle(node, first[1].handle, {SettleMode::nack, 10min}));
    ASSERT_TRUE(settle(node, first[2].handle, SettleMode::nack));
  }
  void expect_all_remembered(int node) {
    EXPECT_TRUE(is_already_acked(settle(node, first[0].handle, SettleMode::ack).error()));
    EXPECT_EQ(consume(node), (Counts{{2, 2}}));
    EXPECT_TRUE(settle(node, first[3].handle, SettleMode::ack));
    for (const auto& m : leased) EXPECT_TRUE(settle(node, m.handle, SettleMode::ack));
    c.sim.run_for(10min);
    EXPECT_EQ(consume(node), (Counts{{1, 2}}));
  }

  Cluster c{1};
  Topic topic;
  std::vector<api::LeasedMessage> first, leased;
};

TEST_F(Redelivery, MoveBetweenNodes_KeepsCountsAndDelaysForAThirdNode) {
  ASSERT_TRUE(start_three(c));
  create();
  const int to = owner_of(c, topic) % 3 + 1, third = to % 3 + 1;
  settle_each_differently(third);
  ASSERT_TRUE(move_to(c, topic, to));
  c.sim.run_for(2s);
  expect_all_remembered(third);
}

TEST_F(Redelivery, MoveBetweenDisks_KeepsCountsAndDelays) {
  Config config = lone_config();
  config.storage.data_dirs = {"/volume"};
  ASSERT_TRUE(make_directories(c.machine(1).disk(), "/volume"));
  ASSERT_TRUE(start_alone(c, config));
  create();
  settle_each_differently(1);
  const auto disk = [&] { return c.broker(1).view()->assignment("t", PartitionId(0))->owner_disk; };
  const std::string before = disk();
  const bool on_volume = !segments_in(c.machine(1), "/volume/").empty();
  metastore::MoveRequest request{{"t", PartitionId(0)}, "", on_volume ? "/data" : "/volume"};
  ASSERT_TRUE(c.on(1, c.admin(1).start_move(std::move(request))));
  ASSERT_TRUE(c.sim.run_until([&] { return disk() != before; }, 2min));
  expect_all_remembered(1);
}

TEST_F(Redelivery, IdlePartition_StaysOpenDuringTheBackoffAndKeepsCountsWhenClosed) {
  Config config = lone_config();
  config.storage.idle_log_eviction_ms = 1000;
  ASSERT_TRUE(start_alone(c, config));
  create(600'000);
  (void)consume(1);
  for (const auto& m : leased) ASSERT_TRUE(settle(1, m.handle, SettleMode::nack));
  c.sim.run_for(9min);
  EXPECT_EQ(c.running(1).node.partitions().open_count(), 1u);
  c.sim.run_for(5min);
  EXPECT_EQ(c.running(1).node.partitions().open_count(), 0u);
  EXPECT_EQ(consume(1), (Counts{{0, 2}, {1, 2}, {2, 2}, {3, 2}}));
}

TEST_F(Redelivery, ForwardedRelease_IsNoDeliveryAndSkipsTheBackoff) {
  ASSERT_TRUE(start_three(c));
  create(600'000);
  const int other = owner_of(c, topic) % 3 + 1;
  (void)consume(other);
  ASSERT_TRUE(settle(other, leased.at(0).handle, SettleMode::nack));
  ASSERT_TRUE(settle(other, leased.at(1).handle, SettleMode::release));
  EXPECT_EQ(consume(other), (Counts{{1, 1}}));
}

TEST_F(Redelivery, OwnerRefusesConnections_TheAckIsKnownNotToBeSent) {
  ASSERT_TRUE(start_three(c));
  create();
  const int owner = owner_of(c, topic), other = owner % 3 + 1;
  (void)consume(owner);
  c.machine(owner).kill(sim::Machine::Kill::process_exit);
  c.sim.run_for(200ms);
  const Error error = settle(other, leased.at(0).handle, SettleMode::ack).error();
  EXPECT_EQ(error.code(), Errc::unreachable);
  EXPECT_TRUE(error.has(api::kNotSent));
}

TEST(ClosedPartition, Retention_FollowsTheWalkSetting) {
  for (const std::int64_t walk_ms : {0, 300'000}) {
    Cluster c(1);
    Config config = lone_config();
    config.storage.idle_log_eviction_ms = 1000;
    config.storage.cold_retention_walk_ms = walk_ms;
    ASSERT_TRUE(start_alone(c, config, with_small_segments()));
    metastore::TopicSpec spec = topic_spec("t", 1);
    spec.retention_ms = 3'600'000;
    const Topic topic = c.on(1, c.broker(1).create_topic(std::move(spec))).value();
    (void)produce_some(c, topic, 0, 200);
    const std::size_t segments = segments_in(c.machine(1), "/p00000/").size();
    c.sim.run_for(70min);
    EXPECT_EQ(segments_in(c.machine(1), "/p00000/").size() < segments, walk_ms != 0);
  }
}

}  // namespace
}  // namespace narad::node
