// Tests requests to one of three nodes for partitions on the others, which lag or stop responding.
#include <gtest/gtest.h>

#include <set>

#include "internal/testing/nodetest/cluster_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

class ThreeBrokers : public testing::Test {
 protected:
  void SetUp() override {
    NodeOptions how = Running::options();
    how.log.segment_bytes = 4096;
    for (int i = 1; i <= 3; ++i) {
      c.machine(i).boot([i, how](Env& env) {
        return std::make_shared<Running>(env, cluster_config(cat("n", i), 3), how);
      });
    }
    ASSERT_TRUE(c.sim.run_until([&] { return c.all_ready(); }, 2min));
    leader = c.admin(1).cluster_info().leader.back() - '0';
    follower = leader % 3 + 1;
    third = follower % 3 + 1;
  }

  Topic create(const std::string& name, std::uint32_t partitions, std::int64_t retention_ms = 0) {
    metastore::TopicSpec spec = topic_spec(name, partitions);
    spec.retention_ms = retention_ms;
    return c.on(leader, c.broker(leader).create_topic(std::move(spec))).value();
  }
  PartitionId partition_of(int node, const Topic& topic) {
    PartitionId p(0);
    while (c.broker(leader).view()->assignment(topic.name, p)->owner_node != cat("n", node)) {
      p = PartitionId(p.value() + 1);
    }
    return p;
  }
  void produce(const Topic& topic, PartitionId partition, std::size_t count) {
    const auto message = message_for(topic, partition, std::string(1000, 'x'));
    ASSERT_TRUE(c.on(leader, c.broker(leader).produce_batch({count, message})));
    c.sim.run_for(2s);
  }
  // From which partition a message came.
  std::optional<PartitionId> consume(int node, const Topic& topic, Nanos wait = 0s) {
    const auto got =
        c.on(node, c.broker(node).consume({topic.name, topic.incarnation, {}, 1, wait}));
    if (got.value().empty()) return std::nullopt;
    return got.value().front().handle.partition;
  }
  Offset oldest(int node, const Topic& topic) {
    auto stats = c.on(node, c.broker(node).partition_stats(topic.name, partition_of(node, topic)));
    return stats.value().front().oldest_offset;
  }

  Cluster c{1};
  int leader = 0, follower = 0, third = 0;
};

TEST_F(ThreeBrokers, OwnerThatIsCutOff_HoldsUpOneConsumeAndIsAskedAgainWhenItIsBack) {
  const Topic topic = create("orders", 3);
  produce(topic, partition_of(leader, topic), 20);
  produce(topic, partition_of(third, topic), 1);
  for (const int other : {leader, follower}) c.net.block(other - 1, third - 1);
  int slow = 0;
  for (int n = 0; n < 30; ++n) {
    const Nanos began = c.sim.now();
    EXPECT_EQ(consume(follower, topic, 500ms).has_value(), n < 20) << n;
    if (c.sim.now() - began > 1s) ++slow;
    c.sim.run_for(1s);
  }
  EXPECT_EQ(slow, 1);
  c.net.heal();
  EXPECT_EQ(consume(follower, topic, 10s), partition_of(third, topic));
}

TEST_F(ThreeBrokers, TwoTopicsReadInTurn_StarveNoPartitionAndNoOwner) {
  const Topic topics[] = {create("a", 6), create("b", 6)};
  for (const Topic& topic : topics) {
    for (const int owner : {follower, third}) {
      const PartitionId first = partition_of(owner, topic);
      produce(topic, first, 20);
      produce(topic, PartitionId(first.value() + 3), 20);
    }
  }
  std::set<std::optional<PartitionId>> read;
  for (int n = 0; n < 12; ++n) {
    read.insert(consume(leader, topics[0]));
    consume(leader, topics[1]);
  }
  EXPECT_EQ(read.size(), 4u);
}

TEST_F(ThreeBrokers, OwnerThatHasNotHeardOfANewTopic_DoesNotMakeItUnknown) {
  c.machine(third).disk().faults.sync_latency = 200ms;
  const Topic described = create("described", 3);
  ASSERT_FALSE(c.broker(third).view()->topics.contains(described.name));
  EXPECT_TRUE(c.on(leader, c.broker(leader).partition_stats(described.name, std::nullopt)));
  const Topic read = create("read", 3);
  ASSERT_FALSE(c.broker(third).view()->topics.contains(read.name));
  EXPECT_TRUE(c.on(
      leader, c.broker(leader).consume({read.name, read.incarnation, partition_of(third, read)})));
}

TEST_F(ThreeBrokers, OwnerThatIsCutOff_ExpiresNothingUnlessItsDiskRunsFull) {
  const Topic topic = create("orders", 3, 120'000);
  for (const int owner : {leader, third, leader, third}) {  // the second batch seals the first
    produce(topic, partition_of(owner, topic), 5);
  }
  c.sim.run_for(70s);  // its clock counts as right by then
  c.net.partition({third - 1});
  c.sim.run_for(10min);
  EXPECT_GT(oldest(leader, topic), Offset(0));
  EXPECT_EQ(oldest(third, topic), Offset(0));
  auto& disk = c.machine(third).disk();
  disk.faults.capacity_bytes = disk.used_bytes() * 21 / 20;
  c.sim.run_for(5min);
  EXPECT_GT(oldest(third, topic), Offset(0));
}

TEST_F(ThreeBrokers, OwnerIsDown_StatisticsArePartialOrNameIt) {
  const Topic topic = create("orders", 3);
  const PartitionId lost = partition_of(third, topic), kept = partition_of(follower, topic);
  produce(topic, lost, 1);
  produce(topic, kept, 2);
  const std::string node = cat("n", third);
  const auto expect_reported = [&](std::string_view liveness, std::string_view words) {
    const auto before = c.sim.now();
    const auto partial = c.on(leader, c.broker(leader).partial_partition_stats(topic.name, {}));
    EXPECT_LT(c.sim.now() - before, 2100ms);
    ASSERT_EQ(partial.value().size(), 3u);
    EXPECT_EQ(partial.value()[kept.value()].high_watermark, Offset(2));
    EXPECT_EQ(partial.value()[kept.value()].owner_liveness, "");
    EXPECT_EQ(partial.value()[lost.value()].owner_liveness, liveness);
    EXPECT_EQ(partial.value()[lost.value()].owner_node, node);
    const auto whole = c.on(leader, c.broker(leader).partition_stats(topic.name, {}));
    EXPECT_EQ(whole.error().code(), Errc::owner_down);
    EXPECT_TRUE(whole.error().text().ends_with(cat("node ", node, words))) << whole.error().text();
    EXPECT_TRUE(c.on(leader, c.broker(leader).partition_stats(topic.name, kept)));
    const auto replayed =
        c.on(leader, c.broker(leader).replay({topic.name, topic.incarnation, lost, Offset(0)}));
    EXPECT_TRUE(replayed.error().text().starts_with(cat("node ", node))) << replayed.error().text();
  };
  c.machine(third).kill(sim::Machine::Kill::power_cut);
  expect_reported("unreachable", " is not responding");
  ASSERT_TRUE(c.sim.run_until(
      [&] {
        return c.broker(leader).view()->members.find(node)->status == metastore::MemberStatus::dead;
      },
      2min));
  expect_reported("dead", " is down");
}

TEST_F(ThreeBrokers, MessagesForADeadOwner_AreInTheBacklogThatTheNodeReports) {
  const Topic topic = create("orders", 3);
  const PartitionId lost = partition_of(third, topic);
  produce(topic, lost, 1);
  c.machine(third).kill(sim::Machine::Kill::power_cut);
  const auto message = message_for(topic, lost, "x");
  ASSERT_TRUE(c.on(leader, c.broker(leader).produce_batch({4, message})));
  const std::string asked = cat("n", leader);
  const auto reports = c.on(follower, c.admin(follower).move_reports({asked}, 1s));
  EXPECT_EQ(reports.at(asked).value().ingress, (wire::IngressStatus{false, 0, 4}));
}

// n4 is added to the Raft configuration, as the first step of a join does, and never registers.
TEST_F(ThreeBrokers, ServerThatNeverRegistered_IsForgottenThroughAFollower) {
  auto& store = dynamic_cast<metastore::Metastore&>(c.running(leader).node.metastore());
  ASSERT_TRUE(c.on(leader, store.propose_change({raft::ConfigurationChange::Kind::add_learner,
                                                 raft::ReplicaId(44), "n4"})));
  ASSERT_EQ(c.admin(leader).cluster_info().roles.size(), 4u);
  const auto forget = [&](const std::string& id) {
    return c.on(follower, c.admin(follower).forget_server(id));
  };
  EXPECT_EQ(forget(cat("n", leader)).error().code(), Errc::invalid_argument);
  EXPECT_EQ(forget(cat("n", third)).error().code(), Errc::conflict);
  EXPECT_EQ(forget("n4").value(), (ForgottenServer{"n4", false}));
  EXPECT_EQ(forget("n4").error().code(), Errc::not_found);
  EXPECT_EQ(c.admin(leader).cluster_info().roles.size(), 3u);
  EXPECT_EQ(create("orders", 3).partitions, 3u);
}

}  // namespace
}  // namespace narad::node
