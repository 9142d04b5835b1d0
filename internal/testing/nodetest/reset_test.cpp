// Partition resets on whole nodes, above all when the old owner or its disk returns.
#include <gmock/gmock.h>

#include "internal/placement/moves/sweep/local_copy.h"
#include "internal/storage/datadir/quarantine.h"
#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::HasSubstr;

constexpr const char* kDirectory = "/data/topics/t/p00000";

// The topic "t" has one partition, with five messages.
class Reset : public testing::Test {
 protected:
  void begin_alone() {
    ASSERT_TRUE(start_alone(c));
    create_topic();
  }
  void begin_on_n2() {
    ASSERT_TRUE(start_three(c));
    create_topic(2);
  }
  void create_topic(int owner = 1) {
    topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 1))).value();
    if (owner != 1) {
      ASSERT_TRUE(move_to(c, topic, owner));
    }
    produce_some(c, topic, 0, 5);
  }
  void await_death(int node) {
    const auto dead = [&] {
      return c.broker(1).view()->members.find(cat("n", node))->dead_mark != RaftIndex(0);
    };
    ASSERT_TRUE(c.sim.run_until(dead, 3min));
  }
  void kill(int node) {
    c.machine(node).kill(sim::Machine::Kill::power_cut);
    await_death(node);
  }
  PartitionReset reset(std::string to = "", bool dry_run = false) {
    ResetRequest request{TopicPartition{"t", PartitionId(0)}, "", std::move(to), dry_run};
    return c.on(1, c.admin(1).reset_partitions(std::move(request))).value().at(0);
  }
  void produce(int node, const std::string& payload) {
    ASSERT_TRUE(c.on(node, c.broker(node).produce(message_for(topic, PartitionId(0), payload))));
  }
  std::set<std::string> delivered() {
    c.sim.run_for(5s);
    return consume_all(c, 1, topic);
  }
  // Expects that the node's only quarantined copy is an old log with that many records.
  void expect_old_log(int node, std::uint64_t records, const std::string& disk = "/data") {
    FileSystem& fs = c.machine(node).disk();
    const auto copies = datadir::find_quarantined(fs, {{"id", disk, ""}}).value();
    ASSERT_EQ(copies.size(), 1u);
    EXPECT_THAT(copies[0].why, HasSubstr("an operator reset the partition"));
    EXPECT_EQ(moves::read_local_copy(fs, copies[0].path).value().end, Offset(records));
  }

  Cluster c{1};
  Topic topic;
};

TEST_F(Reset, OwnerIsDead_WaitingMessagesArriveInANewLogAndOldHandlesFail) {
  begin_on_n2();
  const ReceiptHandle old_handle = consume_once(c, 1, topic).value().at(0).handle;
  EXPECT_EQ(reset().refusal, "owner_alive");
  c.machine(2).kill(sim::Machine::Kill::power_cut);
  c.sim.run_for(10s);
  EXPECT_EQ(reset().refusal, "owner_unconfirmed");
  produce(1, "waiting");
  await_death(2);
  EXPECT_FALSE(reset("n3", true).done());
  EXPECT_EQ(owner_of(c, topic), 2);

  const PartitionReset done = reset("n3");
  ASSERT_TRUE(done.done()) << done.refusal_text;
  c.sim.run_for(5s);
  const auto leased = consume_once(c, 1, topic).value();
  ASSERT_EQ(leased.size(), 1u);
  EXPECT_EQ(leased[0].record.payload, "waiting");
  EXPECT_EQ(leased[0].handle.offset, old_handle.offset);
  EXPECT_FALSE(c.on(1, c.broker(1).settle("t", topic.incarnation, old_handle, SettleMode::ack)));
  EXPECT_EQ(moves::read_local_copy(c.machine(3).disk(), kDirectory).value().log, done.log);
}

TEST_F(Reset, OwnerWasOnlyCutOff_ItsCopyIsQuarantinedWithWhatItCommittedMeanwhile) {
  begin_on_n2();
  c.net.partition({1});  // the machine of n2
  await_death(2);
  ASSERT_TRUE(reset("n3").done());
  produce(2, "stranded");
  produce(1, "new");
  c.sim.run_for(5s);
  c.net.heal();
  c.sim.run_for(1min);
  expect_old_log(2, 6);
  EXPECT_THAT(delivered(), ElementsAre("new"));

  ASSERT_TRUE(move_to(c, topic, 2));
  produce(1, "after the move");
  EXPECT_THAT(delivered(), ElementsAre("after the move"));
  expect_old_log(2, 6);
}

TEST_F(Reset, OwnerReturnsWhileTheNewLogIsUnusedAndItsOwnerDown_TheCopyIsQuarantined) {
  begin_on_n2();
  kill(2);
  ASSERT_TRUE(reset("n3").done());
  c.machine(3).kill(sim::Machine::Kill::power_cut);
  c.machine(2).boot();
  c.sim.run_for(1min);
  expect_old_log(2, 5);
  ASSERT_TRUE(move_to(c, topic, 2));
  produce(1, "new");
  EXPECT_THAT(delivered(), ElementsAre("new"));
}

TEST_F(Reset, NewOwnerHasAStaleCopy_ItIsReportedAndQuarantinedInsteadOfServed) {
  begin_on_n2();
  ASSERT_TRUE(move_to(c, topic, 3));
  kill(3);
  const PartitionReset done = reset("n2");
  ASSERT_TRUE(done.done()) << done.refusal_text;
  ASSERT_EQ(done.copies.size(), 1u);
  EXPECT_EQ(done.copies[0].node, "n2");
  EXPECT_EQ(done.copies[0].state, "stale");
  produce(1, "new");
  EXPECT_THAT(delivered(), ElementsAre("new"));
  expect_old_log(2, 5);
}

TEST_F(Reset, MoveHasStagedACopy_RefusedUntilTheMoveIsAborted) {
  begin_on_n2();
  Config holding = cluster_config("n3", 3);
  holding.timing.move_hold = 1h;
  holding.timing.move_hold_phase = "freezing";
  c.machine(3).kill(sim::Machine::Kill::process_exit);
  c.machine(3).boot([holding](Env& env) { return std::make_shared<Running>(env, holding); });
  ASSERT_TRUE(c.sim.run_until([&] { return c.all_ready(); }, 1min));
  order_move(c, topic, 3);
  ASSERT_TRUE(c.sim.run_until([&] { return !segments_in(c.machine(3), ".moves").empty(); }, 1min));
  c.sim.run_for(1s);
  kill(2);
  EXPECT_EQ(reset().refusal, "staged_copy");

  const metastore::AbortRequest abort{{"t", PartitionId(0)}, {}};
  ASSERT_TRUE(c.on(1, c.admin(1).abort_move(abort, "test")).value().aborted);
  c.sim.run_for(1min);
  const PartitionReset done = reset();
  EXPECT_TRUE(done.done()) << done.refusal_text;
  ASSERT_EQ(done.copies.size(), 1u);
  EXPECT_EQ(done.copies[0].state, "quarantined");
}

TEST_F(Reset, RemoteOwnerReportsMissingData_ItsBlockedMoveEndsAndTheReportClears) {
  begin_on_n2();
  ASSERT_TRUE(c.machine(2).disk().rename(kDirectory, "/elsewhere"));
  c.sim.run_for(10s);
  ASSERT_TRUE(has_trouble(c, 2, "data_missing"));
  order_move(c, topic, 3);
  c.sim.run_for(10s);
  const PartitionReset done = reset("n2");
  ASSERT_TRUE(done.done()) << done.refusal_text;
  EXPECT_EQ(done.cause, "data_missing");
  produce(1, "new");
  EXPECT_THAT(delivered(), ElementsAre("new"));
  EXPECT_TRUE(c.all_ready());
  ASSERT_TRUE(move_to(c, topic, 3));
}

TEST_F(Reset, FilesReturnJustBeforeTheFirstUse_TheyAreQuarantinedAndNeverServed) {
  begin_alone();
  ASSERT_TRUE(c.machine(1).disk().rename(kDirectory, "/elsewhere"));
  c.sim.run_for(10s);
  EXPECT_THAT(consume_once(c, 1, topic).error().text(), HasSubstr("reset-partition t 0"));
  ASSERT_TRUE(reset().done());
  ASSERT_TRUE(c.machine(1).disk().rename("/elsewhere", kDirectory));
  produce(1, "new");
  EXPECT_THAT(delivered(), ElementsAre("new"));
  expect_old_log(1, 5);

  produce(1, "before the restart");
  c.sim.run_for(10s);
  c.machine(1).kill(sim::Machine::Kill::power_cut);
  c.sim.run_for(1s);
  ASSERT_TRUE(start_alone(c));
  EXPECT_THAT(delivered(), ElementsAre("before the restart"));
}

TEST_F(Reset, OnlyAConsumerPositionIsLeft_ItDoesNotHideNewMessages) {
  begin_alone();
  ASSERT_EQ(delivered().size(), 5u);
  c.sim.run_for(10s);
  FileSystem& fs = c.machine(1).disk();
  ASSERT_TRUE(fs.remove(segments_in(c.machine(1), kDirectory).at(0)));
  c.sim.run_for(10s);
  ASSERT_TRUE(fs.remove(join_path(kDirectory, seglog::kHwmName)));
  ASSERT_TRUE(reset().done());
  produce(1, "new");
  c.sim.run_for(5s);
  EXPECT_EQ(consume_once(c, 1, topic).value().at(0).handle.offset, Offset(0));
}

TEST_F(Reset, MissingDiskIsMountedAgain_ItsCopyIsQuarantined) {
  const auto start_with = [&](const std::string& volume) {
    if (c.machine(1).up()) c.machine(1).kill(sim::Machine::Kill::process_exit);
    Config config = lone_config();
    config.storage.data_dirs = {volume};
    return start_alone(c, config);
  };
  ASSERT_TRUE(start_with("/volume"));
  ASSERT_TRUE(c.on(1, c.broker(1).create_topic(topic_spec("other", 1))));  // takes the first disk
  create_topic();
  ASSERT_TRUE(start_with("/bare"));
  const std::string self = c.broker(1).view()->assignment("t", PartitionId(0))->owner_node;
  const auto done = c.on(1, c.admin(1).reset_partitions({.owner = self}));
  ASSERT_TRUE(done) << done.error().text();
  ASSERT_TRUE(done.value().at(0).done());
  produce(1, "new");
  c.sim.run_for(5s);
  ASSERT_TRUE(start_with("/volume"));
  EXPECT_THAT(delivered(), ElementsAre("new"));
  expect_old_log(1, 5, "/volume");
}

}  // namespace
}  // namespace narad::node
