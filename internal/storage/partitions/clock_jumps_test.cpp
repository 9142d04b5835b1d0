#include "internal/storage/partitions/clock_jumps.h"

#include <gtest/gtest.h>

namespace narad::storage {
namespace {

UnixMillis at_second(std::int64_t seconds) { return UnixMillis(seconds * 1'000); }

// The clock jumps from second 1,000 to 11,000.
class Jumps : public ::testing::Test {
 protected:
  void SetUp() override { step(1'000, 11'000); }
  void step(std::int64_t before, std::int64_t after) {
    jumps.stepped({at_second(before), at_second(after)});
    jumps.check_invariants();
  }
  void restart(std::int64_t before, std::int64_t after) {
    jumps.restarted({at_second(before), at_second(after)});
    jumps.check_invariants();
  }
  std::int64_t converted(std::int64_t time, std::int64_t latest) {
    return jumps.setback().convert(at_second(time), at_second(latest)).value() / 1'000;
  }

  ClockJumps jumps;
};

TEST_F(Jumps, StepBack_ConvertsOnlyTheDatesSinceTheJump) {
  step(11'500, 1'500);
  EXPECT_EQ(converted(900, 2'000), 900);
  EXPECT_EQ(converted(11'200, 2'000), 1'200);
  EXPECT_EQ(converted(1'600, 2'000), 1'600);
  EXPECT_EQ(converted(11'200, 12'000), 11'200) << "the present clock has shown that time too";
}

TEST_F(Jumps, StepBackWithoutSuchAJump_IsNoSetback) {
  step(11'500, 100);
  EXPECT_EQ(jumps.setback(), ClockSetback());
}

TEST_F(Jumps, BackAtAStart_HasUndoneTheJumpOnlyIfTheDowntimeIsPlausible) {
  const ClockJumps before = jumps;
  restart(11'500, 1'800);
  EXPECT_EQ(converted(11'200, 1'800), 1'200);
  jumps = before;
  restart(11'500, 11'490);
  EXPECT_EQ(converted(11'200, 11'490), 11'190);
}

TEST_F(Jumps, ForwardAgain_EndsTheSetback) {
  step(11'500, 1'500);
  restart(1'600, 11'700);
  EXPECT_EQ(jumps.setback(), ClockSetback());
}

TEST_F(Jumps, RestartsAndSmallSteps_KeepTheJumpAndItsSetback) {
  for (std::int64_t i = 0; i < 10; ++i) restart(11'000 + 40 * i, 11'030 + 40 * i);
  step(11'500, 1'500);
  restart(1'600, 1'660);
  step(1'700, 1'690);
  EXPECT_EQ(converted(11'200, 2'000), 1'200);
}

TEST_F(Jumps, Text_IsStableAndIsReadBack) {
  step(11'500, 1'500);
  restart(1'600, 1'660);
  const std::string text = "jump 1655000 60000\nsetback 10995000 11500000 1500000 10000000\n";
  EXPECT_EQ(jumps.to_text(), text);
  EXPECT_EQ(ClockJumps::parse(text), jumps);
  for (const char* bad : {"jump 1 60000", "jump 1\n", "jump -1 60000\n", "jump 1 60000 \n",
                          "jump 1 0\n", "jumps 1 60000\n", "setback 1 2 3\n", "\n"})
    EXPECT_EQ(ClockJumps::parse(bad), ClockJumps()) << bad;
}

}  // namespace
}  // namespace narad::storage
