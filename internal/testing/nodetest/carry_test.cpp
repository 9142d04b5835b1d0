// The carried copies that a cluster at feature level 13 has left, and the search for them.
#include "internal/testing/nodetest/straggler_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using ::testing::IsEmpty;

class CarriedRecords : public Freeing {
 protected:
  std::vector<StoredRecord> unsettled() {
    std::vector<StoredRecord> all;
    for (const auto& [partition, found] : peek(parent).messages) all.push_back(found.record);
    return all;
  }
  // Starts a node whose only unsettled message stands beside its copy. Returns the two records.
  std::vector<StoredRecord> begin_after_crash(std::string_view name) {
    begin_recorded(name);
    std::vector<StoredRecord> both = unsettled();
    EXPECT_EQ(both.size(), 2U);
    EXPECT_EQ(first_offset(both.at(1).attributes, both.at(1).offset), both.at(0).offset);
    return both;
  }
  Result<void> ack_late(Offset offset, std::uint64_t nonce) {
    Settlement late;
    late.late = true;
    const ReceiptHandle handle{PartitionId(0), offset, nonce};
    return c.on(1, c.broker(1).settle(parent.name, parent.incarnation, handle, late));
  }
};

TEST_F(CarriedRecords, Reminder_IsFoundAtItsOldOffsetsAndKeepsANewDueTime) {
  const Offset between(begin_recorded("carried-twice").note("between"));
  const MessageId moved = unsettled().at(0).id;
  ASSERT_GT(files(1).oldest(), between);
  ASSERT_TRUE(change(moved, Offset(0), 2h));
  ASSERT_TRUE(change(unsettled().at(1).id, between, std::nullopt));
  finish_jobs(2);
  c.sim.run_for(40s);
  restart(1, false);
  const messages::PeekedMessages left = peek(parent);
  ASSERT_EQ(left.messages.size(), 1U);
  EXPECT_EQ(left.messages[0].second.record.id, moved);
  EXPECT_GT(left.messages[0].second.wait_ms, 7'000'000U);
}

TEST_F(CarriedRecords, Reminders_ComeOnTime) {
  begin_recorded("carried-twice");
  c.sim.run_for(59min - c.sim.now());
  EXPECT_THAT(take(parent), IsEmpty());
  c.sim.run_for(2min);
  EXPECT_EQ(take(parent).size(), 2U);
}

TEST_F(CarriedRecords, ReminderThatIsNotYetFreed_IsFoundAtItsOldOffset) {
  begin_recorded("carried-not-freed");
  ASSERT_EQ(files(1).oldest(), Offset(0));
  const StoredRecord copy = unsettled().at(0);
  ASSERT_GT(copy.offset, Offset(0));
  EXPECT_TRUE(change(copy.id, Offset(0), std::nullopt));
  EXPECT_THAT(unsettled(), IsEmpty());
}

TEST_F(CarriedRecords, CrashDuringTheCarry_DeleteOfTheOriginalTakesBothRecords) {
  const StoredRecord original = begin_after_crash("carry-crash-reminder").at(0);
  ASSERT_TRUE(change(original.id, original.offset, std::nullopt));
  EXPECT_THAT(unsettled(), IsEmpty());
}

TEST_F(CarriedRecords, CrashDuringTheCarry_DeleteOfTheCopyTakesBothRecords) {
  const StoredRecord copy = begin_after_crash("carry-crash-reminder").at(1);
  ASSERT_TRUE(change(copy.id, copy.offset, std::nullopt));
  EXPECT_THAT(unsettled(), IsEmpty());
}

// The original has no delay.
TEST_F(CarriedRecords, CrashDuringTheCarry_RescheduleOfAPostponedJobTakesBothRecords) {
  const MessageId id = begin_after_crash("carry-crash-postponed").at(0).id;
  c.sim.run_for(6min);
  ASSERT_TRUE(change(id, Offset(0), 1h));
  EXPECT_THAT(take(parent), IsEmpty());
}

// The original at offset 0 had an id, and that at offset 1 had none.
TEST_F(CarriedRecords, LateAck_FinishesASnoozedJobOnlyWithItsOwnHandle) {
  const Recording recording = begin_recorded("carried-jobs");
  ASSERT_GT(files(1).oldest(), Offset(1));
  for (const std::uint64_t job : {0U, 1U}) {
    const std::uint64_t nonce = recording.note(cat("nonce", job));
    EXPECT_EQ(ack_late(Offset(job), nonce ^ (std::uint64_t{1} << 40U)).error().code(), Errc::gone);
    EXPECT_TRUE(ack_late(Offset(job), nonce));
    EXPECT_EQ(unsettled().size(), 1 - job);
  }
}

class CarryAndBacklog : public Stragglers {
 protected:
  // Puts two reminders, whose ids have no time, before a backlog of such messages.
  void SetUp() override {
    begin_freeing(1, 3'600'000);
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
