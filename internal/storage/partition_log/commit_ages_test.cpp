#include "internal/storage/partition_log/commit_ages.h"

#include <gtest/gtest.h>

namespace narad {
namespace {

using namespace std::chrono_literals;

TEST(CommitAges, ClockSteps_DoNotChangeTheAges) {
  CommitAges ages;
  ages.reset(Offset(5), 10s);
  ages.add(Offset(6), UnixMillis(20'000), 20s);
  ages.add(Offset(7), UnixMillis(9'030'000), 30s);
  ages.add(Offset(8), UnixMillis(9'040'000), 40s);
  ages.add(Offset(9), UnixMillis(50'000), 50s);
  EXPECT_EQ(ages.least_age(Offset(4), UnixMillis(99'000'000), 100s), 90s);
  EXPECT_EQ(ages.least_age(Offset(5), UnixMillis(20'000), 100s), 80s);
  EXPECT_EQ(ages.least_age(Offset(6), UnixMillis(9'030'000), 100s), 69'750ms);
  EXPECT_EQ(ages.least_age(Offset(8), UnixMillis(50'000), 100s), 50s);
}

TEST(CommitAges, CommitTimeStandsStillForAnHour_AgesAreNearAndNeverTooHigh) {
  CommitAges ages;
  const UnixMillis stuck(99'000'000);
  for (std::uint32_t i = 0; i < 3'600; ++i) ages.add(Offset(i + 1), stuck, i * 1s);
  for (std::uint32_t i = 0; i < 3'600; ++i) {
    const Nanos age = ages.least_age(Offset(i), stuck, 1h);
    ASSERT_LE(age, 1h - i * 1s);
    ASSERT_GE(age, 1h - i * 1s - 2min);
  }
}

}  // namespace
}  // namespace narad
