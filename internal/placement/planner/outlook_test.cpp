#include "internal/placement/planner/outlook.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/cluster/metastore/rules/apply.h"
#include "internal/placement/planner/members_for_test.h"

namespace narad::placement {
namespace {

using ::testing::HasSubstr;

// n1 drains, and has two partitions of 100 bytes. Only n2 can take them.
struct DrainingNode : MembersFixture {
  PlannerLimits limits;
  DrainingNode() : MembersFixture(2) {
    for (const char* name : {"a", "b"}) topic(name, "n1");
    EXPECT_TRUE(
        metastore::apply(state, state.applied.next(), metastore::SetDraining{"n1", true}).done());
    limits.estimates = std::make_shared<SizeEstimates>(SizeEstimates{{"a", {100}}, {"b", {100}}});
    limits.capacity[{"n2", "d"}] = 200;
  }
  DrainOutlook outlook(std::string disk = {}) const {
    return outlook_of(state, limits, plan_moves(state, limits), {"n1", std::move(disk)});
  }
};

TEST(DrainOutlook, EachPartitionFitsButNotBoth_IsAnObstacle) {
  DrainingNode t;
  EXPECT_EQ(t.outlook(), DrainOutlook{});
  EXPECT_EQ(why_unplanned(plan_moves(t.state, t.limits)), "");
  t.limits.capacity[{"n2", "d"}] = 199;
  EXPECT_THAT(t.outlook().obstacle, HasSubstr("1 partition (b/0, 100"));
  EXPECT_THAT(t.outlook("d").obstacle, HasSubstr("no disk has room"));
  EXPECT_EQ(t.outlook("other"), DrainOutlook{});
  EXPECT_THAT(why_unplanned(plan_moves(t.state, t.limits)), HasSubstr("(b/0) cannot move"));
}

TEST(DrainOutlook, DiskHasRoomButHasJustRefusedACopy_TheMisfitSaysSo) {
  DrainingNode t;
  t.limits.full = {{"n2", "d"}};
  EXPECT_THAT(lack_of_room(plan_moves(t.state, t.limits).misfits, "n1"),
              HasSubstr("gets no copy for five minutes"));
}

TEST(DrainOutlook, UnknownSizeOrCapacity_IsSaidToBeUnchecked) {
  DrainingNode no_sizes, no_capacity;
  no_sizes.limits.estimates = nullptr;
  no_capacity.limits.capacity.clear();
  EXPECT_THAT(no_sizes.outlook().unchecked, HasSubstr("room for 2 partitions"));
  EXPECT_THAT(no_capacity.outlook().unchecked, HasSubstr("room for 2 partitions"));
}

TEST(DrainOutlook, DiskOfADeadNode_CannotBeEmptied) {
  DrainingNode t;
  const metastore::MarkDead dead{"n1", t.state.members.find("n1")->stamp};
  ASSERT_TRUE(metastore::apply(t.state, t.state.applied.next(), dead).done());
  EXPECT_THAT(t.outlook("d").obstacle, HasSubstr("the node is dead"));
}

}  // namespace
}  // namespace narad::placement
