// Tests whose turn it is, through the lease table.
#include <algorithm>
#include <map>

#include "internal/storage/delivery/table_for_test.h"

namespace narad::delivery {
namespace {

// Takes one lease at a time. The records below `failing` are nacked, and the others acked.
Offsets work_through(Bench& b, std::uint64_t failing, int deliveries) {
  Offsets seen;
  for (; deliveries > 0; --deliveries) {
    const Lease lease = b.one();
    seen.push_back(lease.offset.value());
    EXPECT_EQ(seen.back() < failing ? b.table.nack(b.now, lease) : b.ack(lease),
              SettleStatus::done);
  }
  return seen;
}

TEST(Turns, OneFailingRecord_AlternatesWithTheFreshOnes) {
  Bench b(4);
  EXPECT_EQ(work_through(b, 1, 9), (Offsets{0, 0, 1, 0, 2, 0, 3, 0, 0}));
}

TEST(Turns, ManyFailingRecords_ShareHalfOfTheDeliveries) {
  Bench b(10'000);
  work_through(b, 10, 80);
  std::map<std::uint64_t, int> times;
  for (const std::uint64_t offset : work_through(b, 10, 200))
    ++times[std::min<std::uint64_t>(offset, 10)];
  EXPECT_EQ(times[10], 100);
  for (std::uint64_t offset = 0; offset < 10; ++offset) EXPECT_EQ(times[offset], 10) << offset;
}

TEST(Turns, FirstRetry_DoesNotWaitForTheRoundOfRepeatedFailures) {
  Bench b(10'000);
  work_through(b, 500, 2000);
  Lease fresh = b.one();
  if (fresh.offset < Offset(500)) fresh = b.one();
  ASSERT_GE(fresh.offset, Offset(500));
  ASSERT_EQ(b.table.nack(b.now, fresh), SettleStatus::done);
  EXPECT_EQ(std::ranges::count(work_through(b, 500, 4), fresh.offset.value()), 1);
}

TEST(Turns, OneLeaseAtATime_KeepsTheOrder) {
  Bench b(4);
  b.caps.in_flight_max = 1;
  EXPECT_EQ(work_through(b, 1, 4), (Offsets{0, 0, 0, 0}));
  EXPECT_EQ(work_through(b, 0, 4), (Offsets{0, 1, 2, 3}));
}

TEST(Turns, LeaseThatReachedNoConsumer_IsNextAgain) {
  Bench b(100);
  work_through(b, 3, 12);
  for (int i = 0; i < 8; ++i) {
    const Lease lease = b.one();
    ASSERT_EQ(b.table.release(b.now, lease), SettleStatus::done);
    EXPECT_EQ(work_through(b, 3, 1), Offsets{lease.offset.value()});
  }
}

TEST(Turns, RecordThatAConsumerKeepsReleasing_HoldsUpNoOther) {
  Bench b(2);
  Offsets seen;
  for (int i = 0; i < 3; ++i) {
    const Lease lease = b.one();
    seen.push_back(lease.offset.value());
    ASSERT_EQ(b.table.pass(b.now, lease), SettleStatus::done);
  }
  EXPECT_EQ(std::ranges::count(seen, 1u), 1);
}

}  // namespace
}  // namespace narad::delivery
