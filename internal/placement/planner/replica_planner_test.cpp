#include "internal/placement/planner/replica_planner.h"

#include <gmock/gmock.h>

#include "internal/cluster/metastore/rules/move_rules.h"
#include "internal/core/model/disks/disk_fault.h"
#include "internal/core/model/topics/replica_moves.h"
#include "internal/placement/planner/members_for_test.h"
#include "internal/placement/planner/targets.h"
#include "pkg/base/words.h"

namespace narad::placement {
namespace {

// Five members. Each topic has one partition, on the nodes that add() is given.
class ReplicaPlans : public ::testing::Test, public MembersFixture {
 protected:
  using Nodes = std::vector<std::string>;

  ReplicaPlans() : MembersFixture(5) {}

  static ReplicaList on(const Nodes& nodes) {
    ReplicaList replicas;
    for (const std::string& node : nodes) replicas.push_back({node, "d"});
    return replicas;
  }
  // The first of `in_sync` becomes the owner. Without `replicas`, they stay.
  void change(const std::string& topic, const Nodes& replicas, const Nodes& in_sync) {
    metastore::ReplicaChange c = metastore::unchanged_replicas({topic, PartitionId(0)}, row(topic));
    if (!replicas.empty()) c.replicas = on(replicas);
    c.in_sync = on(in_sync);
    c.owner = c.in_sync.front();
    ASSERT_TRUE(run(metastore::ChangeReplicas{{c}}).done());
  }
  void add(const std::string& topic, const Nodes& nodes, bool used = true) {
    metastore::CreateTopic c;
    c.name = topic;
    c.incarnation = Incarnation(7);
    c.partitions = 1;
    c.max_in_flight_per_partition = c.max_acked_ahead_per_partition = 1;
    c.replication_factor = static_cast<std::uint32_t>(nodes.size());
    ASSERT_TRUE(run(c).done());
    change(topic, nodes, nodes);
    if (!used) return;
    ASSERT_TRUE(
        run(metastore::MarkUsed{topic, c.incarnation, PartitionId(0), nodes[0], "d"}).done());
    limits.sizes[{topic, PartitionId(0)}] = 100;
  }
  void set_factor(const std::string& topic, std::uint32_t factor) {
    metastore::UpdateTopic c;
    c.name = topic;
    c.incarnation = Incarnation(7);
    c.replication_factor = factor;
    ASSERT_TRUE(run(c).done());
  }
  void set_zone(const std::string& id, const std::string& zone) {
    metastore::RegisterMember entry{id, "h", "c", "b", {"d"}, UnixMillis(1)};
    entry.zone = zone;
    ASSERT_TRUE(run(entry).done());
  }
  // Applies plans until there is none, and returns the nodes that the topic is to be on.
  std::string planned(const std::string& topic = "t") {
    for (int round = 0; round < 10; ++round) {
      plan = plan_replicas(state, limits, absences);
      for (const metastore::ClearTarget& abort : plan.aborts) EXPECT_EQ(run(abort).text, "");
      for (const metastore::SetTarget& move : plan.moves) EXPECT_EQ(run(move).text, "");
    }
    EXPECT_EQ(plan.moves.size() + plan.aborts.size(), 0u);
    return joined(nodes_in(planned_replicas(row(topic))), "");
  }
  std::string reason(const std::string& topic = "t") {
    return state.moves.find(metastore::move_key(row(topic).move_id))->reason;
  }

  PlannerLimits limits;
  Absences absences;
  ReplicaPlan plan;
};

TEST_F(ReplicaPlans, DeadNode_IsReplacedWhenOverdueAndAlsoWhileMovesArePaused) {
  add("t", {"n1", "n2", "n3"});
  die("n3");
  change("t", {}, {"n1", "n2"});
  EXPECT_EQ(planned(), "n1n2n3");
  absences = {.replaces_lost = false, .overdue = {"n3"}};
  EXPECT_EQ(planned(), "n1n2n3");
  absences.replaces_lost = true;
  run(metastore::PauseMoves{"", true});
  EXPECT_EQ(planned(), "n1n2n4");
  EXPECT_EQ(reason(), kReplicaLost);
  EXPECT_FALSE(state.paused(row("t")));
}

TEST_F(ReplicaPlans, CommitsWait_DeadNodeIsReplacedAtOnceUnlessItIsHeld) {
  add("t", {"n1", "n2"});
  die("n2");
  EXPECT_EQ(planned(), "n1n3");
  add("v", {"n1", "n3", "n5"});
  ASSERT_TRUE(hold("n5").done());
  die("n5");
  absences.overdue = {"n5"};
  EXPECT_EQ(planned("v"), "n1n3n5");
}

TEST_F(ReplicaPlans, DeadNodeIsInSyncAgainFirst_TheReplacementIsAborted) {
  add("t", {"n1", "n2"});
  die("n2");
  EXPECT_EQ(planned(), "n1n3");
  join("n2");
  EXPECT_EQ(planned(), "n1n2");
  EXPECT_EQ(row("t").replicas, on({"n1", "n2"}));
}

TEST_F(ReplicaPlans, ReplacementDiesToo_AnotherNodeIsTaken) {
  add("t", {"n1", "n2", "n3"});
  die("n3");
  absences.overdue = {"n3"};
  ASSERT_EQ(planned(), "n1n2n4");
  die("n4");
  EXPECT_EQ(planned(), "n1n2n4");
  absences.long_dead = {"n4"};
  EXPECT_EQ(planned(), "n1n2n5");
  EXPECT_EQ(row("t").replica_on("n4"), nullptr);
}

TEST_F(ReplicaPlans, LostDisk_IsReplacedElsewhereOnlyIfItsNodeHasNoOther) {
  add("t", {"n1", "n2", "n3"});
  metastore::RegisterMember entry{"n3", "h", "c", "b", {"e"}, UnixMillis(1)};
  run(entry);
  EXPECT_EQ(planned(), "n1n2n3");
  entry.disk_faults.emplace_back(disk_fault::kFailing);
  run(entry);
  EXPECT_EQ(planned(), "n1n2n4");
}

TEST_F(ReplicaPlans, DrainingNode_IsEmptiedUnlessMovesArePaused) {
  add("t", {"n1", "n2", "n3"});
  drain("n1");
  run(metastore::PauseMoves{"", true});
  EXPECT_EQ(planned(), "n1n2n3");
  run(metastore::PauseMoves{"", false});
  EXPECT_EQ(planned(), "n2n3n4");
  EXPECT_EQ(reason(), kDraining);
}

TEST_F(ReplicaPlans, FewestCopiesGoFirst_AndUnusedPartitionsTakeNoSlot) {
  add("a", {"n1", "n2", "n3", "n5"});
  add("b", {"n1", "n2", "n5"});
  add("c", {"n1", "n2", "n5"}, false);
  die("n5");
  absences.overdue = {"n5"};
  limits.in_flight_max = 1;
  EXPECT_THAT(planned("b"), ::testing::AnyOf("n1n2n3", "n1n2n4"));
  EXPECT_EQ(planned("a"), "n1n2n3n5");
  EXPECT_EQ(row("c").replica_on("n5"), nullptr);
}

TEST_F(ReplicaPlans, Replacement_GoesOnlyWhereItFitsBesideThoseBeingFilled) {
  add("a", {"n1", "n2", "n3"});
  add("b", {"n1", "n2", "n3"});
  die("n3");
  absences.overdue = {"n3"};
  limits.capacity = {{{"n4", "d"}, 50}, {{"n5", "d"}, 150}};
  const auto sizes = std::exchange(limits.sizes, {});
  EXPECT_EQ(planned("a"), "n1n2n3");
  EXPECT_EQ(plan.sizes_wanted.size(), 2u);
  limits.sizes = sizes;
  EXPECT_EQ(planned("a"), "n1n2n5");
  EXPECT_EQ(planned("b"), "n1n2n3");
  EXPECT_EQ(plan.unplaced, 1u);
}

TEST_F(ReplicaPlans, OtherFactor_AddsReplicasOrRemovesThoseOutOfSyncFirst) {
  add("t", {"n1", "n2", "n3"});
  change("t", {}, {"n1", "n3"});
  set_factor("t", 2);
  EXPECT_EQ(planned(), "n1n3");
  EXPECT_EQ(reason(), kReplicationFactor);
  set_factor("t", 4);
  EXPECT_THAT(planned(), ::testing::AllOf(::testing::StartsWith("n1n3"), ::testing::SizeIs(8)));
}

TEST_F(ReplicaPlans, TwoReplicasInOneZone_OneMovesUnlessThePartitionIsPinned) {
  for (const char* id : {"n1", "n2", "n4"}) set_zone(id, "a");
  set_zone("n3", "b");
  set_zone("n5", "c");
  add("t", {"n1", "n2", "n3"});
  ASSERT_TRUE(run(metastore::SetPins{"t", Incarnation(7), {0}, true}).done());
  EXPECT_EQ(planned(), "n1n2n3");
  ASSERT_TRUE(run(metastore::SetPins{"t", Incarnation(7), {0}, false}).done());
  EXPECT_THAT(planned(), ::testing::AnyOf("n1n5n3", "n5n2n3"));
  EXPECT_EQ(reason(), kBalance);
}

TEST_F(ReplicaPlans, OnlyTheOwnersAreUneven_NothingIsCopied) {
  const Nodes all{"n1", "n2", "n3", "n4", "n5"};
  for (const std::string& topic : all) add(topic, all);
  std::set<std::string> owners;
  for (const std::string& topic : all) {
    owners.insert(planned(topic).substr(0, 2));
    EXPECT_FALSE(copies_a_replica(row(topic)));
  }
  EXPECT_EQ(owners.size(), 5u);
}

TEST_F(ReplicaPlans, Balance_WaitsForAnOperatorsMoveAndAvoidsANodeThatIsBehind) {
  for (const char* topic : {"a", "b", "c"}) add(topic, {"n1", "n2"});
  add("t", {"n3", "n4", "n5"});
  change("t", {}, {"n3", "n4"});
  metastore::SetTarget order{"a", Incarnation(7), PartitionId(0), "n1", RaftIndex(0), "",
                             "",  "operator"};
  order.replicas = on({"n2", "n1"});
  ASSERT_TRUE(run(order).done());
  EXPECT_EQ(planned("b") + planned("c"), "n1n2n1n2");
  change("a", {"n2", "n1"}, {"n2", "n1"});
  EXPECT_THAT(
      planned("b") + planned("c"),
      ::testing::AllOf(::testing::HasSubstr("n3"), ::testing::Not(::testing::HasSubstr("n5"))));
}

TEST_F(ReplicaPlans, AbortedMove_HoldsBackADrainUntilThePartitionMovesAgain) {
  add("t", {"n1", "n2", "n3"});
  drain("n3");
  ASSERT_EQ(planned(), "n1n2n4");
  ASSERT_TRUE(run(metastore::ClearTarget{"t", Incarnation(7), PartitionId(0), "", row("t").move_id,
                                         cat(metastore::kAbortedBy, "me"), UnixMillis(1)})
                  .done());
  limits.held = held_partitions(state, UnixMillis(2), kHoldAborted);
  EXPECT_EQ(planned(), "n1n2n3");
  metastore::SetTarget order{"t", Incarnation(7), PartitionId(0), "n1", RaftIndex(0), "",
                             "",  "operator"};
  order.replicas = on({"n2", "n1", "n3"});
  ASSERT_TRUE(run(order).done());
  EXPECT_TRUE(held_partitions(state, UnixMillis(3), kHoldAborted).empty());
}

TEST_F(ReplicaPlans, AbortedMove_HoldsBackMoreReplicasOnlyIfItWasAddingThem) {
  const auto abort = [&] {
    ASSERT_TRUE(
        run(metastore::ClearTarget{"t", Incarnation(7), PartitionId(0), "", row("t").move_id,
                                   cat(metastore::kAbortedBy, "me"), UnixMillis(1)})
            .done());
    limits.held = held_partitions(state, UnixMillis(2), kHoldAborted);
    ASSERT_EQ(limits.held.size(), 1U);
  };
  add("t", {"n1", "n2"});
  metastore::SetTarget order{"t", Incarnation(7), PartitionId(0), "n1", RaftIndex(0), "",
                             "",  "operator"};
  order.replicas = on({"n1", "n3"});
  ASSERT_TRUE(run(order).done());
  abort();
  set_factor("t", 3);
  EXPECT_THAT(planned(), ::testing::AllOf(::testing::StartsWith("n1n2"), ::testing::SizeIs(6)));
  abort();
  EXPECT_EQ(planned(), "n1n2");
}

TEST(ManyReplicas, NodeJoins_ItGetsItsShareInABoundedNumberOfPlans) {
  constexpr std::size_t kPartitions = 20'000;
  MembersFixture f(3);
  // Without the fixture's check of the whole state after each entry.
  const auto apply = [&](const metastore::Command& c) {
    return metastore::apply(f.state, f.state.applied.next(), c).done();
  };
  metastore::CreateTopic c;
  c.partitions = 20;
  c.max_in_flight_per_partition = c.max_acked_ahead_per_partition = 1;
  c.replication_factor = 3;
  for (std::size_t t = 1; t <= kPartitions / c.partitions; ++t) {
    c.name = cat("t", t);
    c.incarnation = Incarnation(t);
    ASSERT_TRUE(apply(c));
  }
  f.join("n4");
  PlannerLimits limits;
  limits.unused_max = 1;
  const ReplicaPlan first = plan_replicas(f.state, limits, {});
  EXPECT_EQ(first.wanted, kPartitions * 3 / 4);
  EXPECT_EQ(first.moves.size(), kPartitions / 64);

  limits.unused_max = 3000;
  std::size_t copies = 0;
  ReplicaPlan plan;
  for (int round = 0; round < 8; ++round) {
    plan = plan_replicas(f.state, limits, {});
    for (const metastore::SetTarget& move : plan.moves) {
      if (!move.target_disk.empty()) ++copies;
      ASSERT_TRUE(apply(move));
    }
  }
  EXPECT_EQ(plan.wanted, 0u);
  EXPECT_EQ(copies, kPartitions * 3 / 4) << "no replica moves twice";
}

}  // namespace
}  // namespace narad::placement
