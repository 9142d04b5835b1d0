#include "internal/replication/replicas/collection.h"

#include <gtest/gtest.h>

namespace narad::replication {
namespace {

using namespace std::chrono_literals;

constexpr Collection::Time kCollectionSilence = 1600ms;

bool ends(const Collection& c) { return is_complete(c, kCollectionSilence); }
Collection::Time wait_of(const Collection& c) { return wait_of_consumers(c, kCollectionSilence); }

TEST(Collection, ARestartedReplica_WaitsForASilentMemberHoweverLong) {
  EXPECT_FALSE(ends({.age = 24h, .refuses_commits = true}));
  EXPECT_FALSE(ends({.age = 24h, .in_epoch = true, .epoch_age = 1h, .has_working = true}));
  EXPECT_FALSE(ends({.age = 24h, .is_hindered = true}));
  EXPECT_EQ(wait_of({.one_is_silent = true}), Collection::Time::max());
  EXPECT_TRUE(ends({.in_epoch = true, .has_all = true}));
  EXPECT_TRUE(ends({.may_pass = true, .in_epoch = true, .has_working = true}));
}

TEST(Collection, ARestartedReplica_KeepsAFailingMemberEarlyInItsEpoch) {
  EXPECT_TRUE(
      keeps_failing_members({.awaits_restarts = true, .epoch_age = 9s}, kCollectionSilence));
  EXPECT_TRUE(keeps_failing_members({.epoch_age = 1s}, kCollectionSilence));
  EXPECT_TRUE(keeps_failing_members({.epoch_age = 1s, .is_hindered = true}, kCollectionSilence));
  for (const Collection& c :
       {Collection{.epoch_age = 2s},
        Collection{.awaits_restarts = true, .epoch_age = 2s, .is_hindered = true},
        Collection{.knowledge = Knowledge::followed}})
    EXPECT_FALSE(keeps_failing_members(c, kCollectionSilence));
}

TEST(Collection, AfterAnOrderlyStop_OnlyAnOwnerThatHasSeenItsLogCompletePassesASilentMember) {
  for (const Knowledge knowledge : {Knowledge::none, Knowledge::served}) {
    const Collection c{.knowledge = knowledge, .awaits_restarts = true, .refuses_commits = true};
    EXPECT_TRUE(expects_silent_members(c));
    EXPECT_FALSE(ends(c));
    EXPECT_EQ(wait_of_consumers(c, kCollectionSilence), Collection::Time::max());
    EXPECT_FALSE(expects_silent_members({.knowledge = knowledge}));
  }
  EXPECT_FALSE(expects_silent_members({.knowledge = Knowledge::followed, .awaits_restarts = true}));
}

TEST(Collection, AllMembersRun_AFullDiskDoesNotStopConsumersButASlowEpochDoes) {
  EXPECT_TRUE(ends({.all_answer = true, .all_answered_for = 2s, .is_hindered = true}));
  EXPECT_FALSE(ends({.refuses_commits = true, .all_answer = true, .all_answered_for = 10s}));
  EXPECT_TRUE(ends({.all_answer = true, .all_answered_for = 32s}));
  EXPECT_FALSE(ends({.has_leader = false, .all_answer = true, .all_answered_for = 32s}));
}

TEST(Collection, TheLastMemberHasJustReturned_ItGetsTimeToOfferItsState) {
  EXPECT_FALSE(ends({.age = 1h, .all_answer = true}));
  EXPECT_FALSE(ends({.age = 1h, .all_answer = true, .is_hindered = true}));
}

TEST(Collection, AnOwnerThatKnowsTheState_PassesASilentMember) {
  for (const Knowledge knowledge : {Knowledge::served, Knowledge::followed, Knowledge::current}) {
    EXPECT_FALSE(ends({.knowledge = knowledge}));
    EXPECT_TRUE(ends({.knowledge = knowledge, .refuses_commits = true}));
    EXPECT_FALSE(ends({.knowledge = knowledge, .in_epoch = true, .refuses_commits = true}));
    EXPECT_TRUE(ends({.knowledge = knowledge, .in_epoch = true, .epoch_age = 4s}));
    EXPECT_EQ(wait_of({.knowledge = knowledge, .one_is_silent = true}), 0s);
  }
  EXPECT_EQ(wait_of({.knowledge = Knowledge::current}), 0s);
  EXPECT_EQ(wait_of({.knowledge = Knowledge::followed}), 200ms);
  EXPECT_EQ(wait_of({.knowledge = Knowledge::served}), kCollectionSilence);
}

TEST(Collection, DamagedState_WaitsLongerForAnyMember) {
  Collection c{.knowledge = Knowledge::current, .is_damaged = true, .refuses_commits = true};
  EXPECT_FALSE(ends(c));
  EXPECT_EQ(wait_of(c), 32s);
  c.age = 32s;
  EXPECT_TRUE(ends(c));
}

}  // namespace
}  // namespace narad::replication
