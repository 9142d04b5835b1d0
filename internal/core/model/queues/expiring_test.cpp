#include "internal/core/model/queues/expiring.h"

#include <gtest/gtest.h>

namespace narad {
namespace {

// At the time 1000, these are 900, 500 and 100 ms old.
std::vector<DatedSegment> three_segments() {
  return {
      {Offset(10), UnixMillis(100)}, {Offset(20), UnixMillis(500)}, {Offset(30), UnixMillis(900)}};
}

TEST(CountExpiring, OldSegments_CountWithoutTheirAckedRecords) {
  const UnsettledRecords records{{Offset(4), Offset(30)}, {{Offset(8), Offset(12)}}, {}};
  const auto overdue = [&](std::int64_t retention_ms) {
    return count_expiring(records, three_segments(), UnixMillis(1000), retention_ms).overdue;
  };
  EXPECT_EQ(overdue(INT64_MAX), 0u);
  EXPECT_EQ(overdue(900), 0u);
  EXPECT_EQ(overdue(899), 4u);
  EXPECT_EQ(overdue(499), 12u);
  EXPECT_EQ(overdue(99), 22u);
}

TEST(CountExpiring, YoungSegment_KeepsTheOlderOnesAfterIt) {
  std::vector<DatedSegment> segments = three_segments();
  segments[0].written = UnixMillis(2000);
  EXPECT_EQ(count_expiring({{Offset(0), Offset(30)}, {}, {}}, segments, UnixMillis(1000), 1),
            ExpiringCount());
}

TEST(CountExpiring, DelayedRecord_CountsOnceIfItsSegmentEndsBeforeItIsDue) {
  const UnsettledRecords records{
      {Offset(0), Offset(30)},
      {},
      {{Offset(1), 9999}, {Offset(11), 100}, {Offset(12), 101}, {Offset(21), 101}}};
  EXPECT_EQ(count_expiring(records, three_segments(), UnixMillis(1000), 600),
            (ExpiringCount{.overdue = 10, .delayed = 1}));
}

}  // namespace
}  // namespace narad
