#include "internal/cluster/membership/node_clock.h"

#include <gtest/gtest.h>

namespace narad::cluster {
namespace {

using namespace std::chrono_literals;

class CorrectedClock : public ::testing::Test, public Clock {
 protected:
  static constexpr Nanos kBegin = 500'000h;
  Nanos mono() const noexcept override { return steady; }
  Nanos boot() const noexcept override { return steady; }
  Nanos wall() const noexcept override { return kBegin + steady + error; }

  // The leader has heard this machine's clock, and others with these errors.
  void hear(std::vector<Nanos> errors) {
    errors.push_back(error);
    MemberClocks leader;
    leader.heard("dead", steady - 1min, UnixMillis(1));
    for (std::size_t i = 0; i < errors.size(); ++i)
      leader.heard_doubted(cat(i), steady, UnixMillis((kBegin + steady + errors[i]) / 1ms));
    node.heard(steady, leader.bounds(steady).value_or(TimeBounds()));
  }
  Nanos node_error() const { return node.wall() - kBegin - steady; }

  Nanos steady = 1h, error = 0s;
  NodeClock node{*this};
};

TEST_F(CorrectedClock, StartWithAWrongClock_IsCorrectedByTwoOthers) {
  error = -9'000h;
  hear({});
  EXPECT_EQ(node_error(), error);
  hear({0s, 0s});
  EXPECT_EQ(node_error(), 0s);
}

TEST_F(CorrectedClock, StepOfTheOwnClock_IsIgnoredAtOnceAndWithOneOtherMember) {
  hear({0s, 0s});
  error = 3h;
  EXPECT_EQ(node_error(), 0s);
  hear({0s});
  EXPECT_EQ(node_error(), 0s);
}

TEST_F(CorrectedClock, WrongClockOfAnotherMember_ChangesNothing) {
  hear({0s, 0s});
  hear({-3h});
  EXPECT_EQ(node_error(), 0s);
  hear({3h, 1s});
  EXPECT_EQ(node_error(), 0s);
}

TEST_F(CorrectedClock, TwoClocksDisagreeFromTheStart_TheEarlierPlausibleOneCounts) {
  node.recall(wall() - 1min);
  for (const Nanos wrong : {9'000h, -9'000h}) {
    error = wrong;
    hear({0s});
    EXPECT_EQ(node_error(), 0s);
    EXPECT_FALSE(node.is_confirmed());
  }
}

TEST_F(CorrectedClock, StepOfAllClocks_IsFollowed) {
  hear({0s, 0s});
  error = 3h;
  hear({3h, 3h});
  EXPECT_EQ(node_error(), 3h);
}

TEST_F(CorrectedClock, ClusterIsSilent_TheMachinesClockCountsAgain) {
  hear({0s, 0s});
  error = 3h;
  steady += NodeClock::kValidity;
  EXPECT_EQ(node_error(), 3h);
}

}  // namespace
}  // namespace narad::cluster
