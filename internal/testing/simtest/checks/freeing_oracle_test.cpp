#include "internal/testing/simtest/checks/freeing_oracle.h"

#include <gmock/gmock.h>

namespace narad::simtest {
namespace {

using namespace std::chrono_literals;

// Frees the first of the records of one message, after `prepare`, and returns the violation.
std::string verdict_on_freeing(const std::function<void(FreeingOracle&)>& prepare,
                               const FreeingOracle::Rules& rules = {}, bool carried = false) {
  FreeingOracle oracle;
  oracle.sending("jobs", 0s);
  prepare(oracle);
  oracle.freeing(
      "jobs", rules,
      {{Offset(0), 0, 10s}, {Offset(1), 0, 10s, carried ? std::optional(Offset(0)) : std::nullopt}},
      Offset(1));
  return oracle.violation();
}

TEST(FreeingOracle, FreedRecord_MustBeSettledCopiedAndOld) {
  const auto nothing = [](FreeingOracle&) {};
  const auto ack = [](FreeingOracle& oracle) { oracle.settling("jobs", 0); };
  EXPECT_THAT(verdict_on_freeing(nothing), ::testing::HasSubstr("nobody has settled it"));
  EXPECT_EQ(verdict_on_freeing(nothing, {}, true), "");
  EXPECT_EQ(verdict_on_freeing(ack), "");
  EXPECT_THAT(verdict_on_freeing(ack, {.kept = 30s}), ::testing::HasSubstr("after only 10s"));
  EXPECT_THAT(verdict_on_freeing(ack, {.children = {{"feed", Offset(0)}}}),
              ::testing::HasSubstr("feed lacks it"));
}

TEST(FreeingOracle, RecordFromBeforeTheOnlyChild_MustBeSettledByAClient) {
  const FreeingOracle::Rules late{.children = {{"feed", Offset(1)}}, .fanout_only = true};
  EXPECT_THAT(verdict_on_freeing([](FreeingOracle&) {}, late),
              ::testing::HasSubstr("nobody has settled it"));
  EXPECT_EQ(verdict_on_freeing([](FreeingOracle& oracle) { oracle.settling("jobs", 0); }, late),
            "");
}

TEST(FreeingOracle, CopyThatIsNotUploaded_DoesNotReplaceItsOriginal) {
  EXPECT_THAT(verdict_on_freeing([](FreeingOracle&) {}, {.copies_below = Offset(1)}, true),
              ::testing::HasSubstr("nobody has settled it"));
}

TEST(FreeingOracle, Delivery_IsNeitherEarlyNorAfterADeletion) {
  FreeingOracle early, deleted;
  early.delivered(early.sending("jobs", 5s), 0s);
  EXPECT_THAT(early.violation(), ::testing::HasSubstr("5s early"));
  deleted.removed(deleted.sending("jobs", 0s));
  deleted.delivered(0, 1s);
  EXPECT_THAT(deleted.violation(), ::testing::HasSubstr("after its deletion"));
}

}  // namespace
}  // namespace narad::simtest
