#include <gtest/gtest.h>

#include "internal/placement/plans/messages.h"
#include "pkg/base/text.h"

namespace narad::plans {
namespace {

Result<PlanRequest> decode_copies_of(std::string_view entry) {
  std::string entries(entry);
  for (int i = 0; i < 120'000; ++i) entries += cat(",", entry);
  return decode<PlanRequest>(cat(R"({"entries":[)", entries, "]}"));
}

TEST(PlanRequestSize, BodyWithMoreValuesThanAnyPlan_IsRefusedBeforeItIsParsed) {
  const auto refused = decode_copies_of("0");
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code(), Errc::too_large);
}

TEST(PlanRequestSize, ShortestEntries_AreAccepted) {
  EXPECT_TRUE(decode_copies_of(R"({"topic":"t","partition":0,"to":"n","disk":"","pin":true})"));
}

}  // namespace
}  // namespace narad::plans
