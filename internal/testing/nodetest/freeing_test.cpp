// Settled messages give their space back.
#include <gmock/gmock.h>

#include "internal/replication/replicas/consumer_copy.h"
#include "internal/testing/nodetest/freeing_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

TEST_F(Freeing, AckedMessages_LeaveEveryReplicaAndUnackedOnesStay) {
  begin_freeing(3);
  replicate();
  finish_jobs(5);
  const int first_unacked = produced;
  fill(2);
  c.sim.run_for(40s);
  for (int node = 1; node <= 3; ++node) {
    EXPECT_GT(files(node).oldest().value(), first_unacked - 20) << node;
    EXPECT_EQ(files(node).settled_below, files(node).oldest()) << node;
  }
  lose_owner();
  EXPECT_EQ(take(parent).size(), static_cast<std::size_t>(produced - first_unacked));
}

TEST_F(Freeing, TopicWithoutTheSetting_KeepsEverythingUntilItGetsOne) {
  begin_freeing(1, 0);
  finish_jobs(3);
  c.sim.run_for(2h);
  const messages::TopicBacklog before = backlog();
  EXPECT_EQ(files(1).oldest(), Offset(0));
  EXPECT_EQ(before.finished_bytes, before.size_bytes);
  EXPECT_EQ(before.freeable_bytes, 0U);
  set(parent, &metastore::TopicPatch::keep_acked, 3'600'000);
  c.sim.run_for(5s);
  EXPECT_EQ(files(1).oldest().value(), produced);
}

TEST_F(Freeing, ClosedPartition_IsFreedWhenItsMessagesComeOfAge) {
  begin_freeing(1, 600'000);
  finish_jobs(3);
  restart(1, true);
  c.sim.run_for(9min);
  EXPECT_EQ(files(1).oldest(), Offset(0));
  EXPECT_EQ(c.running(1).node.partitions().open_count(), 0U);
  c.sim.run_for(70s);
  EXPECT_EQ(files(1).oldest().value(), produced);
}

TEST_F(Freeing, ClockThatJumpsAhead_EndsNoReplay) {
  begin_freeing(3, 3'600'000);
  finish_jobs(3);
  c.machine(2).clock().step_wall(48h);
  c.sim.run_for(10min);
  EXPECT_EQ(files(2).oldest(), Offset(0));
}

TEST_F(Freeing, ClockThatWasSlow_DelaysNoFreeing) {
  begin_freeing(3, 60'000);
  finish_jobs(3);
  c.machine(2).clock().step_wall(-3h);
  c.sim.run_for(10s);
  c.machine(2).clock().step_wall(3h);
  c.sim.run_for(10s);
  finish_jobs(1);  // brings a visit while every file may be three hours younger than its date
  c.sim.run_for(2min);
  EXPECT_GT(files(2).oldest(), Offset(0));
}

TEST_F(Freeing, Purge_FreesTheSpace) {
  begin_freeing(1);
  fill(3);
  ASSERT_TRUE(c.on(1, queues().purge(row_of(parent), {})));
  c.sim.run_for(35s);
  EXPECT_EQ(files(1).oldest().value(), produced);
}

TEST_F(Freeing, LongerThanTheRetention_KeepsTheFilesAndEndsTheDeliveries) {
  begin_freeing(1, 600'000);
  set(parent, &metastore::TopicPatch::retention_ms, 120'000);
  fill(1);
  c.sim.run_for(5min);
  EXPECT_THAT(take(parent), IsEmpty());
  EXPECT_EQ(files(1).oldest(), Offset(0));
  c.sim.run_for(6min);
  EXPECT_EQ(files(1).oldest().value(), produced);
}

TEST_F(Freeing, Forever_KeepsTheFilesEvenOnAFullDisk) {
  begin_freeing(1, kKeepAckedForever);
  set(parent, &metastore::TopicPatch::retention_ms, 120'000);
  finish_jobs(2);
  fill(1);
  c.sim.run_for(5min);
  EXPECT_THAT(take(parent), IsEmpty());
  limit_disk(1, 0);
  c.sim.run_for(5min);
  EXPECT_EQ(files(1).oldest(), Offset(0));
}

TEST_F(Freeing, FollowerThatCannotStoreTheAcks_StopsTheFreeing) {
  begin_freeing(3);
  replicate();
  fill(3);
  c.sim.run_for(3s);
  c.machine(3).disk().fail_call(sim::FsCall::any, 1, true, EIO, "p00000/consumer.");
  set(parent, &metastore::TopicPatch::min_in_sync, 3u);
  ack_all();
  c.sim.run_for(20s);
  EXPECT_EQ(files(2).oldest(), Offset(0));
  c.machine(3).disk().clear_failures();
  c.sim.run_for(45s);
  EXPECT_EQ(files(2).oldest().value(), produced);
}

TEST_F(Freeing, ChildThatLags_HoldsWhatItLacksAndIsNamed) {
  begin_freeing(1);
  const Topic child = create_child("feed");
  script.refuse = [](const TopicPartition&) { return true; };
  finish_jobs(3);
  c.sim.run_for(40s);
  EXPECT_EQ(files(1).oldest(), Offset(0));
  EXPECT_EQ(backlog().held.child, "feed");
  EXPECT_EQ(backlog().freeable_bytes, 0U);
  script.refuse = nullptr;
  c.sim.run_for(40s);
  EXPECT_EQ(first_copies(child), numbers(0, produced));
  EXPECT_EQ(files(1).oldest().value(), produced);
}

TEST_F(Freeing, OwnerThatMayNotKnowOfAChild_FreesNothing) {
  begin_freeing(3);
  fill(3);
  const api::LeasedMessage first = take(parent, 1).at(0);
  ack_all();
  ASSERT_TRUE(settle(parent, first, SettleMode::ack));
  cut_off(2);
  c.sim.run_for(1min);
  EXPECT_EQ(files(2).oldest(), Offset(0));
  c.net.heal();
  c.sim.run_for(30s);
  EXPECT_GT(files(2).oldest(), Offset(0));
}

TEST_F(Freeing, FanoutOnlyParent_NeedsNoConsumer) {
  begin_freeing(1);
  set(parent, &metastore::TopicPatch::fanout_only, true);
  const Topic child = create_child("feed");
  fill(3);
  c.sim.run_for(40s);
  EXPECT_EQ(first_copies(child), numbers(0, produced));
  EXPECT_EQ(files(1).oldest().value(), produced);
}

TEST_F(Freeing, FanoutOnlyParent_KeepsWhatNoChildGets) {
  // A reminder from before the child has been carried to an offset that the child's cursor passes.
  const Offset attached(begin_recorded("carried-past-a-child").note("attached"));
  const StoredRecord carried = peek(parent).messages.at(0).second.record;
  ASSERT_GT(carried.offset, attached);
  set(parent, &metastore::TopicPatch::fanout_only, true);
  const MessagePtr redriven = accept(parent, 1, {.headers = {}, .returned = true});
  fill(1);
  c.sim.run_for(10s);
  restart(1, true);
  fill(1);
  c.sim.run_for(10s);
  std::vector<MessageId> left;
  for (const auto& [partition, found] : peek(parent).messages) left.push_back(found.record.id);
  EXPECT_THAT(left, ::testing::UnorderedElementsAre(carried.id, redriven->id));
}

TEST_F(Freeing, FanoutOnlyParent_KeepsItsBacklogFromBeforeTheFirstChild) {
  begin_freeing(1);
  set(parent, &metastore::TopicPatch::fanout_only, true);
  fill(2);
  const int before = produced;
  const Topic child = create_child("feed");
  fill(2);
  c.sim.run_for(1min);
  EXPECT_EQ(first_copies(child), numbers(before, produced));
  EXPECT_EQ(peek(parent).messages.size(), static_cast<std::size_t>(before));
  ack_all();
  c.sim.run_for(40s);
  EXPECT_EQ(files(1).oldest().value(), produced);
}

TEST_F(Freeing, FanoutOnlyParent_KeepsThatBacklogAfterAPromotion) {
  begin_freeing(3);
  replicate();
  set(parent, &metastore::TopicPatch::fanout_only, true);
  fill(2);
  const int before = produced;
  const Topic child = create_child("feed");
  fill(1);
  c.sim.run_for(5s);
  promote_third_node();
  ASSERT_EQ(row_of(child)->topic.attach_offset(PartitionId(0)), Offset(0));
  fill(1);
  c.sim.run_for(1min);
  EXPECT_EQ(first_copies(child), numbers(before, produced));
  EXPECT_EQ(peek(parent).messages.size(), static_cast<std::size_t>(before));
}

TEST_F(Freeing, FanoutOnlyParent_KeepsThatBacklogAfterAPromotionByAnEarlierRelease) {
  const auto before = static_cast<int>(begin_recorded("promoted-parent").note("before_child"));
  const Topic child = c.broker(1).view()->topics.get("feed")->topic;
  c.sim.run_for(10s);
  set(parent, &metastore::TopicPatch::keep_acked, kKeepAckedNone);
  set(parent, &metastore::TopicPatch::fanout_only, true);
  c.sim.run_for(5s);
  const int in_doubt = produced;
  fill(1);
  c.sim.run_for(1min);
  EXPECT_EQ(first_copies(child), numbers(before, produced));
  ASSERT_EQ(peek(parent).messages.size(), static_cast<std::size_t>(in_doubt));
  ASSERT_TRUE(c.on(1, queues().purge(row_of(parent), {})));
  fill(1);
  c.sim.run_for(1min);
  EXPECT_EQ(files(1).oldest().value(), produced);
}

TEST_F(Freeing, SmallTopicWithAWindow_IsNotFullOnceTheWindowHasPassed) {
  begin_freeing(1);
  metastore::TopicSpec spec = topic_spec("fifo", 1);
  spec.ordering = {.window_ms = 30'000, .ordered = true};
  spec.keep_acked = kKeepAckedNone;
  spec.max_size_bytes = 500;
  const Topic fifo = c.on(1, c.broker(1).create_topic(spec)).value();
  Message message = *message_for(fifo, PartitionId(0), std::string(600, 'x'));
  message.id = MessageIdSource(3, 4).next(UnixMillis(1));
  ASSERT_TRUE(c.on(1, c.broker(1).send({std::make_shared<const Message>(std::move(message))})));
  consume_all(c, 1, fifo);
  c.sim.run_for(45s);
  const auto summary = c.on(1, c.running(1).node.backlogs().summarize({row_of(fifo)}));
  EXPECT_LT(summary.topics.at(0).size_bytes, 500U);
}

TEST_F(Freeing, WindowThatHoldsHalfOfTheLimit_NeverFillsTheTopic) {
  begin_freeing(1);
  metastore::TopicSpec spec = topic_spec("fifo", 1);
  spec.ordering = {.window_ms = 30'000, .ordered = true};
  spec.keep_acked = 3'600'000;
  spec.max_size_bytes = 6000;
  const Topic fifo = c.on(1, c.broker(1).create_topic(spec)).value();
  MessageIdSource ids(3, 4);
  for (int n = 0; n < 30; ++n, c.sim.run_for(6s)) {
    Message message = *message_for(fifo, PartitionId(0), std::string(400, 'x'));
    message.id = ids.next(UnixMillis(1));
    ASSERT_TRUE(c.on(1, c.broker(1).send({std::make_shared<const Message>(std::move(message))})));
    for (const api::LeasedMessage& job : take(fifo))
      ASSERT_TRUE(settle(fifo, job, SettleMode::ack));
    const auto summary = c.on(1, c.running(1).node.backlogs().summarize({row_of(fifo)}));
    ASSERT_LT(summary.topics.at(0).size_bytes - summary.topics.at(0).freeable_bytes, 6000U) << n;
  }
}

TEST_F(Freeing, Window_OutlastsTheAcksAndARestart) {
  begin_freeing(1);
  metastore::TopicSpec spec = topic_spec("fifo", 1);
  spec.ordering = {.window_ms = 120'000, .ordered = true};
  spec.keep_acked = kKeepAckedNone;
  const Topic fifo = c.on(1, c.broker(1).create_topic(spec)).value();
  MessageIdSource ids(3, 4);
  std::vector<MessagePtr> sent;
  for (int n = 0; n < 30; ++n) {
    Message message = *message_for(fifo, PartitionId(0), std::string(1000, 'x'));
    message.id = ids.next(UnixMillis(1));
    sent.push_back(std::make_shared<const Message>(std::move(message)));
    ASSERT_TRUE(c.on(1, c.broker(1).send({sent.back()})));
  }
  consume_all(c, 1, fifo);
  c.sim.run_for(1min);
  restart(1, true);
  EXPECT_TRUE(c.on(1, c.broker(1).send({sent.front()})).value().at(0).duplicate);
  c.sim.run_for(70s);
  EXPECT_EQ(segments_in(c.machine(1), "/fifo/").size(), 1U);
}

TEST_F(Freeing, UnreadableRecord_HoldsItsSegmentUntilItIsGivenUp) {
  begin_freeing(1);
  fill(3);
  restart(1, true, [&] { damage_first_segment(1); });
  ack_all();
  restart(1, true);
  c.sim.run_for(1min);
  EXPECT_EQ(files(1).oldest(), Offset(0));
  EXPECT_THAT(take(parent), IsEmpty());
  const HeldSpace held = backlog().held;
  ASSERT_EQ(held.by, HeldSpace::By::unreadable);
  ASSERT_TRUE(remove_mark(1, held.offset));
  c.sim.run_for(11min);
  EXPECT_EQ(files(1).oldest().value(), produced);
}

TEST_F(Freeing, UnreadableRecord_HoldsItsSegmentAfterAMove) {
  begin_freeing(3);
  fill(3);
  const int owner = owner_of(c, parent), other = owner % 3 + 1;
  restart(owner, true, [&] { damage_first_segment(owner); });
  ack_all();
  ASSERT_TRUE(move_to(c, parent, other));
  c.sim.run_for(1min);
  EXPECT_EQ(files(other).oldest(), Offset(0));
  EXPECT_EQ(backlog().held.by, HeldSpace::By::unreadable);
}

TEST_F(Freeing, UnreadableRecord_HoldsItsSegmentAfterAFailover) {
  begin_freeing(3);
  replicate();
  fill(3);
  for (int node = 1; node <= 3; ++node) damage_first_segment(node);
  restart(2, true);
  c.sim.run_for(10s);
  ASSERT_TRUE(move_to(c, parent, 2));
  ack_all();
  c.sim.run_for(3s);
  lose_owner();
  c.sim.run_for(1min);
  EXPECT_EQ(files(owner_of(c, parent)).oldest(), Offset(0));
  EXPECT_EQ(backlog().held.by, HeldSpace::By::unreadable);
}

TEST_F(Freeing, DamageThatAReplicaCanRepair_HoldsNothing) {
  begin_freeing(3, 0);
  replicate();
  finish_jobs(3);
  c.sim.run_for(10s);
  const int owner = owner_of(c, parent);
  restart(owner, true, [&] { damage_first_segment(owner); });
  c.sim.run_for(10s);
  ASSERT_TRUE(move_to(c, parent, owner));
  set(parent, &metastore::TopicPatch::keep_acked, kKeepAckedNone);
  c.sim.run_for(2min);
  for (int node = 1; node <= 3; ++node) EXPECT_EQ(files(node).oldest().value(), produced);
}

TEST_F(Freeing, UnreadableRecord_HoldsItsSegmentIfTheTopicBeginsToFreeLater) {
  begin_freeing(1, 0);
  fill(3);
  restart(1, true, [&] { damage_first_segment(1); });
  ack_all();
  restart(1, true);
  set(parent, &metastore::TopicPatch::keep_acked, kKeepAckedNone);
  c.sim.run_for(1min);
  EXPECT_EQ(files(1).oldest(), Offset(0));
  EXPECT_THAT(take(parent), IsEmpty());
  EXPECT_EQ(backlog().held.by, HeldSpace::By::unreadable);
}

TEST_F(Freeing, UnreadableRecord_ThatAnEarlierReleaseSkippedHoldsItsSegmentUntilItIsGivenUp) {
  begin_freeing(3, 0);
  finish_jobs(2);
  const Offset damaged = files(2).active.base;
  fill(3);
  restart(2, true, [&] {
    const std::string path = join_path(kFreedDirectory, seglog::segment_name(damaged));
    ASSERT_TRUE(c.machine(2).disk().corrupt(path, 7000, std::byte{1}));
  });
  ack_all();
  c.sim.run_for(5s);
  // Releases before 0.14.0 left no marks.
  restart(2, true, [&] {
    for (const Offset mark : marks(2)) ASSERT_TRUE(remove_mark(2, mark));
    ASSERT_TRUE(c.machine(2).disk().sync_dir(kFreedDirectory));
  });
  ASSERT_THAT(marks(2), IsEmpty());
  set(parent, &metastore::TopicPatch::keep_acked, kKeepAckedNone);
  c.sim.run_for(1min);
  ASSERT_EQ(files(2).oldest(), damaged);
  const HeldSpace held = backlog().held;
  ASSERT_EQ(held.by, HeldSpace::By::unreadable);
  ASSERT_TRUE(remove_mark(2, held.offset));
  c.sim.run_for(11min);
  EXPECT_EQ(files(2).oldest().value(), produced);
}

TEST_F(Freeing, UnreadableRecord_WhoseMarkCannotBeStoredHoldsItsSegmentAndIsMarkedLater) {
  begin_freeing(1);
  options.cache_bytes = 1000;  // so that the records are read from the disk
  c.machine(1).kill(sim::Machine::Kill::process_exit);
  Config config = lone_config();
  config.cluster.node_id = "n1";
  c.machine(1).boot(
      [config, how = options](Env& env) { return std::make_shared<Running>(env, config, how); });
  wait_until([&] { return c.ready(1); });
  fill(3);
  damage_first_segment(1);
  c.machine(1).disk().fail_call(sim::FsCall::any, 1, true, EIO, ".unreadable");
  ack_all();
  c.sim.run_for(1min);
  EXPECT_THAT(take(parent), IsEmpty());
  ASSERT_THAT(marks(1), IsEmpty());
  EXPECT_EQ(files(1).oldest(), Offset(0));
  c.machine(1).disk().clear_failures();
  c.sim.run_for(15s);
  EXPECT_EQ(marks(1).size(), 1U);
}

TEST_F(Freeing, UnreadableRecords_InTwoSegmentsOfOneReadAreBothMarked) {
  begin_freeing(1);
  fill(3);
  restart(1, true, [&] {
    for (const std::size_t n : {0U, 1U})
      ASSERT_TRUE(c.machine(1).disk().corrupt(segments_in(c.machine(1), "/orders/").at(n), 1000,
                                              std::byte{1}));
  });
  ack_all();
  EXPECT_EQ(marks(1).size(), 2U);
}

// Only node 1 has learnt from a lost owner that a record was skipped. The copies are intact.
TEST_F(Freeing, UnreadableRecord_ThatOnlyAFollowerKnowsOfIsMarkedWithThatFollowersAcks) {
  begin_freeing(3, 0);
  replicate();
  finish_jobs(3);
  c.sim.run_for(10s);
  for (int node = 1; node <= 3; ++node) c.machine(node).kill(sim::Machine::Kill::process_exit);
  ASSERT_TRUE(seglog::mark_unreadable(c.machine(1).disk(), kFreedDirectory, Offset(3)));
  for (const int node : {2, 3}) {
    for (const char* name : {"consumer.offset", "consumer.acks", "consumer.leases"})
      (void)c.machine(node).disk().remove(join_path(kFreedDirectory, name));  // not all exist
  }
  for (int node = 1; node <= 3; ++node) c.machine(node).boot();
  wait_until([&] { return c.all_ready(); });
  set(parent, &metastore::TopicPatch::keep_acked, kKeepAckedNone);
  c.sim.run_for(10s);
  ASSERT_THAT(take(parent), IsEmpty());
  c.sim.run_for(1min);
  const int owner = owner_of(c, parent);
  ASSERT_NE(owner, 1);
  ASSERT_EQ(files(owner).oldest(), Offset(0));

  // A mark that an operator has removed does not come back from the followers.
  set(parent, &metastore::TopicPatch::keep_acked, kKeepAckedForever);
  ASSERT_TRUE(remove_mark(owner, Offset(3)));
  restart(3, true);
  c.sim.run_for(20s);
  EXPECT_THAT(marks(owner), IsEmpty());

  set(parent, &metastore::TopicPatch::keep_acked, kKeepAckedNone);
  c.sim.run_for(30s);
  for (int node = 1; node <= 3; ++node) EXPECT_THAT(marks(node), IsEmpty());
}

// A record that is skipped while the marks are being read must not be in the copy's position.
TEST_F(Freeing, CopyForFollowers_HasThePositionFromBeforeItsMarks) {
  begin_freeing(1, 0);
  fill(1);
  const auto open = c.running(1).node.partitions().find_open({"orders", PartitionId(0)});
  ASSERT_TRUE(open->delivery->purge(Offset(1)));
  c.machine(1).blocking().latency_min = 100ms;
  replication::ConsumerCapture capture(c.machine(1).env(), open);
  const auto copy = std::make_shared<std::optional<Result<std::string>>>();
  c.running(1).tasks.spawn("capture", keep(capture.capture(), copy));
  c.sim.run_for(50ms);
  ASSERT_TRUE(open->delivery->purge(Offset(2)));
  wait_until([&] { return copy->has_value(); });
  const auto decoded = replication::decode_consumer_copy((*copy)->value(), parent.incarnation);
  EXPECT_EQ(decoded.value().positions.frontier, Offset(1));
  EXPECT_FALSE(capture.is_current());
}

TEST_F(Freeing, LostPositionAndCursor_BeginAtTheMarkAlsoAfterAMove) {
  begin_freeing(3);
  const Topic child = create_child("feed");
  finish_jobs(3);
  c.sim.run_for(40s);
  ASSERT_TRUE(move_to(c, parent, 3));
  c.sim.run_for(10s);
  restart(3, true, [&] {
    for (const char* name :
         {"consumer.offset", "consumer.acks", "consumer.leases", "fanout-feed.offset"})
      (void)c.machine(3).disk().remove(join_path(kFreedDirectory, name));  // not all exist
  });
  produce(1);
  EXPECT_EQ(take(parent).size(), 1U);
  c.sim.run_for(5s);
  EXPECT_EQ(received(child), numbers(0, produced));
  EXPECT_EQ(c.machine(3).log().count(kTakenForExpired), 0U);
  EXPECT_EQ(counter(3, "narad_fanout_child_dropped_messages", child), 0);
}

TEST_F(Freeing, NewOwnerFreesBeforeTheSweep_LeavesNoQuarantine) {
  begin_freeing(3);
  fill(3);
  ASSERT_TRUE(move_to(c, parent, 3));
  restart(2, false, [&] {
    ack_all();
    c.sim.run_for(40s);
    ASSERT_EQ(files(3).oldest().value(), produced);
    ASSERT_THAT(segments_in(c.machine(2), "/orders/"), ::testing::Not(IsEmpty()));
  });
  c.sim.run_for(2min);
  EXPECT_THAT(segments_in(c.machine(2), "orders"), IsEmpty());
}

TEST_F(Freeing, FollowerThatWasAway_TakesTheMarkAndQuarantinesNothing) {
  begin_freeing(3);
  replicate();
  fill(1);
  restart(3, false, [&] {
    c.sim.run_for(10s);
    finish_jobs(3);
    c.sim.run_for(40s);
  });
  wait_until([&] { return row(parent).in_sync.size() == 3; });
  c.sim.run_for(5s);
  EXPECT_EQ(files(3).settled_below.value(), produced);
  EXPECT_EQ(segments_in(c.machine(3), "orders").size(), 1U);
}

TEST_F(Freeing, Reminder_HoldsNoFinishedJobsAndKeepsItsIdAndTimes) {
  begin_freeing(3);
  replicate();
  const Topic child = create_child("feed");
  const MessagePtr reminder = accept(parent, 1, delayed_by(30min));
  c.sim.run_for(1s);
  const Nanos sent_at = c.sim.now() - 1s;
  const UnixMillis committed = peek(parent).messages.at(0).second.record.commit_time;
  for (int round = 0; round < 2; ++round) {
    finish_jobs(4);
    c.sim.run_for(40s);
    for (int node = 1; node <= 3; ++node) EXPECT_LT(bytes(node), 1000U) << node;
  }
  EXPECT_EQ(received(child), numbers(0, produced));
  lose_owner();
  c.sim.run_for(sent_at + 30min - 2s - c.sim.now());
  EXPECT_THAT(take(parent), IsEmpty());
  c.sim.run_for(3s);
  const auto due = take(parent);
  ASSERT_EQ(due.size(), 1U);
  EXPECT_EQ(due[0].record.id, reminder->id);
  EXPECT_EQ(due[0].record.commit_time, committed);
  EXPECT_EQ(due[0].delivery_count, 1U);
}

TEST_F(Freeing, ManySmallReminders_HoldNoLargeJobs) {
  begin_freeing(1);
  for (int i = 0; i < 10; ++i) {
    padding = 0;
    accept(parent, 5, delayed_by(24h));
    padding = 3000;
    produce(1);
    ack_all();
  }
  c.sim.run_for(40s);
  EXPECT_LT(bytes(1), 15'000U);
  EXPECT_EQ(peek(parent).messages.size(), 50U);
}

TEST_F(Freeing, SmallJobsBehindALargeAckedOne_CountWithTheirOwnSizeAlsoWhenClosed) {
  options.serve_http = true;  // only such a node reads the files of closed partitions
  begin_freeing(1, 3'600'000);
  padding = 6000;
  produce(1);
  ack_all();
  padding = 0;
  produce(10);
  // The topic is below this limit, so the jobs stay in the segment of the large one.
  set(parent, &metastore::TopicPatch::max_size_bytes, 20'000);
  for (int round = 0; round < 2; ++round) {
    const messages::TopicBacklog total = backlog();
    EXPECT_GT(total.size_bytes, 6000U);
    EXPECT_LT(total.size_bytes - total.freeable_bytes, 2000U);
    restart(1, true);
  }
}

TEST_F(Freeing, FullDisk_GivesUpTheOldestFinishedWorkAndRefusesNothing) {
  options.ingress.segment_bytes_max = options.ingress.preallocate_bytes = 64 << 10;
  begin_freeing(1, 3'600'000);
  limit_disk(1, 2'000'000);
  for (int n = 0; n < 100; ++n) {
    const Result<void> accepted = produce_large();
    ASSERT_TRUE(accepted) << n << ": " << accepted.error().text();
    ack_all();
  }
  EXPECT_GT(files(1).oldest(), Offset(0));
  EXPECT_GT(bytes(1), 1'000'000U);
}

TEST_F(Freeing, DiskThatFillsAtOnce_RefusesOnlyWhileNothingMayBeFreed) {
  options.ingress.segment_bytes_max = options.ingress.preallocate_bytes = 16 << 10;
  begin_freeing(1, 0);
  finish_jobs(30);
  c.sim.run_for(1min);
  // The last 5 % of the disk must have room for the metastore.
  ASSERT_TRUE(replace_file(c.machine(1).disk(), "/other", Bytes(4 << 20)));
  limit_disk(1, 0);
  const Result<void> refused = produce_large();
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().text(), HasSubstr("`narad topic edit orders --keep-acked 1h`"));
  c.sim.run_for(2s);
  metastore::TopicPatch patch;
  patch.keep_acked = 3'600'000;
  ASSERT_TRUE(c.on(1, c.broker(1).alter_topic("orders", patch)));
  const Result<void> accepted = produce_large();
  EXPECT_TRUE(accepted) << accepted.error().text();
}

TEST_F(Freeing, RefusalBesideLittleFinishedWork_DoesNotBlameIt) {
  options.ingress.segment_bytes_max = options.ingress.preallocate_bytes = 16 << 10;
  begin_freeing(1, 0);
  finish_jobs(3);
  c.sim.run_for(1min);
  ASSERT_TRUE(replace_file(c.machine(1).disk(), "/other", Bytes(40 << 20)));
  limit_disk(1, 0);
  const Result<void> refused = produce_large();
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().text(), HasSubstr("unfinished messages or other files fill it"));
}

TEST_F(Freeing, RefusalBesideABacklog_NamesItsTopic) {
  options.ingress.segment_bytes_max = options.ingress.preallocate_bytes = 16 << 10;
  begin_freeing(1, 0);
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(produce_large());
  c.sim.run_for(1min);
  ASSERT_TRUE(replace_file(c.machine(1).disk(), "/other", Bytes(4 << 20)));
  limit_disk(1, 0);
  const Result<void> refused = produce_large();
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().text(), HasSubstr("unsettled messages of topic orders take"));
}

TEST_F(Freeing, RefusalOfAMirroredMessage_NamesTheFinishedWork) {
  begin_freeing(3, 0);
  replicate();
  finish_jobs(10);
  c.sim.run_for(5s);
  limit_disk(1, 200'000);
  Result<void> accepted = ok();
  for (int i = 0; accepted && i < 1000; ++i) accepted = produce_large();
  ASSERT_FALSE(accepted);
  EXPECT_THAT(accepted.error().text(), HasSubstr("--keep-acked"));
}

TEST_F(Freeing, ManyReminders_StayAndAreNamed) {
  begin_freeing(1);
  accept(parent, 300, delayed_by(30min));
  c.sim.run_for(1s);
  finish_jobs(1);
  c.sim.run_for(40s);
  EXPECT_EQ(backlog().held.by, HeldSpace::By::many);
}

TEST_F(Freeing, FollowerWithAFullDisk_AsksTheOwner) {
  begin_freeing(3, 3'600'000);
  replicate();
  finish_jobs(10);
  c.sim.run_for(5s);
  limit_disk(3, 0);
  c.sim.run_for(3s);
  EXPECT_GT(files(3).oldest(), Offset(0));
  EXPECT_EQ(files(3).oldest(), files(2).oldest());
}

TEST_F(Freeing, FollowerThatFillsItsDiskWhileCatchingUp_AsksTheOwner) {
  begin_freeing(3, 3'600'000);
  replicate();
  restart(3, false, [&] {
    c.sim.run_for(10s);
    finish_jobs(100);
    limit_disk(3, 400'000);
  });
  c.sim.run_for(2min);
  EXPECT_EQ(row(parent).in_sync.size(), 3U);
  EXPECT_GT(files(3).oldest(), Offset(0));
}

TEST_F(Freeing, FollowerThatIsBehind_IsNotCreditedWithTheOwnersFinishedWork) {
  begin_freeing(3, 3'600'000);
  replicate();
  c.machine(3).kill(sim::Machine::Kill::power_cut);
  wait_until([&] { return row(parent).in_sync.size() == 2; });
  finish_jobs(3);
  const messages::TopicBacklog total = backlog();
  ASSERT_GT(total.freeable_bytes, 0U);
  ASSERT_EQ(total.on_disks.size(), 3U);
  for (const DiskShare& share : total.on_disks) {
    EXPECT_EQ(share.finished_bytes, share.node == "n3" ? 0 : total.finished_bytes) << share.node;
    EXPECT_EQ(share.freeable_bytes, share.node == "n3" ? 0 : total.freeable_bytes) << share.node;
  }
}

TEST_F(Freeing, TopicAboveItsSizeLimit_GivesUpOnlyTheExcess) {
  begin_freeing(3, 3'600'000);
  finish_jobs(10);
  set(parent, &metastore::TopicPatch::max_size_bytes, 5 * kFreedSegmentBytes);
  c.sim.run_for(10s);
  EXPECT_LE(bytes(2), 5 * kFreedSegmentBytes);
  EXPECT_GT(bytes(2), 3 * kFreedSegmentBytes);
}

}  // namespace
}  // namespace narad::node
