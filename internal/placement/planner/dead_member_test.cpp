// When a dead member may leave although nobody has given up its ingress WAL.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/placement/planner/members_for_test.h"

namespace narad::placement {
namespace {

using ::testing::HasSubstr;

// Five members, and a topic with min_in_sync 2.
class DeadMember : public ::testing::Test, public MembersFixture {
 protected:
  DeadMember() : MembersFixture(5) {
    metastore::CreateTopic c;
    c.name = "t";
    c.incarnation = Incarnation(7);
    c.partitions = 1;
    c.max_in_flight_per_partition = c.max_acked_ahead_per_partition = 1;
    c.replication_factor = c.min_in_sync = 2;
    EXPECT_TRUE(run(c).done());
    std::vector<std::string> spare;
    for (const char* id : {"n1", "n2", "n3", "n4", "n5"}) {
      if (row("t").replica_on(id) == nullptr) spare.emplace_back(id);
    }
    x = spare.at(1);
    y = spare.at(2);
    stamp();
  }

  void stamp(const std::string& silent = "") {
    metastore::Heartbeats all{{"n1", "n2", "n3", "n4", "n5"}, UnixMillis(2)};
    std::erase(all.ids, silent);
    run(all);
  }
  void remove(const std::string& id) {
    drain(id);
    ASSERT_TRUE(run(metastore::Leaving{id, member(id).drain_id, member(id).dead_mark}).done());
    ASSERT_TRUE(run(metastore::RemoveMember{id, member(id).drain_id, UnixMillis(3)}).done());
  }
  // Returns why the member's messages keep it, or an empty string.
  std::string obstacle(const std::string& id) const {
    for (const DrainReason& r : check_drain(state, id, inputs, DrainAsked::during, false).reasons) {
      if (r.rule == DrainRule::unreachable) return r.detail;
    }
    return {};
  }

  std::string x, y;  // hold no replica
};

TEST_F(DeadMember, OthersHaveBeenHeardSinceItsDeath_MayLeave) {
  die(x);
  stamp(y);
  EXPECT_THAT(obstacle(x), HasSubstr("waits for a heartbeat from " + y));
  stamp();
  EXPECT_EQ(obstacle(x), "");
}

TEST_F(DeadMember, AnotherIsDeadOrWasRemovedDead_NeedsWalLost) {
  die(x);
  die(y);
  stamp();
  EXPECT_THAT(obstacle(x), HasSubstr("only other copies were on " + y));
  remove(y);
  EXPECT_THAT(obstacle(x), HasSubstr("only other copies were on " + y));
}

TEST_F(DeadMember, EarlierRemoval_CountsUntilTheMemberHasOutlivedIt) {
  die(y);
  remove(y);
  stamp();
  die(x);
  stamp();
  EXPECT_THAT(obstacle(x), HasSubstr("--wal-lost"));
  metastore::RegisterMember back{x, "h", "c", "b", {"d"}, UnixMillis(4)};
  back.outlived = state.tombstones.find(y)->removed_at;
  run(back);
  die(x);
  stamp();
  EXPECT_EQ(obstacle(x), "");
}

TEST_F(DeadMember, AnotherHasReplacedItsFirstDisk_NeedsWalLostEvenAfterThatOneHasLeft) {
  state.feature_level = 15;
  die(x);
  run(metastore::RegisterMember{y, "h", "c", "b", {"new"}, UnixMillis(4)});
  stamp();
  EXPECT_THAT(obstacle(x), HasSubstr("only other copies were on " + y));
  remove(y);
  EXPECT_THAT(obstacle(x), HasSubstr("only other copies were on " + y));
}

TEST_F(DeadMember, AnotherLeftAfterADrain_DoesNotCount) {
  die(x);
  remove(y);
  stamp();
  EXPECT_EQ(obstacle(x), "");
}

}  // namespace
}  // namespace narad::placement
