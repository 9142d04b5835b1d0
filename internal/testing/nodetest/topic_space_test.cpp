// Tests the limits of a topic, and the figures about its space, on whole nodes.
#include "internal/messages/interface/backlogs.h"
#include "internal/testing/nodetest/queue_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

class TopicSpace : public QueueTest {
 protected:
  void begin_measured(int nodes) {
    options = with_small_segments();
    options.serve_http = true;
    configure = [](Config& config) { config.security.enabled = false; };
    begin(nodes);
  }
  messages::Backlogs& backlogs() { return c.running(1).node.backlogs(); }
  bool is_full(const Topic& topic) {
    c.sim.run_for(1500ms);
    return !c.on(1, backlogs().admit(row_of(topic), 500ms));
  }
  messages::TopicBacklog figures() {
    return c.on(1, backlogs().summarize({row_of(parent)})).topics.at(0);
  }
  void ack_all(const Topic& topic) {
    for (const api::LeasedMessage& message : take(topic))
      ASSERT_TRUE(settle(topic, message, SettleMode::ack));
  }
};

TEST_F(TopicSpace, LeasedAndDelayedMessages_CountAlsoWhileTheirOwnerIsDown) {
  begin_measured(3);
  set(parent, &metastore::TopicPatch::max_backlog_messages, 3);
  accept(parent, 2);
  ASSERT_EQ(take(parent).size(), 2u);
  EXPECT_FALSE(is_full(parent));
  accept(parent, 1, delayed_by(1h));
  EXPECT_TRUE(is_full(parent));
  c.machine(2).kill(sim::Machine::Kill::power_cut);
  for (int i = 0; i < 5; ++i) EXPECT_TRUE(is_full(parent));
}

TEST_F(TopicSpace, AckedMessages_CountAgainstTheSizeOnlyIfTheyAreKept) {
  begin_measured(1);
  set(parent, &metastore::TopicPatch::max_size_bytes, 10'000);
  padding = 1000;
  for (int i = 0; i < 12; ++i) produce(1);
  EXPECT_TRUE(is_full(parent));
  EXPECT_EQ(figures().finished_bytes, 0u);
  ack_all(parent);
  EXPECT_TRUE(is_full(parent));
  c.sim.run_for(3s);
  EXPECT_EQ(figures().finished_bytes, figures().size_bytes);
  EXPECT_EQ(c.running(1).node.metrics().gauge("narad_topic_finished_bytes", {"orders"}).value(),
            figures().size_bytes);
  set(parent, &metastore::TopicPatch::keep_acked, 3'600'000);
  EXPECT_FALSE(is_full(parent));
}

TEST_F(TopicSpace, CopyingToAFullChild_WaitsAndGoesOnByItself) {
  begin_measured(3);
  const Topic limited = create_child("limited"), other = create_child("other");
  set(limited, &metastore::TopicPatch::max_backlog_messages, 5);
  produce(5);
  c.sim.run_for(1s);
  produce(3);
  c.sim.run_for(30s);
  EXPECT_EQ(received(limited), numbers(0, 5));
  EXPECT_EQ(received(other), numbers(0, 8));
  ack_all(limited);
  c.sim.run_for(2s);
  EXPECT_EQ(received(limited), numbers(0, 8));
}

TEST_F(TopicSpace, DeadLettersAndRedrives_ReachAFullTopic) {
  begin_measured(1);
  const Topic dead = c.on(1, c.broker(1).create_topic(topic_spec("dead", 1))).value();
  set(parent, &metastore::TopicPatch::retries, metastore::RetryPatch{{}, 5, "dead"});
  for (const Topic& topic : {parent, dead}) {
    set(topic, &metastore::TopicPatch::max_backlog_messages, 1);
    accept(topic, 2);
    ASSERT_TRUE(is_full(topic));
  }
  ASSERT_TRUE(settle(parent, take(parent, 1).at(0), SettleMode::reject));
  c.sim.run_for(3s);
  ASSERT_EQ(progress(dead).backlog, 3u);
  ASSERT_TRUE(c.on(1, queues().start_redrive(row_of(dead), {.to = "orders"})));
  c.sim.run_for(5s);
  EXPECT_EQ(progress(parent).backlog, 4u);
}

TEST_F(TopicSpace, SteadyTraffic_GrowsTheDiskOfEveryReplica) {
  begin_measured(3);
  replicate();
  padding = 1000;
  for (int i = 0; i < 40; ++i) {
    send(1);
    c.sim.run_for(5s);
  }
  const messages::TopicBacklog seen = figures();
  ASSERT_EQ(seen.on_disks.size(), 3u);
  for (const DiskShare& share : seen.on_disks) {
    EXPECT_EQ(share.disk, *row(parent).disk_on(share.node));
    EXPECT_NEAR(static_cast<double>(share.growth[0]), 9.0 * static_cast<double>(seen.size_bytes),
                1.5 * static_cast<double>(seen.size_bytes));
    EXPECT_EQ(share.growth[1], 0u);
  }
}

}  // namespace
}  // namespace narad::node
