#include "internal/cluster/membership/member_clocks.h"

#include <gtest/gtest.h>

namespace narad::cluster {
namespace {

using namespace std::chrono_literals;

constexpr std::int64_t kYear = 31'536'000'000;

// What a leader says at 100 s, in milliseconds of the true time; the clocks of n1, n2, ... were off
// by that much when it heard them at 40 s. Nothing: a member that it has not heard.
std::optional<std::int64_t> off_by(const std::vector<std::optional<std::int64_t>>& clocks) {
  MemberClocks heard;
  std::vector<raft::Member> members;
  for (const auto& clock : clocks) {
    const std::string name = cat("n", members.size() + 1);
    members.push_back({raft::ReplicaId(members.size() + 1), name, raft::MemberRole::voter});
    if (clock) heard.heard(name, 40s, UnixMillis(40'000 + kYear + *clock));
  }
  heard.heard("gone", 40s, UnixMillis(50 * kYear));
  const auto time = heard.reached(members, 100s);
  if (!time) return std::nullopt;
  return time->value() - 100'000 - kYear;
}

TEST(MemberClocks, TimeIs_WhatAMajorityHasReached) {
  const std::optional<std::int64_t> silent, none;
  EXPECT_EQ(off_by({}), none);
  EXPECT_EQ(off_by({0}), none) << "a clock does not vouch for itself";
  EXPECT_EQ(off_by({0, silent}), none);
  EXPECT_EQ(off_by({0, kYear}), 0) << "of two, the one that is behind";
  EXPECT_EQ(off_by({0, silent, silent}), none);
  EXPECT_EQ(off_by({kYear, 0, silent}), 0);
  EXPECT_EQ(off_by({kYear, 7, 0}), 7);
  EXPECT_EQ(off_by({-kYear, 7, 0}), 0);
  EXPECT_EQ(off_by({kYear, kYear, 0, 0}), 0);
  EXPECT_EQ(off_by({kYear, kYear, 0, silent, silent}), 0) << "two of five";
  EXPECT_EQ(off_by({kYear, kYear, 0}), kYear) << "against most of them nobody can tell";
}

TEST(MemberClocks, DelayedReportBesideAWrongClock_DoesNotMoveTheTime) {
  constexpr UnixMillis kStart(1'000'000'000);
  MemberClocks clocks;
  for (const char* member : {"a", "b", "c"}) clocks.heard(member, 0s, kStart);
  for (const Nanos at : {5s, 10s}) clocks.heard("a", at, UnixMillis(1000));
  clocks.heard("b", 10s, kStart.plus(3000));
  EXPECT_EQ(clocks.bounds(10s).value().earliest, kStart.plus(10'000));
  clocks.heard("b", 11s, kStart.plus(4000));
  EXPECT_EQ(clocks.bounds(11s).value().earliest, kStart.plus(4000)) << "the clock has stepped back";
}

TEST(MemberClocks, SeveralReportsOfTwoMembersAreLate_TheTimeStaysUntilThatHasLasted) {
  constexpr UnixMillis kStart(1'000'000'000);
  MemberClocks clocks;
  for (const char* member : {"a", "b", "c"}) clocks.heard(member, 0s, kStart);
  for (int second = 5; second <= 25; second += 5) {
    const std::chrono::seconds now(second);
    const UnixMillis time = kStart.plus(second * 1000L);
    clocks.heard("a", now, time);
    for (const char* member : {"b", "c"}) clocks.heard(member, now, time.plus(-3000));
    EXPECT_EQ(clocks.bounds(now).value().earliest, second < 25 ? time : time.plus(-3000)) << second;
  }
}

TEST(MemberClocks, FirstReportIsSlightlyBehindTheLeader_CountsOnceItIsRepeated) {
  constexpr UnixMillis kStart(1'000'000'000);
  MemberClocks clocks;
  clocks.set_own(0s, kStart);
  clocks.heard("leader", 0s, kStart);
  clocks.heard("b", 0s, kStart.plus(-3000));
  EXPECT_FALSE(clocks.bounds(0s)) << "a slow link may have held it up";
  clocks.heard("b", 5s, kStart.plus(2000));
  EXPECT_EQ(clocks.bounds(5s).value().earliest, kStart.plus(2000));
  clocks.heard("c", 5s, kStart.plus(-60'000));
  EXPECT_EQ(clocks.bounds(5s).value().latest, kStart.plus(2000)) << "no link is that slow";
}

}  // namespace
}  // namespace narad::cluster
