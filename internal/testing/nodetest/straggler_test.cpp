// An unsettled message among finished ones holds no segment, and stays what it was.
#include "internal/core/model/disks/room_demand.h"
#include "internal/storage/partition_log/stand_in_index.h"
#include "internal/testing/nodetest/straggler_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

TEST_F(Stragglers, OfEveryState_KeepTheirOffsetsLeasesAndCountsThroughEveryChange) {
  begin_freeing(3);
  produce(2);
  const MessageId reminder = accept(parent, 1, delayed_by(24h))->id;
  const std::vector<api::LeasedMessage> jobs = take(parent, 2, 10h);
  ASSERT_THAT(jobs, SizeIs(2));
  ASSERT_TRUE(settle(parent, jobs[1], {SettleMode::nack, 10h}));
  through_every_change([&] {
    progress(parent);  // this finds that a connection was lost
    leave_behind();
    const auto left = peek(parent).messages;
    ASSERT_THAT(offsets(), ElementsAre(0, 1, 2));
    EXPECT_EQ(left[0].second.state, MessageState::leased);
    EXPECT_EQ(left[0].second.record.payload, jobs[0].record.payload);
    EXPECT_EQ(left[0].second.record.commit_time, jobs[0].record.commit_time);
    EXPECT_EQ(left[1].second.deliveries, 1U);
    EXPECT_EQ(left[1].second.state, MessageState::delayed);
    EXPECT_EQ(left[2].second.record.id, reminder);
    EXPECT_EQ(progress(parent).backlog, 3U);
  });
  EXPECT_TRUE(settle(parent, jobs[0], SettleMode::ack));
  EXPECT_TRUE(change(reminder, Offset(2), 0ms));
  EXPECT_EQ(take(parent).at(0).record.offset, Offset(2));
  EXPECT_EQ(count_in_logs(kTakenForExpired), 0U);
}

TEST_F(Stragglers, CopiedAgainAndAgain_TakeNoMoreSpaceAndThenGo) {
  begin_freeing(3);
  replicate();
  const api::LeasedMessage job = fail_one();
  for (int round = 0; round < 3; ++round) {
    leave_behind();
    for (int node = 1; node <= 3; ++node) EXPECT_LT(bytes(node), 2000U) << node;
  }
  const Offset end = owned()->log->hwm();
  c.sim.run_for(15min);
  EXPECT_EQ(files(2).hwm, end) << "an idle log copies nothing";
  Settlement late;
  late.late = true;
  ASSERT_TRUE(settle(parent, job, late));
  finish_jobs(2);
  c.sim.run_for(45s);
  EXPECT_EQ(owned()->log->oldest(), owned()->log->hwm());
  for (int node = 1; node <= 3; ++node) EXPECT_EQ(files(node).stand_ins_end, Offset(0)) << node;
}

TEST_F(Stragglers, OfAnOrderedTopic_StayAheadOfTheirKeyAfterAFailover) {
  begin_freeing(3);
  metastore::TopicSpec spec = topic_spec("payments", 1);
  spec.ordering.ordered = true;
  spec.ordering.window_ms = 30'000;
  parent = c.on(1, c.broker(1).create_topic(spec)).value();
  place(parent, 2);
  replicate();
  set(parent, &metastore::TopicPatch::keep_acked, kKeepAckedNone);
  MessageIdSource ids(5, 6);
  const auto send_keyed = [&](const std::string& key) {
    const UnixMillis now = c.machine(1).clock().wall_millis();
    ASSERT_TRUE(c.on(1, c.broker(1).produce(std::make_shared<const Message>(
                            Message{parent.incarnation, parent.name, PartitionId(0), key, now,
                                    cat(produced++, std::string(500, ' ')), ids.next(now)}))));
  };
  send_keyed("stuck");
  ASSERT_TRUE(settle(parent, take(parent).at(0), {SettleMode::nack, 10min}));
  for (int i = 1; i <= 60; ++i) {
    send_keyed(i == 30 ? "stuck" : cat("other", i));
    ack_all();
  }
  c.sim.run_for(80s);
  ASSERT_GT(owned()->log->first_segment().base, Offset(30));
  lose_owner();
  send_keyed("stuck");
  EXPECT_THAT(take(parent), IsEmpty());
  c.sim.run_for(10min);
  std::vector<std::uint64_t> order;
  for (const api::LeasedMessage& job : take(parent)) order.push_back(job.record.offset.value());
  ASSERT_THAT(order, SizeIs(3));
  EXPECT_THAT(order, ElementsAre(0, 30, order[2]));
}

TEST_F(Stragglers, LongJobThatIsLeftBehind_NoLongerCountsTheAcksAheadOfIt) {
  begin_freeing(1);
  set(parent, &metastore::TopicPatch::max_acked_ahead_per_partition, 40);
  produce(1);
  ASSERT_THAT(take(parent, 1, 10h), SizeIs(1));
  for (int round = 0; round < 4; ++round) leave_behind(2);
  EXPECT_THAT(offsets(), ElementsAre(0));
}

TEST_F(Stragglers, ChildFromTheEarliestMessage_GetsEachOnceAlsoFromAClosedParent) {
  begin_freeing(3);
  const Topic early = create_child("early");
  fail_one();
  finish_jobs(1);
  const int second = produced;
  fail_one();
  leave_behind();
  leave_behind();
  restart(2, true);
  metastore::ChildSpec spec{topic_spec("late", 1), link()};
  spec.link.from = metastore::CopyFrom::earliest;
  const Topic late = c.on(1, c.broker(1).create_child(std::move(spec))).value();
  place(late, 1);
  produce(1);
  catch_up();
  // The last finished jobs are too few to free.
  const std::vector<int> got = received(late);
  ASSERT_THAT(got, SizeIs(::testing::AllOf(::testing::Gt(2U), ::testing::Lt(10U))));
  EXPECT_THAT(std::span(got).first(2), ElementsAre(0, second));
  EXPECT_EQ(std::vector(got.begin() + 2, got.end()), numbers(got[2], produced));
  EXPECT_EQ(received(early), numbers(0, produced));
  EXPECT_EQ(count_in_logs("fan-out skipped records that had expired or were unreadable"), 0U);
}

TEST_F(Stragglers, LagOfAChild_CountsThemAndNotTheFreedOffsets) {
  begin_freeing(1);
  fail_one();
  finish_jobs(1);
  fail_one();
  leave_behind();
  const Offset kept = files(1).oldest();
  metastore::ChildSpec spec{topic_spec("later", 1), link(3'600'000)};
  spec.link.from = metastore::CopyFrom::earliest;
  ASSERT_TRUE(c.on(1, c.broker(1).create_child(std::move(spec))));
  c.sim.run_for(10s);
  const auto lag = c.on(1, c.running(1).node.backlogs().summarize(
                               {row_of(c.broker(1).view()->topics.find("later")->topic)}))
                       .topics.at(0)
                       .in_parent;
  EXPECT_EQ(lag.value().messages, files(1).hwm.minus(kept))
      << "each stand-in counts for its message";
}

TEST_F(Stragglers, OfAFanoutOnlyParent_StayIfNoChildGetsThem) {
  begin_freeing(1);
  fail_one();
  leave_behind();
  create_child("feed");
  set(parent, &metastore::TopicPatch::fanout_only, true);
  fill(4);
  c.sim.run_for(45s);
  restart(1, true);
  fill(4);
  c.sim.run_for(45s);
  EXPECT_THAT(offsets(), ElementsAre(0));
  EXPECT_LT(bytes(1), 2 * kFreedSegmentBytes);
}

TEST_F(Stragglers, BacklogBehindFinishedWork_IsNotCopiedWithThem) {
  begin_freeing(1, 3'600'000);
  fail_one();
  finish_jobs(20);
  fill(3);
  set(parent, &metastore::TopicPatch::keep_acked, kKeepAckedNone);
  c.sim.run_for(45s);
  EXPECT_GT(files(1).oldest(), Offset(0));
  EXPECT_GE(files(1).sealed->size(), 3U);
  EXPECT_LT(owned()->log->stats().log.stand_in_bytes, kFreedSegmentBytes / 2);
}

TEST_F(Stragglers, Replay_FindsThemAndSaysThatTheOtherOffsetsAreGone) {
  begin_freeing(1);
  fail_one();
  leave_behind();
  const auto replay = [&](Offset offset) {
    return c.on(1, c.broker(1).replay({parent.name, parent.incarnation, PartitionId(0), offset}));
  };
  EXPECT_THAT(replay(Offset(0)).value()->payload, ::testing::StartsWith("0 "));
  EXPECT_THAT(replay(Offset(1)).error().text(), HasSubstr("has been freed"));
  const Offset own = owned()->log->stand_ins().find(Offset(0))->own;
  EXPECT_EQ(replay(own).error().code(), Errc::gone);
  const auto stats = c.on(1, c.broker(1).partition_stats(parent.name, PartitionId(0)));
  EXPECT_EQ(stats.value().at(0).oldest_offset, files(1).oldest());
}

TEST_F(Stragglers, ConsumerStateIsLost_OnlyTheyAreDeliveredAgain) {
  begin_freeing(1);
  finish_jobs(1);
  const api::LeasedMessage first = fail_one();
  finish_jobs(1);
  const api::LeasedMessage second = fail_one();
  leave_behind();
  restart(1, true, [&] { remove_consumer_state(1); });
  c.sim.run_for(1s);
  EXPECT_EQ(progress(parent).backlog, 2U);
  const std::vector<api::LeasedMessage> again = take(parent);
  ASSERT_THAT(again, SizeIs(2));
  EXPECT_EQ(again[0].record.offset, first.record.offset);
  EXPECT_EQ(again[1].record.offset, second.record.offset);
  EXPECT_EQ(count_in_logs(kTakenForExpired), 0U);
}

TEST_F(Stragglers, Retention_CountsFromTheFirstCommitAlsoInAClosedPartition) {
  begin_freeing(1);
  set(parent, &metastore::TopicPatch::retention_ms, 1'200'000);
  const Nanos sent_at = c.sim.now();
  produce(1);
  ASSERT_THAT(take(parent, 1, 15min), SizeIs(1));
  c.sim.run_for(10min);
  leave_behind();
  restart(1, true);
  c.sim.run_for(sent_at + 19min - c.sim.now());
  EXPECT_EQ(count_in_logs(kTakenForExpired), 0U);
  restart(1, true);
  c.sim.run_for(90s);
  EXPECT_EQ(count_in_logs(kTakenForExpired), 1U);
  EXPECT_THAT(take(parent), IsEmpty());
}

TEST_F(Stragglers, ShorterRetention_CountsThemAsExpiring) {
  begin_freeing(1);
  fail_one();
  c.sim.run_for(2h);
  leave_behind();
  EXPECT_EQ(c.on(1, queues().expiring(row_of(parent), 3'600'000)).count.overdue, 1U);
}

TEST_F(Stragglers, CarriedByAnEarlierRelease_KeepTheRetentionOfTheirCarry) {
  // The retention is an hour. The reminder was carried when it was half an hour old.
  const Nanos carried_by =
      std::chrono::milliseconds(begin_recorded("carried-late").note("elapsed_ms"));
  const MessageId id = peek(parent).messages.at(0).second.record.id;
  const std::vector<std::uint64_t> carried_to = offsets();
  ASSERT_THAT(carried_to, ElementsAre(::testing::Gt(0U)));
  leave_behind();
  c.sim.run_for(carried_by + 55min - c.sim.now());
  EXPECT_EQ(offsets(), carried_to);
  EXPECT_EQ(peek(parent).messages.at(0).second.record.id, id);
  c.sim.run_for(6min);
  EXPECT_THAT(offsets(), IsEmpty());
}

TEST_F(Stragglers, ClosedPartition_CountsThemAndTheirOwnBytesOnly) {
  options.serve_http = true;  // only such a node reads the files of closed partitions
  begin_freeing(1);
  produce(1);
  ASSERT_THAT(take(parent, 1, 5min), SizeIs(1));
  leave_behind();
  set(parent, &metastore::TopicPatch::keep_acked, 3'600'000);
  c.sim.run_for(5min);
  for (int round = 0; round < 2; ++round) {
    restart(1, true);
    const messages::TopicBacklog total = backlog();
    EXPECT_EQ(total.messages, 1U);
    EXPECT_GT(total.oldest_age_ms, 0U);
  }
  EXPECT_EQ(count_in_logs(kTakenForExpired), 0U);
}

TEST_F(Stragglers, BacklogThatIsBeingConsumed_IsNotCopied) {
  begin_freeing(1);
  fill(6);
  for (auto jobs = take(parent, 1); !jobs.empty(); jobs = take(parent, 1))
    ASSERT_TRUE(settle(parent, jobs[0], SettleMode::ack));
  EXPECT_EQ(owned()->log->stats().log.stand_ins, 0U);
}

TEST_F(Stragglers, SourceOfAPausedMove_GoesOnFreeingAndTheMoveEnds) {
  begin_freeing(3);
  fail_one();
  ASSERT_TRUE(c.on(1, c.admin(1).pause_moves({std::nullopt, "", true})));
  order_move(c, parent, 3);
  leave_behind();
  ASSERT_EQ(owner_of(c, parent), 2);
  ASSERT_TRUE(c.on(1, c.admin(1).pause_moves({std::nullopt, "", false})));
  wait_until([&] { return owner_of(c, parent) == 3; });
  c.sim.run_for(1min);
  EXPECT_THAT(offsets(), ElementsAre(0));
  EXPECT_GT(files(3).stand_ins_end, Offset(0));
  EXPECT_THAT(quarantined(2), IsEmpty());
}

TEST_F(Stragglers, CopiesThatDoNotFit_AreNamedByTheRefusalAndTheDoctor) {
  begin_freeing(1, 3'600'000);
  padding = 200'000;
  send(3);
  c.sim.run_for(1s);
  const std::vector<api::LeasedMessage> jobs = take(parent, 3, 10h);
  ASSERT_THAT(jobs, SizeIs(3));
  ASSERT_TRUE(settle(parent, jobs[1], SettleMode::ack));
  ASSERT_TRUE(settle(parent, jobs[2], SettleMode::ack));
  c.sim.run_for(1min);
  c.machine(1).disk().faults.capacity_bytes = c.machine(1).disk().used_bytes() + 40'000;
  c.sim.run_for(10s);
  const Result<void> refused = produce_large();
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().text(),
              HasSubstr("orders/0, unsettled messages hold them, and their copies do not fit"));
  EXPECT_EQ(backlog().held.by, HeldSpace::By::no_room);
}

TEST_F(Stragglers, TooManyToCopyAgain_TheDoctorNamesTheOffsetOfTheFirst) {
  begin_freeing(1);
  fail_one();
  leave_behind();
  for (int i = 0; i < 20; ++i) {
    fail_one();
    produce(1);
    ack_all();
  }
  c.sim.run_for(1min);
  const HeldSpace held = backlog().held;
  EXPECT_EQ(held.by, HeldSpace::By::many);
  EXPECT_EQ(held.offset, Offset(0));
}

TEST_F(Stragglers, SmallDisk_HasSmallSegments) {
  c.machine(1).disk().faults.capacity_bytes = 16 << 20;
  begin(1);
  padding = 30'000;
  for (int i = 0; i < 20; ++i) produce(1);
  const seglog::LogViewPtr view = owned()->log->view();
  ASSERT_THAT(*view->sealed, SizeIs(4));
  EXPECT_LE(view->sealed->front().bytes, 128U << 10);
}

TEST_F(Stragglers, ManyOnASmallDisk_GoIntoSmallSegmentsToo) {
  c.machine(1).disk().faults.capacity_bytes = 32 << 20;
  begin(1);
  set(parent, &metastore::TopicPatch::keep_acked, kKeepAckedNone);
  padding = 50'000;
  for (int i = 0; i < 30; ++i) fail_one();
  for (int i = 0; i < 40; ++i) {
    produce(4);
    ack_all();
  }
  c.sim.run_for(1min);
  const seglog::LogViewPtr view = owned()->log->view();
  ASSERT_GT(view->oldest(), Offset(30));
  EXPECT_GE(view->sealed->size(), 4U);
  EXPECT_THAT(offsets(), SizeIs(30));
}

TEST_F(Stragglers, DeadLettersOnANearlyFullDisk_LeaveRoomAndArriveInSmallBatches) {
  begin_freeing(1, 3'600'000);
  const Topic dead = c.on(1, c.broker(1).create_topic(topic_spec("dead", 1))).value();
  padding = 50'000;
  for (int i = 0; i < 40; ++i) produce(1);
  for (auto jobs = take(parent); !jobs.empty(); jobs = take(parent)) {
    for (const api::LeasedMessage& job : jobs)
      ASSERT_TRUE(settle(parent, job, {SettleMode::nack, 10h}));
  }
  c.sim.run_for(1min);
  sim::SimFs& disk = c.machine(1).disk();
  disk.faults.capacity_bytes = disk.used_bytes() + 300'000;
  std::uint64_t most_used = 0;
  metastore::TopicPatch patch;
  patch.retries.max_deliveries = 1;
  patch.retries.dead_letter_topic = dead.name;
  ASSERT_TRUE(c.on(1, c.broker(1).alter_topic(parent.name, patch)));
  wait_until([&] {
    most_used = std::max(most_used, disk.used_bytes());
    return owned()->delivery->stats().backlog() == 0;
  });
  EXPECT_EQ(progress(dead).backlog, 40U);
  EXPECT_LT(most_used, disk.faults.capacity_bytes / 100 * 99);
}

TEST_F(Stragglers, DeadLettersHaveFilledTheDisk_ARedriveStillMovesThem) {
  begin_freeing(1);
  const Topic dead = c.on(1, c.broker(1).create_topic(topic_spec("dead", 1))).value();
  set(dead, &metastore::TopicPatch::keep_acked, kKeepAckedNone);
  metastore::TopicPatch patch;
  patch.retries.max_deliveries = 5;
  patch.retries.dead_letter_topic = dead.name;
  ASSERT_TRUE(c.on(1, c.broker(1).alter_topic(parent.name, patch)));
  padding = 50'000;
  for (int i = 0; i < 40; ++i, c.sim.run_for(1s)) {
    produce(1);
    ASSERT_TRUE(settle(parent, take(parent).at(0), SettleMode::reject));
  }
  c.sim.run_for(2min);
  sim::SimFs& disk = c.machine(1).disk();
  ASSERT_TRUE(disk.open("/other", OpenMode::create).value()->allocate(200U << 20U));
  disk.faults.capacity_bytes = disk.used_bytes() / 975 * 1000;
  ASSERT_TRUE(c.on(1, queues().start_redrive(row_of(dead), {})));
  c.sim.run_for(3min);
  EXPECT_EQ(progress(parent).backlog, 40U) << row_of(dead)->topic.redrives.back().problem;
}

TEST_F(Stragglers, ParentOnANearlyFullDisk_ItsDeadLettersLeaveRoomForCopies) {
  begin_freeing(1);
  create_child("audit");
  const Topic dead = c.on(1, c.broker(1).create_topic(topic_spec("dead", 1))).value();
  set(dead, &metastore::TopicPatch::keep_acked, kKeepAckedNone);
  set(parent, &metastore::TopicPatch::retries,
      metastore::RetryPatch{.max_deliveries = 5, .dead_letter_topic = dead.name});
  produce(2);
  const auto jobs = take(parent, 2, 1h);
  ASSERT_TRUE(settle(parent, jobs.at(0), SettleMode::reject));
  c.sim.run_for(1min);
  sim::SimFs& disk = c.machine(1).disk();
  ASSERT_TRUE(disk.open("/other", OpenMode::create).value()->allocate(200U << 20U));
  disk.faults.capacity_bytes = disk.used_bytes() / 964 * 1000;
  c.sim.run_for(2s);
  ASSERT_TRUE(settle(parent, jobs.at(1), SettleMode::reject));
  c.sim.run_for(5s);
  EXPECT_EQ(progress(dead).backlog, 1U);
}

TEST_F(Stragglers, RedriveHasTakenItsRoom_ChildGetsCopiesWhileItsConsumersKeepUp) {
  begin_freeing(1);
  const Topic child = create_child("later", 60'000);
  set(child, &metastore::TopicPatch::keep_acked, kKeepAckedNone);
  padding = 20'000;
  produce(200);
  sim::SimFs& disk = c.machine(1).disk();
  c.sim.run_for(40s);
  ASSERT_TRUE(disk.open("/other", OpenMode::create).value()->allocate(400U << 20U));
  disk.faults.capacity_bytes = disk.used_bytes() / 981 * 1000;
  c.sim.run_for(1min);
  EXPECT_GT(progress(child).backlog, 0U);
  EXPECT_LT(progress(child).backlog, 2 * kNearlyDrained);

  int done = 0;
  for (int round = 0; round < 600 && done < 200; ++round, c.sim.run_for(1s)) {
    for (const api::LeasedMessage& job : take(child)) {
      ASSERT_TRUE(settle(child, job, SettleMode::ack));
      ++done;
    }
  }
  EXPECT_EQ(done, 200);
}

TEST_F(Stragglers, RedriveWaitsForRoom_ReportsThatOnce) {
  begin_freeing(1);
  const Topic dead = c.on(1, c.broker(1).create_topic(topic_spec("dead", 1))).value();
  set(parent, &metastore::TopicPatch::retries,
      metastore::RetryPatch{.max_deliveries = 5, .dead_letter_topic = dead.name});
  produce(1);
  ASSERT_TRUE(settle(parent, take(parent).at(0), SettleMode::reject));
  c.sim.run_for(1min);
  sim::SimFs& disk = c.machine(1).disk();
  const auto other = disk.open("/other", OpenMode::create).value();
  ASSERT_TRUE(other->allocate(400U << 20U));
  disk.faults.capacity_bytes = disk.used_bytes() / 981 * 1000;
  c.sim.run_for(2s);
  ASSERT_TRUE(c.on(1, queues().start_redrive(row_of(dead), {})));
  for (std::uint64_t i = 1; i <= 10; ++i, c.sim.run_for(3s))
    ASSERT_TRUE(other->allocate((400U << 20U) + i * 150'000));
  EXPECT_THAT(row_of(dead)->topic.redrives.back().problem, ::testing::HasSubstr("is nearly full"));
  EXPECT_EQ(row_of(dead)->topic.redrives.back().steps, 1U);
  ASSERT_TRUE(other->truncate(0));
  c.sim.run_for(10s);
  EXPECT_EQ(row_of(dead)->topic.redrives.back().tally.moved, 1U);
}

TEST_F(Stragglers, ChildThatDoesNotFit_LeavesTheRoomThatFreeingNeeds) {
  begin_freeing(1, 3'600'000);
  padding = 50'000;
  for (int i = 0; i < 40; ++i) produce(1);
  sim::SimFs& disk = c.machine(1).disk();
  ASSERT_TRUE(replace_file(disk, "/other", Bytes(40U << 20U)));
  disk.faults.capacity_bytes = disk.used_bytes() + 2'400'000;
  const Topic child = c.on(1, c.broker(1).create_topic(topic_spec("child", 1))).value();
  metastore::LinkSpec from_earliest = link();
  from_earliest.from = metastore::CopyFrom::earliest;
  ASSERT_TRUE(c.on(1, c.broker(1).attach_child(child.name, child.incarnation, from_earliest)));
  c.sim.run_for(30s);
  EXPECT_LT(disk.used_bytes(), disk.faults.capacity_bytes / 1000 * 985);
  ASSERT_TRUE(disk.remove("/other"));
  wait_until([&] { return progress(child).backlog == 40; });
}

TEST_F(Stragglers, ProducersHaveFilledTheDisk_ALargeBatchStillReachesTheChild) {
  begin_freeing(1, 3'600'000);
  padding = 50'000;
  for (int i = 0; i < 25; ++i) produce(1);
  c.sim.run_for(1min);
  sim::SimFs& disk = c.machine(1).disk();
  ASSERT_TRUE(replace_file(disk, "/other", Bytes(40U << 20U)));
  disk.faults.capacity_bytes = disk.used_bytes() / 95 * 100;
  const Topic child = c.on(1, c.broker(1).create_topic(topic_spec("child", 1))).value();
  metastore::LinkSpec from_earliest = link();
  from_earliest.from = metastore::CopyFrom::earliest;
  ASSERT_TRUE(c.on(1, c.broker(1).attach_child(child.name, child.incarnation, from_earliest)));
  c.sim.run_for(30s);
  EXPECT_GT(progress(child).backlog, 0U);
}

class StandInsWithoutRoom : public Stragglers {
 protected:
  // Puts 300 KB of reminders before 2 MB of acked jobs, and leaves those nodes 200 KB.
  void fill_disks(const std::vector<int>& nodes) {
    begin_freeing(3, 3'600'000);
    replicate();
    MessageAttributes attributes = delayed_by(24h);
    attributes.headers = {{"large", std::string(30'000, 'x')}};
    accept(parent, 10, attributes);
    c.sim.run_for(1s);
    padding = 100'000;
    for (int i = 0; i < 4; ++i) produce(5);
    ack_all();
    c.sim.run_for(1min);
    for (const int node : nodes) {
      sim::SimFs& disk = c.machine(node).disk();
      disk.faults.capacity_bytes = disk.used_bytes() + 200'000;
    }
    c.sim.run_for(1min);
  }
};

TEST_F(StandInsWithoutRoom, OnBothFollowers_AreNotWritten) {
  fill_disks({1, 3});
  EXPECT_EQ(owned()->log->log_end(), Offset(30));
  EXPECT_TRUE(owned()->log->accepts_commits());
}

TEST_F(StandInsWithoutRoom, OnOneFollower_AreWrittenWithoutItAndFreeItsDisk) {
  fill_disks({3});
  EXPECT_GT(files(2).oldest(), Offset(10));
  EXPECT_LT(segments_in(c.machine(3), "/orders/").size(), 4U);
  EXPECT_EQ(row(parent).in_sync.size(), 3U);
}

}  // namespace
}  // namespace narad::node
