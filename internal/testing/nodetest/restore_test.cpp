// Whole nodes whose disks go back to a snapshot, and events that must not be mistaken for that.
#include <gmock/gmock.h>

#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using testing::AllOf;
using testing::Contains;
using testing::HasSubstr;
using Kill = sim::Machine::Kill;

constexpr std::string_view kAlarm =
    "this node has lost data that it had stored; it was probably restored from a snapshot or "
    "backup";

class Restore : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(start_three(c));
    topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 3))).value();
    // Node 1 stays up, because the helpers use it.
    while (owner_of(c, topic, partition) == 1) ++partition;
    node = owner_of(c, topic, partition);
    produce_some(c, topic, partition, 10);
  }
  sim::SimFs& disk() { return c.machine(node).disk(); }
  void restart(Kill kill = Kill::power_cut) {
    c.sim.run_for(7s);
    c.machine(node).kill(kill);
    c.machine(node).boot();
    c.sim.run_for(20s);
  }
  // Replaces everything under `path` by its state in `snapshot`. REQUIRES: the node is down.
  void put_back(sim::SimFs& snapshot, const std::string& path) {
    ASSERT_TRUE(remove_tree(disk(), path));
    ASSERT_TRUE(make_directories(disk(), path));
    for (const std::string& file : snapshot.all_paths()) {
      if (!file.starts_with(path + "/") || snapshot.stat(file).value().is_directory) continue;
      ASSERT_TRUE(make_directories(disk(), parent_path(file)));
      ASSERT_TRUE(replace_file(disk(), file, snapshot.seen_bytes(file).value()));
    }
  }
  void restore(sim::SimFs& snapshot, const std::string& path) {
    c.sim.run_for(7s);
    c.machine(node).kill(Kill::process_exit);
    put_back(snapshot, path);
    c.machine(node).boot();
  }
  std::vector<std::string> troubles() { return c.broker(node).readiness().waiting_for; }
  std::size_t alarms() {
    return c.machine(1).log().count(kAlarm) + c.machine(2).log().count(kAlarm) +
           c.machine(3).log().count(kAlarm);
  }
  std::string lost_offsets() const { return cat("offsets 10 to 29 of t/", partition); }

  Cluster c{1};
  Topic topic;
  std::uint32_t partition = 0;
  int node = 0;
};

TEST_F(Restore, NewCommitsFillTheGapAtOnce_TheLostOffsetsAreStillReportedUntilARestart) {
  const auto snapshot = disk().clone();
  produce_some(c, topic, partition, 20);
  restore(*snapshot, "/data/topics");
  produce_some(c, topic, partition, 25);
  c.sim.run_for(20s);
  EXPECT_TRUE(c.broker(node).readiness().ready);
  EXPECT_THAT(troubles(), Contains(HasSubstr(lost_offsets())));
  EXPECT_EQ(c.machine(node).log().count("a partition has lost committed records"), 1u);
  metrics::Registry& registry = c.running(node).node.metrics();
  EXPECT_EQ(registry.counter("narad_data_loss_events_total", {"restore"}).value(), 1);
  restart();
  EXPECT_TRUE(c.ready(node));
  EXPECT_EQ(alarms(), 1u);
}

TEST_F(Restore, WholeDiskOfAFollower_ReportsEveryLossAndRejoinsWithoutItsMetastore) {
  if (c.admin(1).cluster_info().leader == cat("n", node)) restart();
  ASSERT_NE(c.admin(1).cluster_info().leader, cat("n", node));
  const auto snapshot = disk().clone();
  for (int i = 0; i < 20; ++i) {
    ASSERT_TRUE(
        c.on(node, c.broker(node).produce(message_for(topic, PartitionId(partition), "x"))));
  }
  ASSERT_TRUE(c.on(1, c.broker(1).create_topic(topic_spec("later", 1))));
  restore(*snapshot, "/data");
  c.sim.run_for(10s);
  EXPECT_FALSE(c.broker(node).readiness().ready);
  EXPECT_THAT(troubles(), Contains(HasSubstr("move metastore/ out of its data directory")));
  EXPECT_THAT(troubles(), Contains(AllOf(HasSubstr(lost_offsets()), HasSubstr("Raft entr"),
                                         HasSubstr("20 ingress WAL records (0 not known"))));

  c.machine(node).kill(Kill::process_exit);
  ASSERT_TRUE(disk().rename("/data/metastore", "/old-metastore"));
  c.machine(node).boot();
  c.sim.run_for(1min);
  EXPECT_TRUE(c.broker(node).readiness().ready);
  EXPECT_THAT(troubles(), Contains(HasSubstr(lost_offsets())));
  EXPECT_EQ(consume_all(c, 1, topic).size(), 10u);
}

TEST_F(Restore, WitnessesRestartWhileTheNodeIsIdle_TheLossIsStillReported) {
  const auto snapshot = disk().clone();
  produce_some(c, topic, partition, 20);
  for (const int witness : {1, 5 - node}) {
    c.machine(witness).kill(Kill::power_cut);
    c.machine(witness).boot();
    c.sim.run_for(20s);
  }
  restart();  // the next process reports the partition without opening it
  restore(*snapshot, "/data/topics");
  c.sim.run_for(20s);
  EXPECT_THAT(troubles(), Contains(HasSubstr(lost_offsets())));
}

TEST_F(Restore, CrashesMovesAndADeletedTopic_RaiseNoAlarm) {
  for (int i = 1; i <= 6; ++i) {
    produce_some(c, topic, partition, 5);
    c.sim.run_for(i * 500ms);
    c.machine(node).kill(i % 2 == 0 ? Kill::power_cut : Kill::process_exit);
    c.machine(node).boot();
    c.sim.run_for(15s);
  }
  metastore::MoveRequest away;
  away.partition = {"t", PartitionId(partition)};
  away.to = "n1";
  ASSERT_TRUE(c.on(1, c.admin(1).start_move(away)));
  ASSERT_TRUE(c.sim.run_until([&] { return owner_of(c, topic, partition) == 1; }, 1min));
  restart();
  for (std::uint32_t p = 0; p < 3; ++p) produce_some(c, topic, p, 5);
  c.sim.run_for(7s);
  c.machine(node).kill(Kill::power_cut);
  ASSERT_TRUE(c.on(1, c.broker(1).delete_topic("t")));
  ASSERT_TRUE(c.on(1, c.broker(1).create_topic(topic_spec("t", 3))));
  c.machine(node).boot();
  c.sim.run_for(1min);
  EXPECT_TRUE(c.all_ready());
  EXPECT_EQ(alarms(), 0u);
}

}  // namespace
}  // namespace narad::node
