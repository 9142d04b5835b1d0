#include "internal/placement/moves/destination/promotion_rules.h"

#include <gtest/gtest.h>

#include <chrono>

namespace narad::moves {
namespace {

using namespace std::chrono_literals;

TEST(RemainingWait, BothClocksPastTheDelay_IsZero) {
  EXPECT_EQ(remaining_wait({.here = 120s + 1ns, .at_leader = 120s + 1ns}, 120s), 0ns);
}

TEST(RemainingWait, ExactlyTheDelay_IsNotOver) {
  EXPECT_EQ(remaining_wait({.here = 120s, .at_leader = 1h}, 120s), 1ns);
  EXPECT_EQ(remaining_wait({.here = 1h, .at_leader = 120s}, 120s), 1ns);
}

TEST(RemainingWait, ClocksDiffer_FollowsTheShorterTime) {
  EXPECT_EQ(remaining_wait({.here = 20s, .at_leader = 1h}, 120s), 100s + 1ns);
  EXPECT_EQ(remaining_wait({.here = 1h, .at_leader = 50s}, 120s), 70s + 1ns);
}

TEST(RemainingWait, UnboundedHeartbeatAge_FollowsTheLocalClock) {
  EXPECT_EQ(remaining_wait({.here = 0s, .at_leader = Nanos::max()}, 120s), 120s + 1ns);
  EXPECT_EQ(remaining_wait({.here = 121s, .at_leader = Nanos::max()}, 120s), 0ns);
}

TEST(CheckForcePromote, VerifiedCopyThatReachesTheHwm_IsPromotable) {
  EXPECT_EQ(check_force_promote(true, Offset(1000), Offset(1000)), CopyVerdict::promotable);
  EXPECT_EQ(check_force_promote(true, Offset(1001), Offset(1000)), CopyVerdict::promotable);
  EXPECT_EQ(check_force_promote(true, Offset(0), Offset(0)), CopyVerdict::promotable);
}

TEST(CheckForcePromote, CopyOneRecordShort_IsBehindWhetherVerifiedOrNot) {
  EXPECT_EQ(check_force_promote(true, Offset(999), Offset(1000)), CopyVerdict::behind);
  EXPECT_EQ(check_force_promote(false, Offset(999), Offset(1000)), CopyVerdict::behind);
}

TEST(CheckForcePromote, SourceNeverReached_IsBehind) {
  EXPECT_EQ(check_force_promote(true, Offset(0), std::nullopt), CopyVerdict::behind);
  EXPECT_EQ(check_force_promote(false, Offset(1000), std::nullopt), CopyVerdict::behind);
}

TEST(CheckForcePromote, FailedVerificationOfALongEnoughCopy_IsUnverifiable) {
  EXPECT_EQ(check_force_promote(false, Offset(1000), Offset(1000)), CopyVerdict::unverifiable);
}

}  // namespace
}  // namespace narad::moves
