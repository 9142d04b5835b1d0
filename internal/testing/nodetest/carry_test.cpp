// Carries, which a cluster makes at feature level 13, and the search for carried copies. With three
// nodes, node 2 owns the partition.
#include "internal/testing/nodetest/freeing_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

TEST_F(Freeing, CarriedReminder_IsFoundAtItsOldOffsetAndKeepsANewDueTime) {
  begin_carrying(1);
  const MessageId moved = accept(parent, 1, delayed_by(1h))->id;
  const MessageId deleted = accept(parent, 1, delayed_by(1h))->id;
  finish_jobs(2);
  c.sim.run_for(40s);
  ASSERT_GT(files(1).oldest(), Offset(1));
  ASSERT_TRUE(change(moved, Offset(0), 2h));
  ASSERT_TRUE(change(deleted, Offset(1), std::nullopt));
  finish_jobs(2);
  c.sim.run_for(40s);
  restart(1, false);
  const messages::PeekedMessages left = peek(parent);
  ASSERT_EQ(left.messages.size(), 1U);
  EXPECT_EQ(left.messages[0].second.record.id, moved);
  EXPECT_GT(left.messages[0].second.wait_ms, 7'000'000U);
}

TEST_F(Freeing, ReminderThatIsCarriedAndNotYetFreed_IsFoundAtItsOldOffset) {
  begin_carrying(1);
  const MessageId id = accept(parent, 1, delayed_by(1h))->id;
  set(parent, &metastore::TopicPatch::keep_acked, 3'600'000);
  finish_jobs(2);
  c.machine(1).blocking().latency_min = 100ms;
  metastore::TopicPatch patch;
  patch.keep_acked = kKeepAckedNone;
  ASSERT_TRUE(c.on(1, c.broker(1).alter_topic("orders", patch)));
  const auto open = c.running(1).node.partitions().find_open({"orders", PartitionId(0)});
  wait_until([&] { return open->delivery->stats().frontier > Offset(0); });
  ASSERT_EQ(open->log->oldest(), Offset(0));
  EXPECT_TRUE(change(id, Offset(0), std::nullopt));
  EXPECT_THAT(peek(parent).messages, IsEmpty());
}

TEST_F(Freeing, CrashDuringACarry_DeleteAtEitherOffsetTakesBothRecords) {
  begin_carrying(1, 3'600'000);
  for (const std::size_t named : {0U, 1U}) {
    SCOPED_TRACE(named);
    const MessageId id = accept(parent, 1, delayed_by(1h))->id;
    ASSERT_NO_FATAL_FAILURE(crash_during_a_carry());
    ASSERT_TRUE(change(id, peek(parent).messages.at(named).second.record.offset, std::nullopt));
    ASSERT_THAT(peek(parent).messages, IsEmpty());
  }
}

// Its record has no delay.
TEST_F(Freeing, CrashDuringACarry_RescheduleOfAPostponedJobTakesBothRecords) {
  begin_carrying(1, 3'600'000);
  const MessageId id = accept(parent, 1)->id;
  ASSERT_TRUE(change(id, std::nullopt, 5min));
  ASSERT_NO_FATAL_FAILURE(crash_during_a_carry());
  c.sim.run_for(6min);
  ASSERT_TRUE(change(id, Offset(0), 1h));
  EXPECT_THAT(take(parent), IsEmpty());
}

// The request begins at every moment of a carry that a slow disk draws out.
TEST_F(Freeing, DeleteOrPurgeThatRacesWithACarry_Holds) {
  begin_carrying(1);
  for (int step = 0; step < 24; ++step) {
    SCOPED_TRACE(step);
    set(parent, &metastore::TopicPatch::keep_acked, 3'600'000);
    const MessageId id = accept(parent, 1, delayed_by(24h))->id;
    finish_jobs(2);
    c.machine(1).blocking().latency_min = 100ms;
    metastore::TopicPatch patch;
    patch.keep_acked = kKeepAckedNone;
    ASSERT_TRUE(c.on(1, c.broker(1).alter_topic("orders", patch)));
    c.sim.run_for(step / 2 * 150ms);
    if (step % 2 == 0) {
      ASSERT_TRUE(change(id, std::nullopt, std::nullopt));
    } else {
      ASSERT_TRUE(c.on(1, queues().purge(row_of(parent), {})));
    }
    c.machine(1).blocking().latency_min = 0ms;
    c.sim.run_for(5s);
    ASSERT_THAT(peek(parent).messages, IsEmpty());
  }
}

TEST_F(Freeing, ReminderThatWasDueSoon_IsCarriedOnceItIsRescheduled) {
  begin_carrying(1);
  const MessageId id = accept(parent, 1, delayed_by(50s))->id;
  finish_jobs(3);
  c.sim.run_for(5s);
  ASSERT_EQ(files(1).oldest(), Offset(0));
  ASSERT_TRUE(change(id, std::nullopt, 24h));
  c.sim.run_for(5s);
  EXPECT_GT(files(1).oldest(), Offset(0));
}

class CarriedJob : public Freeing {
 protected:
  // Takes the only ready job, snoozes it, and lets it be carried and its record be freed.
  api::LeasedMessage snooze_and_carry() {
    const api::LeasedMessage job = take(parent).at(0);
    EXPECT_TRUE(settle(parent, job, {SettleMode::release, 10min}));
    finish_jobs(2);
    c.sim.run_for(40s);
    EXPECT_GT(files(1).oldest(), job.handle.offset);
    return job;
  }
  Result<void> ack_late(const api::LeasedMessage& job) {
    Settlement late;
    late.late = true;
    return settle(parent, job, late);
  }
};

TEST_F(CarriedJob, LateAck_FinishesItAfterARestartAndOnlyWithItsOwnHandle) {
  begin_carrying(1);
  for (const bool has_id : {true, false}) {
    has_id ? void(accept(parent, 1)) : void(produce(1));
    c.sim.run_for(1s);
    const api::LeasedMessage job = snooze_and_carry();
    restart(1, true);
    api::LeasedMessage other = job;
    other.handle.nonce ^= std::uint64_t{1} << 40U;
    EXPECT_EQ(ack_late(other).error().code(), Errc::gone);
    EXPECT_TRUE(ack_late(job));
    EXPECT_THAT(peek(parent).messages, IsEmpty());
  }
}

TEST_F(CarriedJob, LateAckOfACopy_FinishesTheNextCopy) {
  begin_carrying(1);
  accept(parent, 1);
  c.sim.run_for(1s);
  snooze_and_carry();
  c.sim.run_for(10min);
  EXPECT_TRUE(ack_late(snooze_and_carry()));
  EXPECT_THAT(peek(parent).messages, IsEmpty());
}

// The ack begins at every moment of a carry that a slow disk draws out.
TEST_F(CarriedJob, LateAckThatRacesWithTheCarry_Holds) {
  begin_carrying(1);
  for (int step = 0; step < 24; ++step) {
    SCOPED_TRACE(step);
    set(parent, &metastore::TopicPatch::keep_acked, 3'600'000);
    accept(parent, 1);
    c.sim.run_for(1s);
    const api::LeasedMessage job = take(parent).at(0);
    ASSERT_TRUE(settle(parent, job, {SettleMode::release, 1h}));
    finish_jobs(2);
    c.machine(1).blocking().latency_min = 100ms;
    metastore::TopicPatch patch;
    patch.keep_acked = kKeepAckedNone;
    ASSERT_TRUE(c.on(1, c.broker(1).alter_topic("orders", patch)));
    c.sim.run_for(step * 150ms);
    ASSERT_TRUE(ack_late(job));
    c.machine(1).blocking().latency_min = 0ms;
    c.sim.run_for(5s);
    ASSERT_THAT(peek(parent).messages, IsEmpty());
  }
}

TEST_F(Freeing, MessageInABackoff_IsNotCarriedAndIsNamed) {
  begin_carrying(1);
  produce(1);
  Settlement later(SettleMode::nack);
  later.delay = 1h;
  ASSERT_TRUE(settle(parent, take(parent).at(0), later));
  finish_jobs(3);
  c.sim.run_for(40s);
  const messages::TopicBacklog total = backlog();
  EXPECT_EQ(files(1).oldest(), Offset(0));
  EXPECT_EQ(total.held.by, HeldSpace::By::message);
  EXPECT_GT(total.held.bytes, 2 * kFreedSegmentBytes);
  EXPECT_GT(total.finished_bytes, 2 * kFreedSegmentBytes);
}

TEST_F(Freeing, ManyRemindersBeforeLevel14_StayAndAreNamed) {
  begin_carrying(1);
  accept(parent, 300, delayed_by(30min));
  c.sim.run_for(1s);
  finish_jobs(1);
  c.sim.run_for(40s);
  EXPECT_EQ(backlog().held.by, HeldSpace::By::delayed);
}

class Carry : public QueueTest {
 protected:
  void begin_carrying(int nodes) {
    options.log.segment_bytes = 8 << 10;
    options.release = {"0.14.0", kStragglersFeatureLevel - 1};
    padding = 500;
    begin(nodes);
    wait_until([&] { return c.broker(1).view()->feature_level >= kFreeingFeatureLevel; });
    if (nodes > 1) replicate();
    set(parent, &metastore::TopicPatch::keep_acked, 3'600'000);
  }
  std::shared_ptr<storage::OpenPartition> owned() {
    return c.running(owner_of(c, parent)).node.partitions().find_open({"orders", PartitionId(0)});
  }
  void finish_jobs(int count) {
    for (int i = 0; i < count; i += 5) produce(5);
    for (const api::LeasedMessage& job : take(parent))
      ASSERT_TRUE(settle(parent, job, SettleMode::ack));
  }
  MessageId remind() {
    const MessageId id = accept(parent, 1, delayed_by(10min))->id;
    c.sim.run_for(1s);
    return id;
  }
  Result<void> change(MessageId id, Offset offset, std::optional<std::chrono::milliseconds> delay) {
    return c.on(1, queues().change(row_of(parent), {id, PartitionId(0), offset}, delay));
  }
  std::vector<std::uint64_t> unsettled() {
    std::vector<std::uint64_t> offsets;
    for (const auto& [partition, found] : peek(parent).messages)
      offsets.push_back(found.record.offset.value());
    return offsets;
  }
};

class CarryInDoubt : public Carry {
 protected:
  void SetUp() override { begin_carrying(3); }
  // The copies begin a segment, so the owner does not withdraw them.
  void fail_a_carry() {
    finish_jobs(30);
    ASSERT_TRUE(c.on(2, owned()->log->seal()));
    owned()->role->call_followers();
    c.sim.run_for(2s);
    first_copy = owned()->log->hwm().value();
    for (const int node : {1, 3})
      c.machine(node).disk().fail_call(sim::FsCall::pwrite, 1, true, ENOSPC, "p00000/0");
    set(parent, &metastore::TopicPatch::keep_acked, kKeepAckedNone);
    c.sim.run_for(20s);
    ASSERT_EQ(owned()->log->hwm().value(), first_copy);
    ASSERT_GT(owned()->log->log_end().value(), first_copy);
    // A node's reserve has room for the marker that follows a withdrawal.
    c.machine(2).disk().set_watch([this](sim::FsCall call, const std::string& path) {
      if (call != sim::FsCall::truncate || path.find("p00000/0") == std::string::npos) return;
      for (const int node : {1, 3}) {
        c.machine(node).disk().clear_failures();
        c.machine(node).disk().fail_call(sim::FsCall::pwrite, 2, true, ENOSPC, "p00000/0");
      }
    });
  }
  void commit_the_copies() {
    c.machine(2).disk().set_watch({});
    for (const int node : {1, 3}) c.machine(node).disk().clear_failures();
    wait_until([&] { return owned()->log->hwm().value() > first_copy; });
  }
  void make_room() {
    c.machine(2).disk().set_watch({});
    for (const int node : {1, 3}) c.machine(node).disk().clear_failures();
    c.sim.run_for(20s);
  }
  Result<void> ack_late(const api::LeasedMessage& job) {
    Settlement late;
    late.late = true;
    return settle(parent, job, late);
  }

  std::uint64_t first_copy = 0;
};

TEST_F(CarryInDoubt, CopiesAreCommittedLater_TheyReplaceTheOriginals) {
  const MessageId id = remind();
  ASSERT_NO_FATAL_FAILURE(fail_a_carry());
  commit_the_copies();
  EXPECT_THAT(unsettled(), ElementsAre(first_copy));
  c.sim.run_for(10s);
  EXPECT_GT(owned()->log->oldest(), Offset(0));
  EXPECT_TRUE(change(id, Offset(0), std::nullopt));
  EXPECT_THAT(unsettled(), IsEmpty());
}

TEST_F(CarryInDoubt, Purge_FreesTheSpaceAndTakesTheCopies) {
  remind();
  ASSERT_NO_FATAL_FAILURE(fail_a_carry());
  const auto purged = c.on(1, queues().purge(row_of(parent), {}));
  ASSERT_TRUE(purged) << purged.error().text();
  c.sim.run_for(10s);
  for (int node = 1; node <= 3; ++node)
    EXPECT_EQ(segments_in(c.machine(node), "/orders/").size(), 1U) << node;
  make_room();
  EXPECT_THAT(unsettled(), IsEmpty());
}

TEST_F(CarryInDoubt, DeletedMessage_StaysAwayAfterAFailoverAndTheOtherIsCarried) {
  const MessageId id = remind();
  remind();
  ASSERT_NO_FATAL_FAILURE(fail_a_carry());
  ASSERT_TRUE(change(id, Offset(0), std::nullopt));
  make_room();
  lose_owner();
  EXPECT_THAT(unsettled(), ElementsAre(first_copy));
}

TEST_F(CarryInDoubt, DeletedMessage_StaysAwayAfterAnOrderlyRestart) {
  const MessageId id = remind();
  ASSERT_NO_FATAL_FAILURE(fail_a_carry());
  ASSERT_TRUE(change(id, Offset(0), std::nullopt));
  restart(2, true, [&] {
    for (const int node : {1, 3}) c.machine(node).disk().clear_failures();
  });
  c.sim.run_for(20s);
  EXPECT_THAT(unsettled(), IsEmpty());
}

TEST_F(CarryInDoubt, DeletedMessage_StaysAwayAfterAllNodesCrash) {
  const MessageId id = remind();
  ASSERT_NO_FATAL_FAILURE(fail_a_carry());
  ASSERT_TRUE(change(id, Offset(0), std::nullopt));
  for (const int node : {1, 2, 3}) c.machine(node).kill(sim::Machine::Kill::power_cut);
  for (const int node : {1, 2, 3}) c.machine(node).boot();
  make_room();
  EXPECT_THAT(unsettled(), IsEmpty());
}

TEST_F(CarryInDoubt, DeletedMessageThatIsDue_ReachesNoWaitingConsumer) {
  const MessageId id = remind();
  ASSERT_NO_FATAL_FAILURE(fail_a_carry());
  ASSERT_TRUE(change(id, Offset(0), std::nullopt));
  c.sim.run_for(11min);
  for (const int node : {1, 3}) c.machine(node).disk().clear_failures();
  api::ConsumeRequest request;
  request.topic = parent.name;
  request.incarnation = parent.incarnation;
  request.wait = 20s;
  EXPECT_THAT(c.on(2, c.broker(2).consume(std::move(request))).value(), IsEmpty());
}

TEST_F(CarryInDoubt, RescheduledMessage_KeepsItsNewDueTime) {
  const MessageId id = remind();
  ASSERT_NO_FATAL_FAILURE(fail_a_carry());
  ASSERT_TRUE(change(id, Offset(0), 2h));
  make_room();
  const messages::PeekedMessages left = peek(parent);
  ASSERT_EQ(left.messages.size(), 1U);
  EXPECT_GT(left.messages[0].second.wait_ms, 7'000'000U);
}

TEST_F(CarryInDoubt, LateAcks_FinishASnoozedJobAndOneThatWasNotCarried) {
  accept(parent, 1);
  c.sim.run_for(1s);
  const api::LeasedMessage snoozed = take(parent).at(0);
  ASSERT_TRUE(settle(parent, snoozed, {SettleMode::release, 10min}));
  finish_jobs(30);
  produce(1);
  const api::LeasedMessage slow = take(parent, 1, 10s).at(0);
  ASSERT_NO_FATAL_FAILURE(fail_a_carry());
  EXPECT_TRUE(ack_late(slow));
  EXPECT_TRUE(ack_late(snoozed));
  commit_the_copies();
  EXPECT_THAT(unsettled(), IsEmpty());
}

TEST_F(CarryInDoubt, FreeingIsTurnedOffBeforeTheOriginalsGo_ALateAckFindsTheCopy) {
  accept(parent, 1);
  c.sim.run_for(1s);
  const api::LeasedMessage snoozed = take(parent).at(0);
  ASSERT_TRUE(settle(parent, snoozed, {SettleMode::release, 10min}));
  ASSERT_NO_FATAL_FAILURE(fail_a_carry());
  set(parent, &metastore::TopicPatch::keep_acked, 0);
  commit_the_copies();
  EXPECT_THAT(unsettled(), ElementsAre(first_copy));
  EXPECT_TRUE(ack_late(snoozed));
  EXPECT_THAT(unsettled(), IsEmpty());
}

TEST_F(CarryInDoubt, OriginalThatBecomesDue_KeepsItsLeaseAndIsDeliveredOnce) {
  remind();
  ASSERT_NO_FATAL_FAILURE(fail_a_carry());
  c.sim.run_for(10min);
  const api::LeasedMessage job = take(parent, 1, 5min).at(0);
  commit_the_copies();
  c.sim.run_for(10s);
  EXPECT_TRUE(settle(parent, job, SettleMode::ack));
  EXPECT_THAT(unsettled(), IsEmpty());
}

class CarryWithoutRoom : public Carry {
 protected:
  // Puts 300 KB of reminders before 2 MB of acked jobs, and leaves those nodes 200 KB.
  void fill_disks(const std::vector<int>& nodes) {
    begin_carrying(3);
    MessageAttributes attributes = delayed_by(24h);
    attributes.headers = {{"large", std::string(30'000, 'x')}};
    accept(parent, 10, attributes);
    c.sim.run_for(1s);
    padding = 100'000;
    finish_jobs(20);
    c.sim.run_for(1min);
    for (const int node : nodes) {
      sim::SimFs& disk = c.machine(node).disk();
      disk.faults.capacity_bytes = disk.used_bytes() + 200'000;
    }
    c.sim.run_for(1min);
  }
};

TEST_F(CarryWithoutRoom, OnBothFollowers_DoesNotBegin) {
  fill_disks({1, 3});
  EXPECT_EQ(owned()->log->log_end(), Offset(30));
  EXPECT_TRUE(owned()->log->accepts_commits());
}

TEST_F(CarryWithoutRoom, OnOneFollower_GoesOnWithoutItAndFreesItsDisk) {
  fill_disks({3});
  EXPECT_GT(owned()->log->oldest(), Offset(10));
  EXPECT_LT(segments_in(c.machine(3), "/orders/").size(), 4U);
  EXPECT_EQ(row(parent).in_sync.size(), 3U);
}

class CarryAndBacklog : public Carry {
 protected:
  // Puts two reminders, whose ids have no time, before a backlog of such messages.
  void SetUp() override {
    begin_carrying(1);
    for (int i = 0; i < 100; ++i) {
      const UnixMillis now = c.machine(1).clock().wall_millis();
      MessageAttributes attributes;
      if (i < 2) attributes.delay = {now.plus(86'400'000), 24h};
      const Message message{parent.incarnation,
                            parent.name,
                            PartitionId(0),
                            "",
                            now,
                            std::string(300'000, 'x'),
                            id_of(i),
                            encode_attributes(attributes)};
      ASSERT_TRUE(c.on(1, c.broker(1).produce(std::make_shared<const Message>(message))));
      c.sim.run_for(100ms);
    }
  }
  static MessageId id_of(int number) {
    return parse_message_id(cat("00000000-0000-4000-8000-000000000", 100 + number)).value();
  }
  std::uint64_t reads_to_delete(int number) {
    const auto reads = [&] {
      const PartitionStats stats = owned()->log->stats();
      return stats.reads_cached + stats.reads_disk;
    };
    const std::uint64_t before = reads();
    EXPECT_TRUE(change(id_of(number), Offset(static_cast<std::uint64_t>(number)), std::nullopt));
    return reads() - before;
  }
};

TEST_F(CarryAndBacklog, DeleteByPosition_DoesNotReadWhatThisOwnerHasCommitted) {
  EXPECT_LT(reads_to_delete(0), 10U);
}

TEST_F(CarryAndBacklog, DeleteByPosition_ContinuesItsSearchAfterARestartAndThenNeedsNone) {
  restart(1, true);
  c.sim.run_for(5s);
  c.machine(1).blocking().latency_min = 200ms;
  int attempts = 1;
  while (!change(id_of(0), Offset(0), 2h)) ASSERT_LT(++attempts, 20);
  EXPECT_GT(attempts, 1);
  EXPECT_LT(reads_to_delete(1), 10U);
}

}  // namespace
}  // namespace narad::node
