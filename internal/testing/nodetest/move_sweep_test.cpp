// Routine moves between whole nodes: they leave no quarantine, follow the commit latency, and
// report current figures.
#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

class RoutineMove : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(start_three(c, with_small_segments()));
    topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 1))).value();
    sent = produce_some(c, topic, 0, 80);
    // The helpers work through node 1, so the tests disturb only the other two.
    if (owner_of(c, topic) != 2) {
      ASSERT_TRUE(move_to(c, topic, 2));
      c.sim.run_for(1min);
    }
  }
  bool has_copy(int node) { return !segments_in(c.machine(node), "/topics/t/").empty(); }
  wire::MoveReport report(int node) {
    const auto all = c.running(node).node.move_reports();
    return all.empty() ? wire::MoveReport{} : all.front();
  }
  void expect_only_the_owners_copy() {
    c.sim.run_for(2min);
    for (int node = 1; node <= 3; ++node) {
      EXPECT_TRUE(segments_in(c.machine(node), "quarantine").empty()) << node;
      EXPECT_EQ(has_copy(node), node == owner_of(c, topic)) << node;
    }
    EXPECT_EQ(consume_all(c, 1, topic), sent);
  }
  // Moves the partition to node 3, while node 2 cannot read its copy once it is stale.
  void move_and_hold_up_the_sweep() {
    const std::string first = segments_in(c.machine(2), "/topics/t/").at(0);
    order_move(c, topic, 3);
    ASSERT_TRUE(c.sim.run_until([&] { return report(3).phase == "flipping"; }, 1min));
    c.machine(2).disk().fail_call(sim::FsCall::pread, 1, true, EIO, first);
    ASSERT_TRUE(c.sim.run_until([&] { return owner_of(c, topic) == 3; }, 1min));
  }
  // Makes a node's disk slow during a move to node 3, and commits there until the move says so.
  bool backs_off_for(int node) {
    const Topic other = c.on(1, c.broker(1).create_topic(topic_spec("other", 3))).value();
    c.sim.run_for(1s);
    const auto commit = [&] {
      EXPECT_TRUE(c.on(node, c.broker(node).produce(message_for(other, PartitionId(0), "m"))));
    };
    for (int i = 0; i < 20; ++i) commit();
    produce_some(c, topic, 0, 600);
    order_move(c, topic, 3);
    EXPECT_TRUE(c.sim.run_until([&] { return report(3).bytes_done > 0; }, 1min));
    c.machine(node).disk().faults.call_latency = 20ms;
    c.machine(node).disk().faults.sync_latency = 20ms;
    while (owner_of(c, topic) == 2) {
      commit();
      if (report(3).slowed_by == cat("n", node)) return true;
    }
    return false;
  }

  Cluster c{1};
  Topic topic;
  std::set<std::string> sent;
};

TEST_F(RoutineMove, OldCopy_IsDeletedRightAfterTheFlip) {
  for (const int to : {3, 1}) {
    const int from = owner_of(c, topic);
    ASSERT_TRUE(move_to(c, topic, to));
    EXPECT_TRUE(c.sim.run_until([&] { return !has_copy(from); }, 2s));
    c.sim.run_for(5s);
  }
}

TEST_F(RoutineMove, BackAtOnce_LeavesNoQuarantine) {
  ASSERT_TRUE(move_to(c, topic, 3));
  ASSERT_TRUE(move_to(c, topic, 2));
  expect_only_the_owners_copy();
}

TEST_F(RoutineMove, OnwardAtOnce_LeavesNoQuarantine) {
  ASSERT_TRUE(move_to(c, topic, 3));
  ASSERT_TRUE(move_to(c, topic, 1));
  expect_only_the_owners_copy();
}

TEST_F(RoutineMove, BackWhileTheSweepCannotDecide_WaitsAndSaysWhy) {
  ASSERT_NO_FATAL_FAILURE(move_and_hold_up_the_sweep());
  order_move(c, topic, 2);
  c.sim.run_for(10s);
  EXPECT_EQ(report(2).phase, "queued");
  EXPECT_EQ(report(2).blocked, "awaiting_sweep");
  c.machine(2).disk().clear_failures();
  ASSERT_TRUE(c.sim.run_until([&] { return owner_of(c, topic) == 2; }, 30s));
  expect_only_the_owners_copy();
}

TEST_F(RoutineMove, SweepNeverDecides_TheNextMoveWaitsOneMinute_AndTheCopyStaysUnread) {
  ASSERT_NO_FATAL_FAILURE(move_and_hold_up_the_sweep());
  order_move(c, topic, 1);
  c.sim.run_for(58s);
  EXPECT_EQ(report(1).blocked, "awaiting_sweep");
  ASSERT_TRUE(c.sim.run_until([&] { return owner_of(c, topic) == 1; }, 5s));
  c.sim.run_for(1min);
  EXPECT_TRUE(has_copy(2));
  c.machine(2).disk().clear_failures();
  expect_only_the_owners_copy();  // the copy came from node 1, which has all of its bytes
}

TEST_F(RoutineMove, OldSourceRestartsBeforeItsSweep_TheNextMoveWaitsForIt) {
  ASSERT_NO_FATAL_FAILURE(move_and_hold_up_the_sweep());
  c.machine(2).kill(sim::Machine::Kill::process_exit);
  c.machine(2).disk().clear_failures();
  c.sim.run_for(5s);
  order_move(c, topic, 1);
  c.sim.run_for(5s);
  EXPECT_EQ(report(1).blocked, "awaiting_sweep");
  c.machine(2).boot();
  ASSERT_TRUE(c.sim.run_until([&] { return owner_of(c, topic) == 1; }, 15s));
  expect_only_the_owners_copy();
}

TEST_F(RoutineMove, OldSourceIsDead_TheNextMoveDoesNotWait) {
  ASSERT_NO_FATAL_FAILURE(move_and_hold_up_the_sweep());
  c.machine(2).kill(sim::Machine::Kill::process_exit);
  c.sim.run_for(1min);
  order_move(c, topic, 1);
  EXPECT_TRUE(c.sim.run_until([&] { return owner_of(c, topic) == 1; }, 5s));
}

TEST_F(RoutineMove, CommitsAreSlowAtTheSource_TheMoveBacksOff) { EXPECT_TRUE(backs_off_for(2)); }

TEST_F(RoutineMove, CommitsAreSlowAtTheDestination_TheMoveBacksOff) {
  EXPECT_TRUE(backs_off_for(3));
}

TEST_F(RoutineMove, CommitsAreSlowAndTheThrottleIsOff_TheMoveDoesNotBackOff) {
  ASSERT_TRUE(c.on(1, c.admin(1).set_move_rate(0)));
  EXPECT_FALSE(backs_off_for(3));
}

TEST_F(RoutineMove, WriteRateAndSize_FollowThePartitionDuringAPass) {
  ASSERT_TRUE(c.on(1, c.admin(1).set_move_rate(1024)));
  produce_some(c, topic, 0, 300);
  order_move(c, topic, 3);
  ASSERT_TRUE(c.sim.run_until([&] { return report(3).bytes_total > 0; }, 1s));
  const wire::MoveReport first = report(3);
  EXPECT_GT(first.write_bytes_per_second, 1024u);
  c.sim.run_for(3s);  // five seconds after the last write
  EXPECT_EQ(report(3).write_bytes_per_second, 0u);
  produce_some(c, topic, 0, 100);
  EXPECT_GT(report(3).write_bytes_per_second, 1024u);
  EXPECT_GT(report(3).bytes_total, first.bytes_total);
  EXPECT_EQ(report(3).passes, first.passes);
}

TEST_F(RoutineMove, GentleThrottle_SurvivesARestart) {
  ASSERT_TRUE(c.on(1, c.admin(1).set_moves_gentle()));
  c.sim.run_for(1min);
  c.machine(3).kill(sim::Machine::Kill::process_exit);
  c.machine(3).boot();
  ASSERT_TRUE(c.sim.run_until([&] { return c.all_ready(); }, 1min));
  EXPECT_TRUE(c.broker(3).view()->moves_gentle);
}

}  // namespace
}  // namespace narad::node
