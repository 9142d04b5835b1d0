#include "internal/storage/partitions/slow_syncs.h"

#include <gtest/gtest.h>

namespace narad::storage {
namespace {

using namespace std::chrono_literals;

void add_period(SlowSyncs& syncs, int slow, int fast, std::uint64_t bytes_of_each = 100) {
  for (int i = 0; i < slow + fast; ++i) syncs.add(i < slow ? 400ms : 2ms, bytes_of_each);
  syncs.end_period();
}

TEST(SlowSyncs, MostAreSlow_CountsUntilAPeriodInWhichTheyAreNot) {
  SlowSyncs syncs;
  add_period(syncs, 3, 2);
  add_period(syncs, 0, 0);
  add_period(syncs, 1, 0);
  EXPECT_EQ(syncs.slow_for(), 10s);
  add_period(syncs, 2, 2);
  EXPECT_EQ(syncs.slow_for(), 0s);
}

TEST(SlowSyncs, VolumeAtTheLimitOfItsRates_IsNotSlow) {
  SlowSyncs syncs;
  add_period(syncs, 20, 0, 8U << 20U);
  EXPECT_EQ(syncs.slow_for(), 0s);
  add_period(syncs, 2000, 0);
  EXPECT_EQ(syncs.slow_for(), 0s);
}

}  // namespace
}  // namespace narad::storage
