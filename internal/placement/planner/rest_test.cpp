#include "internal/placement/planner/rest.h"

#include "internal/cluster/metastore/plan_rows.h"
#include "internal/placement/planner/members_for_test.h"
#include "internal/placement/planner/targets.h"

namespace narad::placement {
namespace {

using namespace std::chrono_literals;

// Three members, each with one partition.
class AtRest : public ::testing::Test, public MembersFixture {
 protected:
  AtRest() : MembersFixture(3) {
    for (const char* node : {"n1", "n2", "n3"}) topic(node, node);
  }
  void SetUp() override { ASSERT_TRUE(holds()); }
  bool holds() { return rest.holds(state, limits, wall, 0s, 5min); }

  Rest rest;
  PlannerLimits limits;
  UnixMillis wall{1'000'000};
};

TEST_F(AtRest, DiskFills_NotWhileItIsFull) {
  limits.capacity[{"n1", "d"}] = 0;
  EXPECT_FALSE(holds());
  limits.capacity[{"n1", "d"}] = 1;
  EXPECT_TRUE(holds());
}

TEST_F(AtRest, MoveOnlyWaitsForSpace_Not) {
  topic("a", "n1");
  topic("b", "n1");
  for (const char* node : {"n1", "n2", "n3"}) limits.capacity[{node, "d"}] = 1;
  EXPECT_FALSE(holds());
}

TEST_F(AtRest, MemberIsDead_Not) {
  die("n3");
  EXPECT_FALSE(holds());
}

TEST_F(AtRest, PlanIsBeingRecorded_Not) {
  metastore::PlanRow plan;
  plan.state = metastore::PlanState::recording;
  state.plans.put(std::make_shared<const metastore::PlanRow>(std::move(plan)));
  EXPECT_FALSE(holds());
}

TEST_F(AtRest, MoveRunsAndIsAborted_NotUntilItsHoldHasEnded) {
  move("n1", "n2");
  EXPECT_FALSE(holds());
  ASSERT_TRUE(run(metastore::ClearTarget{"n1", row("n1").incarnation, PartitionId(0), "n2",
                                         row("n1").move_id, "aborted by admin", wall})
                  .done());
  EXPECT_FALSE(holds());
  wall = wall.plus(600'000);
  EXPECT_TRUE(holds());
}

}  // namespace
}  // namespace narad::placement
