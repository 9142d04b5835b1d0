#include "internal/replication/replicas/rounds.h"

#include <gtest/gtest.h>

namespace narad::replication {
namespace {

using namespace std::chrono_literals;

class PacedRounds : public ::testing::Test {
 protected:
  // Returns the rest after the last of them.
  Nanos run_rounds(int count, Nanos length, bool others_wait = true) {
    for (int i = 0; i < count; ++i) {
      now = std::max(now, pace.next_round_at());
      pace.begin(now);
      now += length;
      pace.end(now, others_wait);
    }
    return pace.next_round_at() - now;
  }

  Nanos now = 1s;
  RoundPace pace;
};

TEST_F(PacedRounds, RoundThatDoesNotEnd_HoldsTheNextUpOnlyBriefly) {
  EXPECT_LE(pace.next_round_at(), now);
  pace.begin(now);
  EXPECT_EQ(pace.next_round_at(), now + 20ms);
}

TEST_F(PacedRounds, SteadyRounds_NeedNoRestHoweverSlowTheyAre) {
  EXPECT_EQ(run_rounds(100, 1min), 0ms);
  pace = {};
  EXPECT_EQ(run_rounds(100, 2ms), 0ms);
}

TEST_F(PacedRounds, RoundsBecomeSlower_WaitingWritesRestUntilTheyAreFastAgain) {
  run_rounds(10, 2ms);
  const Nanos rest = run_rounds(50, 4ms);
  EXPECT_GT(rest, 1900us);
  EXPECT_LE(rest, 2ms);
  EXPECT_EQ(run_rounds(1, 4ms, false), 0ms) << "a lone client never rests";
  EXPECT_EQ(run_rounds(50, 15ms), 4ms);
  EXPECT_EQ(run_rounds(50, 2ms), 0ms);
}

TEST_F(PacedRounds, LinkStaysSlower_TheRestEndsInTime) {
  run_rounds(10, 1ms);
  EXPECT_EQ(run_rounds(20'000, 5ms), 0ms);
}

}  // namespace
}  // namespace narad::replication
