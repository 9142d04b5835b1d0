#include "internal/simtest/oracle.h"

#include <gtest/gtest.h>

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

}  // namespace
}  // namespace narad::simtest
