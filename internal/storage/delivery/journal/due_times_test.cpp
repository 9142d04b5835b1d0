#include "internal/storage/delivery/journal/due_times.h"

#include <gtest/gtest.h>

#include "internal/core/model/messages/attributes.h"

namespace narad::delivery {
namespace {

constexpr UnixMillis kNow(1'000'000);

TEST(WaitMsAt, DateInThePast_SubtractsTheTimeSince) {
  EXPECT_EQ(wait_ms_at(5'000, kNow.plus(-2'000), kNow), 3'000U);
  EXPECT_EQ(wait_ms_at(5'000, UnixMillis(INT64_MIN), kNow), 0U);
}

TEST(WaitMsAt, DateInTheFuture_CountsOnlyWithinTheSpreadOfTwoClocks) {
  EXPECT_EQ(wait_ms_at(5'000, kNow.plus(4'000), kNow), 9'000U);
  EXPECT_EQ(wait_ms_at(5'000, kNow.plus(4'001), kNow), 5'000U);
}

TEST(WaitMsAt, NoWaitOrTheLongest_DoesNotGrow) {
  const auto longest = static_cast<std::uint64_t>(kMessageDelayMax.count());
  EXPECT_EQ(wait_ms_at(0, kNow.plus(1'000), kNow), 0U);
  EXPECT_EQ(wait_ms_at(longest, kNow.plus(1'000), kNow), longest);
}

}  // namespace
}  // namespace narad::delivery
