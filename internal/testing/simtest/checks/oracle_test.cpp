#include "internal/testing/simtest/checks/oracle.h"

#include <gtest/gtest.h>

#include "internal/testing/simtest/checks/fanout_oracle.h"

namespace narad::simtest {
namespace {

class OracleOfOneLog : public testing::Test {
 protected:
  StoredRecord accept(std::uint64_t offset) {
    const std::uint64_t id = oracle.sent("orders", log.incarnation);
    oracle.accepted(id, Nanos(0));
    StoredRecord record;
    record.offset = Offset(offset);
    record.payload = Oracle::payload(id, 20);
    oracle.seen(log, record);
    return record;
  }
  std::vector<std::string> read_back(const std::vector<StoredRecord>& records) {
    oracle.log_read(log, Offset(0), Offset(records.size()), records);
    oracle.topic_read("orders", log.incarnation, Nanos(0), Oracle::Reroutes::none);
    return oracle.violations();
  }

  const LogName log{{"orders", PartitionId(0)}, Incarnation(1)};
  Oracle oracle;
};

TEST_F(OracleOfOneLog, StoredAndNeverDelivered_IsAViolation) {
  const StoredRecord skipped = accept(0), delivered = accept(1);
  oracle.delivered(log, delivered, 1, Nanos(0), Nanos(0), Nanos(1));
  oracle.drained();
  EXPECT_EQ(read_back({skipped, delivered, accept(2)}),
            std::vector<std::string>{"message 1 of orders is stored and was never delivered"});
}

TEST_F(OracleOfOneLog, TopicIsGoneOnlyIfAskedFor_AndWholeIfItStays) {
  accept(0);
  oracle.lives_left({});
  EXPECT_EQ(oracle.violations().size(), 1u);
  oracle.topic_deleted("orders", log.incarnation);
  oracle.lives_left({});
  EXPECT_EQ(oracle.violations().size(), 1u);
  EXPECT_EQ(read_back({}).size(), 2u);
}

TEST_F(OracleOfOneLog, WipedDisk_ExcusesOnlyWhatLayOnIt) {
  oracle.lost_with_disk(log, accept(0).payload);
  accept(1);
  accept(2);
  oracle.found_on_disks(log.incarnation, {2});
  EXPECT_EQ(oracle.violations(), std::vector<std::string>{"message 3 of orders is on no disk"});
}

TEST_F(OracleOfOneLog, AcceptedGap_ExcusesItsOffsetsButNotItsMessages) {
  const StoredRecord first = accept(0);
  accept(1);
  oracle.gap_accepted(log, {Offset(1), Offset(2)});
  oracle.hole(log, Offset(1), Offset(2));
  EXPECT_TRUE(oracle.violations().empty());
  oracle.hole(log, Offset(1), Offset(3));
  oracle.hole({{"orders", PartitionId(1)}, log.incarnation}, Offset(1), Offset(2));
  EXPECT_EQ(oracle.violations().size(), 2u);
  EXPECT_TRUE(read_back({first}).back().ends_with("was accepted and is lost"));
}

TEST_F(OracleOfOneLog, OffsetBelowThePromotedWatermark_MayNotChange) {
  accept(0);
  accept(1);
  oracle.promoted(log, Offset(1));
  accept(1);
  EXPECT_TRUE(oracle.violations().empty());
  accept(0);
  EXPECT_EQ(oracle.violations().size(), 1u);
}

TEST_F(OracleOfOneLog, OffsetThatChanged_NeedsACopySetAside) {
  StoredRecord displaced = accept(0);
  oracle.promoted(log, Offset(0));
  const StoredRecord successor = accept(0);
  displaced.offset = Offset(1);
  EXPECT_EQ(read_back({successor, displaced}).size(), 1u);
  oracle.salvaging(displaced.payload, log.partition.partition, Offset(0));
  EXPECT_EQ(read_back({successor, displaced}).size(), 1u) << "no further one";
}

TEST_F(OracleOfOneLog, SalvagedMessage_MustReturnUnlessItWasDelivered) {
  const StoredRecord acked = accept(0), stranded = accept(1);
  oracle.delivered(log, acked, 1, Nanos(0), Nanos(0), Nanos(1));
  oracle.promoted(log, Offset(0));
  // The loss of other copies excuses nothing.
  oracle.lost_with_disk(log, stranded.payload);
  oracle.destroyed(stranded.payload);
  oracle.salvaging(acked.payload, log.partition.partition, Offset(0));
  oracle.salvaging(stranded.payload, log.partition.partition, Offset(1));
  EXPECT_EQ(read_back({}), std::vector<std::string>{
                               "message 2 of orders@0000000000000001 was accepted and is lost"});
}

TEST_F(OracleOfOneLog, Salvage_MayRepeatOnlyWhatLiesAboveThePromotedWatermark) {
  const StoredRecord shared = accept(0), stranded = accept(1);
  oracle.promoted(log, Offset(1));
  std::vector<StoredRecord> records{shared, stranded};
  for (StoredRecord again : {shared, stranded}) {
    oracle.salvaging(again.payload, log.partition.partition, again.offset);
    again.offset = Offset(records.size());
    records.push_back(again);
  }
  EXPECT_EQ(read_back(records),
            std::vector<std::string>{
                "message 1 of orders is stored 2 times without a reroute (in orders/0)"});
}

TEST_F(OracleOfOneLog, ResetFromTheStore_MayRepeatAnEarlierRecordOnce) {
  std::vector<StoredRecord> records{accept(0), accept(1)};
  oracle.reset_from_store(log, Offset(1));
  for (StoredRecord again : {records[0], records[1]}) {
    again.offset = Offset(records.size());
    records.push_back(again);
  }
  EXPECT_EQ(read_back(records),
            std::vector<std::string>{
                "message 2 of orders is stored 2 times without a reroute (in orders/0)"});
}

// A parent and a child with one partition each. All records have the same key.
class OracleOfOneLink : public testing::Test {
 protected:
  void attach(const std::string& epoch, std::uint64_t offset, std::int64_t delay_ms = 0) {
    Topic topic;
    topic.name = child.partition.topic;
    topic.incarnation = child.incarnation;
    topic.partitions = 1;
    topic.parent = parent.partition.topic;
    topic.attach_epoch = epoch;
    topic.attach_offsets = {Offset(offset)};
    topic.fanout_delay_ms = delay_ms;
    fanout.linked(topic, parent.incarnation);
  }
  StoredRecord commit(std::uint64_t offset, RaftIndex applied = RaftIndex(1)) {
    const std::uint64_t id = oracle.sent(parent.partition.topic, parent.incarnation);
    const StoredRecord record{Offset(offset), UnixMillis(1000), "key", Oracle::payload(id, 20)};
    fanout.committed(parent, {record, applied});
    return record;
  }
  void copy(StoredRecord record) {
    record.offset = std::exchange(child_end, child_end.next());
    fanout.committed(child, {record});
  }
  // Runs the final checks, and returns all violations as one text.
  std::string violations() {
    fanout.check();
    std::string text;
    for (const std::string& violation : oracle.violations()) text += violation + "\n";
    return text;
  }
  testing::AssertionResult reports(std::string_view part) {
    const std::string text = violations();
    if (text.find(part) != text.npos) return testing::AssertionSuccess();
    return testing::AssertionFailure() << "the violations are: " << text;
  }

  const LogName parent{{"orders", PartitionId(0)}, Incarnation(1)};
  const LogName child{{"feed", PartitionId(0)}, Incarnation(2)};
  Offset child_end{0};
  Oracle oracle;
  sim::Reach reach;
  FanoutOracle fanout{oracle, reach};
};

TEST_F(OracleOfOneLink, RepeatedCopies_AreAllowed) {
  commit(0);
  attach("a", 1);
  const StoredRecord first = commit(1), second = commit(2);
  EXPECT_FALSE(fanout.complete());
  for (const StoredRecord& record : {first, second, first}) copy(record);
  EXPECT_TRUE(fanout.complete());
  EXPECT_EQ(violations(), "");
}

TEST_F(OracleOfOneLink, RecordBelowAWrongAttachOffset_MustBeCopied) {
  attach("a", 100);
  commit(0);
  EXPECT_TRUE(reports("was never copied"));
}

TEST_F(OracleOfOneLink, FromEarliest_RequiresEveryRetainedRecord) {
  commit(0);
  attach("a", 1);
  fanout.from_earliest("a");
  EXPECT_TRUE(reports("was never copied"));
}

TEST_F(OracleOfOneLink, ForcePromote_ExcusesOnlyTheStrandedRecord) {
  attach("a", 0);
  commit(0);
  fanout.promoted(parent, Offset(0));
  EXPECT_EQ(violations(), "");
  commit(0);
  EXPECT_TRUE(reports("message 2 (orders/0 offset 0)"));
}

TEST_F(OracleOfOneLink, GapBeforeTheDetach_IsAViolation) {
  attach("a", 0);
  commit(0);
  copy(commit(1));
  fanout.unlinked("a", RaftIndex(5));
  EXPECT_TRUE(reports("overtook offset 0"));
}

TEST_F(OracleOfOneLink, CopyOfARecordAfterTheDetach_IsAViolation) {
  attach("a", 0);
  fanout.unlinked("a", RaftIndex(5));
  copy(commit(0, RaftIndex(4)));
  EXPECT_EQ(violations(), "");
  copy(commit(1, RaftIndex(5)));
  EXPECT_TRUE(reports("after the detach"));
}

TEST_F(OracleOfOneLink, CopyOfAnEarlierLink_DoesNotCountForTheNext) {
  attach("a", 0);
  copy(commit(0));
  fanout.unlinked("a", RaftIndex(5));
  attach("b", 0);
  EXPECT_TRUE(reports("was never copied"));
}

TEST_F(OracleOfOneLink, CopyWithAnotherKey_IsAViolation) {
  attach("a", 0);
  StoredRecord record = commit(0);
  record.key = "other";
  copy(record);
  EXPECT_TRUE(reports("has another key"));
}

TEST_F(OracleOfOneLink, DelayedCopy_IsDueByTheOwnersClock) {
  attach("a", 0, 500);
  const StoredRecord record = commit(0);
  fanout.owner_clock(parent) = UnixMillis(1499);
  copy(record);
  fanout.owner_clock(parent) = UnixMillis(1500);
  copy(record);
  EXPECT_EQ(violations(), "the copy of message 1 at feed/0 offset 0 arrived 1 ms early\n");
}

TEST_F(OracleOfOneLink, SkippedRecord_MustHaveExpired) {
  attach("a", 0);
  commit(0);
  commit(1);
  fanout.expired(parent, Offset(1));
  fanout.dropped(parent, {"feed", Offset(0), Offset(1), 1});
  fanout.dropped(parent, {"feed", Offset(1), Offset(2), 2});
  EXPECT_TRUE(reports("1 to 2 of orders/0 for child feed were skipped, but had not all expired"));
}

TEST_F(OracleOfOneLink, SkipThatTheMetricOmits_IsAViolation) {
  attach("a", 0);
  commit(0);
  fanout.expired(parent, Offset(1));
  fanout.dropped(parent, {"feed", Offset(0), Offset(1), 0});
  EXPECT_TRUE(reports("the metric does not count"));
}

TEST_F(OracleOfOneLink, Crash_ExcusesOnlyTheCountOfTheLastSkip) {
  attach("a", 0);
  commit(0);
  copy(commit(1));
  commit(2);
  fanout.expired(parent, Offset(3));
  fanout.cursor_after_crash(parent, "a", Offset(3));
  EXPECT_TRUE(
      reports("offset 0) for child feed (epoch a) expired without being copied or counted; 1 "));
}

TEST_F(OracleOfOneLink, CommittedRecordDisappears_IsAViolation) {
  commit(0);
  fanout.opened(parent, Offset(0));
  EXPECT_TRUE(reports("but offset 0 was committed"));
  commit(0);
  EXPECT_TRUE(reports("was committed as message 1 and is now 2"));
}

}  // namespace
}  // namespace narad::simtest
