// Tests of the rules for moves of replicas and for changes of the replication factor, through the
// entries that apply them.
#include "internal/cluster/metastore/rules/replica_move_rules.h"

#include <gmock/gmock.h>
#include <map>
#include <set>

#include "internal/cluster/metastore/rules/move_rules.h"
#include "internal/cluster/metastore/rules/replicas_for_test.h"
#include "internal/core/model/topics/replica_moves.h"
#include "pkg/base/text.h"

namespace narad::metastore {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

class ReplicaMoveRules : public ReplicaRules {
 protected:
  SetTarget order(std::string_view goal, const char* topic = "t") const {
    const Assignment now = row(topic);
    SetTarget c{topic, kIncarnation, kP, now.owner_node, now.move_id, "", "", "operator"};
    c.replicas = on(goal);
    return c;
  }
  std::string abort() {
    return enter(ClearTarget{"t", kIncarnation, kP, "", row().move_id, "test"});
  }
  std::string continues() const { return why_move_continues(state, row(), 2); }
  std::string set_factor(const char* topic, std::uint32_t factor) {
    UpdateTopic c;
    c.name = topic;
    c.incarnation = kIncarnation;
    c.replication_factor = factor;
    return enter(c);
  }
  const MoveRecord& record(RaftIndex move) const { return *state.moves.find(move_key(move)); }
};

TEST_F(ReplicaMoveRules, Move_AddsThenAdmitsThenRemovesWithTheHandOver) {
  ASSERT_EQ(enter(order("234")), "");
  const RaftIndex move = state.applied;
  EXPECT_EQ(row().replicas, on("1234"));
  EXPECT_EQ(row().in_sync, on("123"));
  EXPECT_THAT(adding_nodes(row()), ElementsAre("n4"));
  EXPECT_THAT(removing_nodes(row()), ElementsAre("n1"));
  EXPECT_EQ(continues(), "copying to n4");
  EXPECT_THAT(change(proposal("123")), HasSubstr("its move needs the replica on n4"));

  ASSERT_EQ(change(proposal("1234", "1234")), "");
  EXPECT_TRUE(row().moving());
  EXPECT_EQ(continues(), "");
  EXPECT_EQ(final_owner(state, row()).node, "n2");

  ASSERT_EQ(change(proposal("234", "234")), "");
  EXPECT_FALSE(row().moving());
  EXPECT_TRUE(row().pinned);
  EXPECT_EQ(record(move).outcome, MoveOutcome::moved);
  EXPECT_THAT(record(move).from_replicas, ElementsAre("n1", "n2", "n3"));
  EXPECT_THAT(record(move).to_replicas, ElementsAre("n2", "n3", "n4"));
}

TEST_F(ReplicaMoveRules, ReplicaThatStaysIsBehind_OnlyAReplacedOneIsRemoved) {
  ASSERT_EQ(enter(order("124")), "");
  ASSERT_EQ(change(proposal("134", "1234")), "");
  EXPECT_EQ(continues(), "");
  ASSERT_EQ(enter(order("12")), "");
  EXPECT_EQ(continues(), "waiting for the replica on n2");
}

TEST_F(ReplicaMoveRules, Abort_RemovesWhatWasAdded) {
  ASSERT_EQ(enter(order("234")), "");
  ASSERT_EQ(change(proposal("1234", "1234")), "");
  ASSERT_EQ(abort(), "");
  EXPECT_EQ(row().replicas, on("123"));
  EXPECT_EQ(row().in_sync, on("123"));
  EXPECT_EQ(row().owner_epoch, state.applied);
}

TEST_F(ReplicaMoveRules, Abort_KeepsAnAddedReplicaThatMakesUpForALostOne) {
  ASSERT_EQ(enter(order("234")), "");
  ASSERT_EQ(change(proposal("1234", "1234")), "");
  dies("n3");
  ASSERT_EQ(abort(), "");
  EXPECT_TRUE(row().is_in_sync(on("4")[0]));
  EXPECT_FALSE(row().moving());
}

TEST_F(ReplicaMoveRules, Abort_KeepsAnAddedReplicaThatOwnsThePartition) {
  ASSERT_EQ(enter(order("234")), "");
  ASSERT_EQ(change(proposal("1234", "1234")), "");
  ASSERT_EQ(change(proposal("4123", "1234")), "");
  ASSERT_EQ(abort(), "");
  EXPECT_EQ(row().owner_node, "n4");
  EXPECT_EQ(row().replicas, on("1234"));
}

TEST_F(ReplicaMoveRules, SecondOrder_KeepsTheCopyThatItStillWants) {
  start("n5", "d");
  ASSERT_EQ(enter(order("145")), "");
  const RaftIndex first = state.applied;
  ASSERT_EQ(enter(order("524")), "");
  EXPECT_EQ(row().owner_epoch, first);
  EXPECT_EQ(record(first).outcome, MoveOutcome::replaced);
  ASSERT_EQ(enter(order("125")), "");
  EXPECT_EQ(row().replicas, on("1235"));
  ASSERT_EQ(enter(order("123")), "");
  EXPECT_FALSE(row().moving());
}

TEST_F(ReplicaMoveRules, WrongOrder_IsRefused) {
  EXPECT_THAT(enter(order("224")), HasSubstr("a node of its own"));
  EXPECT_THAT(enter(order("129")), HasSubstr("n9 is not a member"));
  EXPECT_THAT(enter(order("4")), HasSubstr("min_in_sync is 2"));
  dies("n4");
  EXPECT_THAT(enter(order("124")), HasSubstr("dead"));
}

TEST_F(ReplicaMoveRules, UnusedPartition_GetsItsReplicasAtOnce) {
  ASSERT_EQ(enter(create("u", 3, 1)), "");
  ASSERT_EQ(enter(order("431", "u")), "");
  EXPECT_EQ(row("u").in_sync, on("431"));
  EXPECT_EQ(row("u").owner_node, "n4");
  EXPECT_FALSE(row("u").moving());
}

TEST_F(ReplicaMoveRules, OneDestination_IsAHandOverOrTakesTheOwnersPlace) {
  state.feature_level = kSupportedFeatureLevel;
  const auto ordered = [&](const char* to) {
    return nodes_in(decide_start(state, {{"t", kP}, to, ""}).order.replicas);
  };
  EXPECT_THAT(ordered("n3"), ElementsAre("n3", "n1", "n2"));
  EXPECT_THAT(ordered("n4"), ElementsAre("n4", "n2", "n3"));
  EXPECT_EQ(decide_start(state, {{"t", kP}, "n1", ""}).decision, StartDecision::there);
  EXPECT_EQ(decide_start(state, {{"t", kP}, "", "", 0, {"n1", "n2"}}).refusal.rule,
            "copies_differ");
}

TEST_F(ReplicaMoveRules, FactorRisesFromOne_MinInSyncFollowsOnceEveryPartitionCanKeepIt) {
  ASSERT_EQ(enter(create("u", 1, 1)), "");
  const std::string owner = row("u").owner_node, other = owner == "n4" ? "n3" : "n4";
  ASSERT_EQ(enter(MarkUsed{"u", kIncarnation, kP, owner, "d"}), "");
  ASSERT_EQ(enter(SetTarget{"u", kIncarnation, kP, owner, RaftIndex(0), other, "d", "test"}), "");
  EXPECT_THAT(set_factor("u", 5), HasSubstr("the cluster has 4"));
  ASSERT_EQ(set_factor("u", 2), "");
  EXPECT_FALSE(row("u").moving());
  EXPECT_EQ(row("u").replicas, Set{row("u").owner()});

  ASSERT_EQ(enter(order(owner.substr(1) + other.substr(1), "u")), "");
  EXPECT_EQ(state.topics.find("u")->topic.min_in_sync, 1u);
  ReplicaChange admission = unchanged_replicas({"u", kP}, row("u"));
  admission.in_sync = admission.replicas;
  ASSERT_EQ(change(admission), "");
  EXPECT_EQ(state.topics.find("u")->topic.min_in_sync, 2u);
}

TEST_F(ReplicaMoveRules, FactorFallsToOne_MinInSyncFallsAtOnceAndTheReplicasRemainListed) {
  ASSERT_EQ(set_factor("t", 1), "");
  const Topic topic = state.topics.find("t")->topic;
  EXPECT_EQ(topic.min_in_sync, 1u);
  EXPECT_TRUE(topic.replicated());
  EXPECT_EQ(row().in_sync, on("123"));
}

TEST_F(ReplicaMoveRules, NewTopic_IsSpreadOverZonesAndEvenlyWithinThem) {
  for (int n = 1; n <= 9; ++n) {
    RegisterMember entry{cat("n", n), "h", "c", "d", {"d"}, UnixMillis(1)};
    entry.zone = cat("zone", (n - 1) / 3);
    ASSERT_EQ(enter(entry), "");
  }
  ASSERT_EQ(enter(create("u", 3, 27)), "");
  std::map<std::string, int> copies;
  for (const Assignment& a : state.topics.find("u")->assignments) {
    std::set<std::string> zones;
    for (const PartitionReplica& replica : a.replicas) {
      zones.insert(state.members.find(replica.node)->zone);
      ++copies[replica.node];
    }
    EXPECT_EQ(zones.size(), 3u);
  }
  EXPECT_THAT(copies, testing::Each(testing::Pair(testing::_, 9)));
}

}  // namespace
}  // namespace narad::metastore
