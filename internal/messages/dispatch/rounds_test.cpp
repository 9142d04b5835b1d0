#include "internal/messages/dispatch/rounds.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>

namespace narad::dispatch {
namespace {

using namespace std::chrono_literals;

struct NodeInRounds {
  explicit NodeInRounds(Nanos started = 0ns) : now(started) { rounds.set_clock(now, 1'000'000s); }
  void want(Nanos wanted, Nanos time) {
    for (const Nanos end = now + time; now < end;) rounds.want(wanted, now += 1ms);
  }
  Nanos length() const {
    if (!rounds.active()) return 0ns;
    const Nanos first = rounds.next_time(0, now);
    return rounds.next_time(0, first) - first;
  }

  Nanos now;
  Rounds rounds;
};

TEST(Rounds, ShortStalls_StartNone) {
  NodeInRounds node;
  for (int i = 0; i < 10; ++i) {
    node.want(10s, Rounds::kGrowAfter - 2ms);
    EXPECT_FALSE(node.rounds.active());
    node.want(0s, 1ms);
  }
}

TEST(Rounds, LastingLoad_GetsTheLongestRoundThatItWantsUpToALimit) {
  NodeInRounds node;
  node.want(5 * Rounds::kShortest, 2s);
  EXPECT_EQ(node.length(), 4 * Rounds::kShortest);
  node.want(10s, 2s);
  EXPECT_EQ(node.length(), Rounds::kLongest);
  node.want(3 * Rounds::kShortest, 2s);
  EXPECT_EQ(node.length(), 2 * Rounds::kShortest);
}

TEST(Rounds, LoadEnds_SoDoTheRoundsWithinOneOfThem) {
  NodeInRounds node;
  node.want(10s, 2s);
  node.want(0s, Rounds::kLongest);
  EXPECT_FALSE(node.rounds.active());
  EXPECT_EQ(node.rounds.until_step(node.now), 0ns);
}

TEST(Rounds, AfterAnIdleTime_NothingWaits) {
  NodeInRounds node;
  node.want(10s, 2s);
  ASSERT_GT(node.rounds.until_step(node.now), 0ns);
  node.now += 2 * Rounds::kLongest;
  EXPECT_EQ(node.rounds.until_step(node.now), 0ns);
  node.want(10s, 1ms);
  EXPECT_FALSE(node.rounds.active());
}

TEST(Rounds, NodesWithDifferentLengthsAndUptimes_MeetAtEachTimeOfTheLongerRound) {
  NodeInRounds slow, fast(12'345'678ns);
  slow.want(10s, 2s);
  fast.want(Rounds::kShortest, 2s);
  std::set<Nanos> waits;
  for (std::size_t hash = 0; hash < 1000; ++hash) {
    const Nanos wait = slow.rounds.next_time(hash, slow.now) - slow.now;
    EXPECT_EQ(fast.rounds.next_time(hash, fast.now + wait - 1ms), fast.now + wait);
    waits.insert(wait);
  }
  EXPECT_EQ(waits.size(), static_cast<std::size_t>(Rounds::kLongest / Rounds::kStep));
  EXPECT_GT(*waits.begin(), 0ns);
  EXPECT_LE(*waits.rbegin(), Rounds::kLongest);
}

TEST(Rounds, WallClockAnywhere_NoWaitExceedsARound) {
  for (const Nanos wall : {Nanos(-1h), Nanos(0), Nanos(2'000'000'000s)}) {
    NodeInRounds node;
    node.want(10s, 2s);
    node.rounds.set_clock(node.now, wall);
    const Nanos wait = node.rounds.next_time(5, node.now) - node.now;
    EXPECT_EQ(wait, std::clamp(wait, Nanos(1), Rounds::kLongest));
    const Nanos step = node.rounds.until_step(node.now);
    EXPECT_EQ(step, std::clamp(step, Nanos(1), Rounds::kStep));
  }
}

}  // namespace
}  // namespace narad::dispatch
