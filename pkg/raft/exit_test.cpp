// Elections after Core::replica_exited().
#include "pkg/raft/test_group.h"

namespace narad::raft {
namespace {

Group led_by_one(std::vector<std::uint64_t> voters, std::vector<std::uint64_t> learners = {}) {
  Group g(std::move(voters), std::move(learners));
  g.elect(1);
  g.deliver();
  return g;
}

void report_exit(Group& g, std::initializer_list<std::uint64_t> to, std::uint64_t exited = 1) {
  for (const std::uint64_t n : to) {
    g[n].replica_exited(R(exited));
    g.work(n);
  }
  g.deliver();
}

TEST(RaftExit, LeaderExits_LowestVoterLeadsWithoutATick) {
  Group g = led_by_one({1, 2, 3, 4, 5});
  g.isolate(1);
  report_exit(g, {5, 4, 3, 2});
  EXPECT_EQ(g[2].role(), Role::leader);
  EXPECT_EQ(g[2].term(), Term(2));
}

TEST(RaftExit, OtherVoterNoticesLater_IsAskedAgainAtTheNextTick) {
  Group g = led_by_one({1, 2, 3});
  g.isolate(1);
  report_exit(g, {2});
  report_exit(g, {3});
  EXPECT_NE(g[2].role(), Role::leader);
  g.tick(2);
  g.deliver();
  EXPECT_EQ(g[2].role(), Role::leader);
}

TEST(RaftExit, FirstVoterLacksAnEntry_NextLeadsInItsTurn) {
  Group g = led_by_one({1, 2, 3});
  g.isolate(2);
  g.propose(1, "a");
  g.deliver();
  g.isolate(1);
  report_exit(g, {2, 3});
  for (int i = 0; i < 3; ++i) {
    g.tick(2);
    g.tick(3);
    g.deliver();
  }
  EXPECT_EQ(g[3].role(), Role::leader);
  EXPECT_EQ(g[3].term(), Term(2));
}

TEST(RaftExit, WrongReport_LeavesTheLeaderInPlace) {
  Group g = led_by_one({1, 2, 3});
  report_exit(g, {2});
  g.tick(1, 2);
  g.deliver();
  EXPECT_EQ(g[1].role(), Role::leader);
  EXPECT_EQ(g[2].leader(), R(1));
  EXPECT_EQ(g[2].term(), Term(1));
}

TEST(RaftExit, FollowerExitsOrALearnerIsTold_NobodyCampaigns) {
  Group g = led_by_one({1, 2, 3}, {4});
  g.isolate(1);
  report_exit(g, {1, 2}, 3);
  report_exit(g, {4});
  EXPECT_EQ(g[2].leader(), R(1));
  EXPECT_EQ(g[4].role(), Role::follower);
}

}  // namespace
}  // namespace narad::raft
