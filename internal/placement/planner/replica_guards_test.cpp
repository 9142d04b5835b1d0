// The checks and the planner, in a cluster with a replicated topic.
#include <gmock/gmock.h>

#include "internal/cluster/membership/progress.h"
#include "internal/cluster/metastore/rules/disk_rules.h"
#include "internal/placement/planner/explain.h"
#include "internal/placement/planner/members_for_test.h"
#include "internal/placement/planner/safe_stop.h"

namespace narad::placement {
namespace {

using ::testing::HasSubstr;

// Four voters. Partition r/0 has three replicas, on all of them but `spare`.
class ReplicaGuards : public ::testing::Test, public MembersFixture {
 protected:
  ReplicaGuards() : MembersFixture(4) {}

  static metastore::CreateTopic replicated(std::string name, Incarnation id, std::uint32_t factor) {
    metastore::CreateTopic c{.name = std::move(name), .incarnation = id, .partitions = 1};
    c.max_in_flight_per_partition = c.max_acked_ahead_per_partition = 1;
    c.replication_factor = factor;
    return c;
  }

  void SetUp() override {
    ASSERT_TRUE(run(replicated("r", Incarnation(7), 3)).done());
    owner = row("r").owner_node;
    follower = row("r").replicas[1].node;
    other = row("r").replicas[2].node;
    ASSERT_TRUE(run(metastore::MarkUsed{"r", Incarnation(7), PartitionId(0), owner, "d"}).done());
    for (const char* id : {"n1", "n2", "n3", "n4"}) {
      if (row("r").replica_on(id) == nullptr) spare = id;
      facts.members.push_back({id, 1000, wire::DrainStatus{RaftIndex(0), false, 0, true, 0}});
    }
  }
  // The first of `nodes` becomes the owner.
  void leave_in_sync(const std::vector<std::string>& nodes) {
    metastore::ReplicaChange change = metastore::unchanged_replicas(partition, row("r"));
    change.in_sync.clear();
    for (const std::string& node : nodes) change.in_sync.push_back({node, "d"});
    change.owner = change.in_sync.front();
    ASSERT_TRUE(run(metastore::ChangeReplicas{{change}}).done());
  }
  std::string stop_rules(const std::string& id, const std::set<std::string>& absent = {}) const {
    std::string rules;
    for (const StopReason& r : check_stop(state, id, inputs.configuration, facts, absent).reasons) {
      if (r.rule != StopRule::no_live_majority) rules += to_string(r.rule);
    }
    return rules;
  }

  const TopicPartition partition{"r", PartitionId(0)};
  std::string owner, follower, other, spare;
  wire::LeaderFacts facts;
};

TEST_F(ReplicaGuards, SafeToStop_PassesOnlyIfEnoughOthersAreInSyncAndRespond) {
  EXPECT_EQ(stop_rules(owner), "");
  EXPECT_EQ(stop_rules(follower), "");
  EXPECT_EQ(stop_rules(follower, {other}), "min_in_sync");
  leave_in_sync({owner, follower});
  EXPECT_EQ(stop_rules(owner), "min_in_sync");
  EXPECT_EQ(stop_rules(follower), "min_in_sync");
  EXPECT_EQ(stop_rules(other), "");
}

TEST_F(ReplicaGuards, SafeToStop_CountsNoReplicaInADamagedTopicDirectory) {
  std::vector<std::string>& damaged =
      std::ranges::find(facts.members, other, &wire::MemberFacts::id)->drain.value().damaged_topics;
  damaged = {"another"};
  EXPECT_EQ(stop_rules(owner), "");
  damaged = {"r"};
  EXPECT_EQ(stop_rules(owner), "min_in_sync");
  EXPECT_EQ(stop_rules(other), "") << "the repair may need a stop";
  std::vector<std::string>& owners =
      std::ranges::find(facts.members, owner, &wire::MemberFacts::id)->drain.value().damaged_topics;
  owners = {"r"};
  EXPECT_EQ(stop_rules(other), "") << "also if a second replica is damaged";
  owners.clear();
  damaged.assign(wire::kDamagedTopicsMax, "another");
  EXPECT_EQ(stop_rules(owner), "min_in_sync") << "a full list may leave topics out";
}

TEST_F(ReplicaGuards, SafeToStop_WaitsUntilRestartedFollowersHaveBeenCalled) {
  const auto rejoining = [&](const std::string& node) -> bool& {
    return std::ranges::find(facts.members, node, &wire::MemberFacts::id)->drain.value().rejoining;
  };
  rejoining(owner) = true;
  EXPECT_EQ(stop_rules(owner), "") << "it follows no partition";
  rejoining(follower) = true;
  for (const std::string& node : {owner, follower, other})
    EXPECT_EQ(stop_rules(node), "min_in_sync") << node;
  leave_in_sync({owner, follower});
  EXPECT_EQ(stop_rules(other), "");
}

TEST_F(ReplicaGuards, SafeToStop_AdvisesWaitingOnlyIfAReplicaIsSpare) {
  metastore::CreateTopic all = replicated("all", Incarnation(8), 4);
  all.min_in_sync = 4;
  ASSERT_TRUE(run(all).done());
  EXPECT_THAT(check_stop(state, spare, inputs.configuration, facts, {}).reasons.at(0).detail,
              HasSubstr("lower it with narad topic edit"));
}

TEST_F(ReplicaGuards, Decommission_WaitsForReplicasAndNeedsRoomAndASource) {
  const auto verdict = [&] {
    return check_drain(state, follower, inputs, DrainAsked::before, true);
  };
  EXPECT_TRUE(verdict().has(DrainRule::owns_partitions));
  EXPECT_THAT(verdict().reasons.at(0).detail, HasSubstr("holds 1 replica (r/0)"));
  EXPECT_FALSE(verdict().hopeless());
  leave_in_sync({owner, follower});
  die(owner);
  die(follower);
  EXPECT_THAT(verdict().reasons.at(0).detail, HasSubstr("no working replica in sync"));
  drain(spare);
  EXPECT_THAT(verdict().reasons.at(0).detail, HasSubstr("2 members would remain"));
  EXPECT_TRUE(verdict().reasons.at(0).hopeless);
}

TEST_F(ReplicaGuards, DiskOfAFollower_CountsItAndCanBeDrained) {
  run(metastore::RegisterMember{follower, "h", "c", "b", {"d", "e"}, UnixMillis(1)});
  EXPECT_EQ(metastore::disk_loads(state)[follower]["d"].partitions, 1u);
  EXPECT_TRUE(run(metastore::SetDiskDraining{follower, "d", true}).done());
}

TEST_F(ReplicaGuards, Planner_NeitherMovesNorCountsAReplicatedPartition) {
  topic("single", owner);
  EXPECT_EQ(plan_moves(state).wanted, 0u);
  drain(owner);
  const MovePlan plan = plan_moves(state);
  ASSERT_EQ(plan.moves.size(), 1u);
  EXPECT_EQ(plan.moves[0].name, "single");
  EXPECT_EQ(explain_partition(state, plan, partition).verdict, "replicated");
}

TEST_F(ReplicaGuards, Progress_OutlastsAFailoverAndCountsOnlyWhileInSync) {
  const wire::PartitionProgress progress{partition, Incarnation(7),
                                         cluster::progress_period(row("r")), LogId(1), Offset(5)};
  leave_in_sync({follower, other});
  EXPECT_NE(cluster::same_ownership(state, follower, progress), nullptr);
  EXPECT_NE(cluster::same_ownership(state, other, progress), nullptr);
  EXPECT_EQ(cluster::same_ownership(state, owner, progress), nullptr);
  ASSERT_TRUE(run(metastore::PromoteReplica{"r", Incarnation(7), PartitionId(0),
                                            row("r").changed_at, owner})
                  .done());
  EXPECT_EQ(cluster::same_ownership(state, other, progress), nullptr);
}

}  // namespace
}  // namespace narad::placement
