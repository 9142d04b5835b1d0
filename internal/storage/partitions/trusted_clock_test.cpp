#include "internal/storage/partitions/trusted_clock.h"

#include <gtest/gtest.h>

#include "internal/cluster/membership/member_clocks.h"
#include "pkg/base/text.h"

namespace narad::storage {
namespace {

using namespace std::chrono_literals;
using Reading = TrustedClock::Reading;
using Memory = TrustedClock::Memory;

constexpr Nanos kDay = 24h;
constexpr Nanos kNow = 20'000 * kDay;  // the true time when the steady clock shows 0

// One node; `off` is how far its wall clock is from the truth.
struct NodeClock {
  TrustedClock clock;
  Nanos steady{0};
  bool alone = true;

  Reading at(Nanos off) const { return {steady, kNow + steady + off}; }
  // Looks now and every minute until `time` has passed.
  bool runs(Nanos time, Nanos off) {
    for (const Nanos end = steady + time; steady < end; steady += 1min) clock.check(at(off), alone);
    return clock.check(at(off), alone);
  }
};

TEST(TrustedClock, InACluster_IsTrustedWhileItAgreesWithTheOthers) {
  struct Row {
    const char* what;
    Nanos others, own;  // off by
    bool trusted;
  };
  for (const Row& row :
       {Row{"both right", 0s, 0s, true}, Row{"a little ahead", 0s, 4min, true},
        Row{"a little behind", 0s, -4min, true}, Row{"ahead", 0s, 6min, false},
        Row{"behind", 0s, -6min, false}, Row{"a year ahead", 0s, 365 * kDay, false},
        Row{"the others are ahead", 365 * kDay, 0s, false}}) {
    NodeClock d;
    d.alone = false;
    EXPECT_FALSE(d.runs(10 * kDay, row.own)) << "nobody has said anything yet";
    d.clock.heard(d.steady, kNow + d.steady + row.others);
    EXPECT_EQ(d.runs(5min, row.own), row.trusted) << row.what;
    EXPECT_EQ(d.runs(10 * kDay, row.own), row.trusted) << row.what << ", and nobody answers";
    d.clock.heard(d.steady, kNow + d.steady + row.own);
    EXPECT_TRUE(d.runs(0s, row.own)) << row.what << ", and then they agree";
    EXPECT_FALSE(d.runs(0s, row.own + 6min)) << "a step";
    EXPECT_TRUE(d.runs(0s, row.own)) << "and back";
  }
}

TEST(TrustedClock, Alone_IsHeldAgainstWhatWasKnown) {
  struct Row {
    const char* what;
    Nanos off;  // at the start, from what was written down last
    bool at_once, after_an_hour, after_a_day;
  };
  for (const Row& row :
       {Row{"a restart", 10s, true, true, true}, Row{"a slow reboot", 14min, true, true, true},
        Row{"off for hours, or a wrong time zone", 2h, false, false, true},
        Row{"a year ahead", 365 * kDay, false, false, true},
        Row{"behind by what an earlier start may have added", -10min, true, true, true},
        Row{"further behind", -21min, false, false, true}}) {
    NodeClock d;
    d.clock.recall(d.at(0s), {kNow, kNow, 0s, {}});
    EXPECT_EQ(d.runs(0s, row.off), row.at_once) << row.what;
    EXPECT_EQ(d.runs(1h, row.off), row.after_an_hour) << row.what;
    EXPECT_EQ(d.runs(23h, row.off), row.after_a_day) << row.what;
    EXPECT_FALSE(d.runs(0s, row.off + 14min)) << "only a start may be late: " << row.what;
  }
}

TEST(TrustedClock, Alone_PutRightInTime_IsTrustedAtOnce) {
  NodeClock d;
  d.clock.recall(d.at(0s), {kNow, kNow, 0s, {}});
  EXPECT_FALSE(d.runs(23h, 365 * kDay));
  EXPECT_TRUE(d.runs(0s, 3min));
  EXPECT_EQ(d.clock.misdated().by, 3min) << "only the gap of the restart, and not the year";
}

TEST(TrustedClock, Alone_ADayOfDoubtGoesOnInTheNextLife) {
  NodeClock d;
  EXPECT_FALSE(d.runs(kDay - 2h, 0s)) << "nothing is known";
  const Memory memory = d.clock.memory(d.at(0s));
  EXPECT_EQ(memory.right, 0s);
  NodeClock later;
  later.clock.recall(later.at(0s), memory);
  EXPECT_FALSE(later.runs(1h, 30h)) << "a pause of some hours";
  EXPECT_TRUE(later.runs(2h, 30h));
  NodeClock stepped;
  stepped.clock.recall(stepped.at(0s), memory);
  EXPECT_FALSE(stepped.runs(3h, 365 * kDay)) << "another clock begins another day";
  EXPECT_TRUE(stepped.runs(22h, 365 * kDay));
}

TEST(TrustedClock, PutForward_SaysThatFilesLookTooOld) {
  for (const bool alone : {true, false}) {
    NodeClock d;
    d.alone = alone;
    d.clock.heard(0s, kNow);
    EXPECT_FALSE(d.runs(1min, -2h));
    const TrustedClock::Misdated at_once{kNow + d.steady, 2h};
    EXPECT_EQ(d.clock.misdated(), at_once) << "the next process may start with the right time";
    EXPECT_TRUE(d.runs(0s, 0s));
    const TrustedClock::Misdated expected{kNow + d.steady, 2h};
    EXPECT_EQ(d.clock.misdated(), expected);
    NodeClock next;
    next.clock.recall(next.at(0s), d.clock.memory(d.at(0s)));
    EXPECT_EQ(next.clock.misdated(), expected);
  }
}

TEST(TrustedClock, BelievedAndThenPutForward_SaysItToo) {
  NodeClock d;
  d.clock.believe(d.at(-365 * kDay));
  EXPECT_TRUE(d.runs(1min, -365 * kDay));
  EXPECT_FALSE(d.runs(kDay - 1min, 0s));
  EXPECT_TRUE(d.runs(2min, 0s));
  EXPECT_EQ(d.clock.misdated().by, 365 * kDay);
}

TEST(TrustedClock, BehindInItsFirstLife_IsSaidByTheNextThatHadToWait) {
  NodeClock first;
  first.clock.believe(first.at(-365 * kDay));
  EXPECT_TRUE(first.runs(1min, -365 * kDay));
  NodeClock next;
  next.clock.recall(next.at(0s), first.clock.memory(first.at(-365 * kDay)));
  EXPECT_FALSE(next.runs(kDay - 1min, 0s));
  EXPECT_TRUE(next.runs(2min, 0s));
  EXPECT_GT(next.clock.misdated().by, 364 * kDay);
}

TEST(TrustedClock, Misdated_IsForgottenOnceAllFromThenIsTooOld) {
  NodeClock d;
  d.clock.believe(d.at(0s));
  EXPECT_FALSE(d.runs(1min, -365 * kDay));
  EXPECT_TRUE(d.runs(0s, 0s));
  EXPECT_TRUE(d.runs(7 * kDay, 0s));
  d.clock.forget(d.at(0s).wall, 7 * kDay);
  EXPECT_EQ(d.clock.misdated().by, 365 * kDay);
  EXPECT_TRUE(d.runs(1min, 0s));
  d.clock.forget(d.at(0s).wall, 7 * kDay);
  EXPECT_EQ(d.clock.misdated(), TrustedClock::Misdated{});
  EXPECT_FALSE(d.runs(1min, -1h));
  EXPECT_TRUE(d.runs(0s, 0s));
  EXPECT_EQ(d.clock.misdated().by, 1h) << "and not what was forgotten";
}

TEST(TrustedClock, WhatCountedAsRightWasAhead_MisdatedEndsNow) {
  NodeClock d;
  d.clock.believe(d.at(365 * kDay));
  EXPECT_FALSE(d.runs(kDay - 1min, 0s));
  EXPECT_TRUE(d.runs(2min, 0s));
  EXPECT_LE(d.clock.misdated().until, d.at(0s).wall) << "else nothing expires for a year";
}

// Members that tell their leader every minute what they vouch for.
struct Site {
  std::vector<NodeClock> nodes = std::vector<NodeClock>(3);
  cluster::MemberClocks leader;
  std::vector<raft::Member> members;

  Site() {
    for (std::size_t i = 0; i < nodes.size(); ++i) {
      nodes[i].alone = false;
      members.push_back({raft::ReplicaId(i + 1), cat("n", i), raft::MemberRole::voter});
    }
  }
  void recall() {
    for (NodeClock& d : nodes) d.clock.recall(d.at(0s), {kNow, kNow, 0s, {}});
  }
  // Each with its own error, for so long; answers how many trust their clocks then.
  int run(Nanos time, const std::vector<Nanos>& off) {
    int trusted = 0;
    for (const Nanos end = nodes[0].steady + time; nodes[0].steady < end;) {
      trusted = 0;
      for (std::size_t i = 0; i < nodes.size(); ++i) {
        NodeClock& d = nodes[i];
        d.steady += 1min;
        const Reading now = d.at(off[i]);
        (void)d.clock.check(now, false);
        if (d.clock.vouches(now)) {
          const auto wall = std::chrono::duration_cast<std::chrono::milliseconds>(now.wall);
          leader.heard(members[i].node, now.steady, UnixMillis(wall.count()));
        }
        if (const auto time_is = leader.reached(members, now.steady)) {
          d.clock.heard(now.steady, std::chrono::milliseconds(time_is->value()));
        }
        trusted += d.clock.check(now, false) ? 1 : 0;
      }
    }
    return trusted;
  }
};

TEST(TrustedClock, TimeServerOfAllMembersStepsAhead_NobodyTrustsItForADay) {
  constexpr Nanos kYear = 365 * kDay;
  Site site;
  for (NodeClock& d : site.nodes) d.clock.believe(d.at(0s));
  EXPECT_EQ(site.run(5min, {0s, 0s, 0s}), 3);
  EXPECT_EQ(site.run(1min, {0s, 0s, kYear}), 2);
  EXPECT_EQ(site.run(1min, {0s, kYear, kYear}), 1);
  EXPECT_EQ(site.run(20h, {kYear, kYear, kYear}), 0);
  site.leader = {};  // another leads
  EXPECT_EQ(site.run(1h, {kYear, kYear, kYear}), 0);
  EXPECT_EQ(site.run(2min, {0s, 0s, 0s}), 3) << "put right";
  EXPECT_EQ(site.run(23h, {kYear, kYear, kYear}), 0);
  EXPECT_EQ(site.run(2h, {kYear, kYear, kYear}), 3) << "or else it is taken as it is";
}

TEST(TrustedClock, WholeSiteStarts) {
  struct Row {
    const char* what;
    Nanos off;  // from what was written down last
    int at_once, after_a_day;
  };
  for (const Row& row : {Row{"a restart", 1min, 3, 3}, Row{"a slow one", 14min, 3, 3},
                         Row{"off for hours", 10h, 0, 3}, Row{"a year ahead", 365 * kDay, 0, 3},
                         Row{"a year behind", -365 * kDay, 0, 3}}) {
    Site site;
    site.recall();
    EXPECT_EQ(site.run(5min, {row.off, row.off, row.off}), row.at_once) << row.what;
    EXPECT_EQ(site.run(25h, {row.off, row.off, row.off}), row.after_a_day) << row.what;
  }
}

TEST(TrustedClock, MemberThatWasOffForDays_BelievesTheOthersAtOnce) {
  Site site;
  for (std::size_t i = 0; i < 2; ++i) site.nodes[i].clock.believe(site.nodes[i].at(0s));
  NodeClock& late = site.nodes[2];
  late.clock.recall(late.at(0s), {kNow - 3 * kDay, kNow - 3 * kDay, 0s, {}});
  EXPECT_EQ(site.run(3min, {0s, 0s, 0s}), 3);
  EXPECT_EQ(late.clock.misdated(), TrustedClock::Misdated{});
}

TEST(TrustedClock, WordOfOneThatIsBehind_IsNotLearned) {
  NodeClock d;
  d.alone = false;
  d.clock.heard(0s, kNow);
  EXPECT_TRUE(d.runs(1min, 0s));
  d.clock.heard(d.steady, kNow + d.steady - 365 * kDay);
  EXPECT_FALSE(d.runs(1min, 0s)) << "who knows";
  EXPECT_TRUE(d.clock.vouches(d.at(0s)));
  d.clock.heard(d.steady, kNow + d.steady);
  EXPECT_TRUE(d.runs(0s, 0s));
}

}  // namespace
}  // namespace narad::storage
