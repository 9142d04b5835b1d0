#include "internal/cluster/healing_rules.h"

#include <gmock/gmock.h>

#include "internal/cluster/members_for_test.h"

namespace narad::cluster {
namespace {

// Five members. Each topic has one partition, on the nodes that add() is given.
class Healing : public ::testing::Test, public MembersFixture {
 protected:
  using Nodes = std::vector<std::string>;

  Healing() : MembersFixture(5) { state.feature_level = kReplicationFeatureLevel; }

  static std::vector<PartitionReplica> on(const Nodes& nodes) {
    std::vector<PartitionReplica> replicas;
    for (const std::string& node : nodes) replicas.push_back({node, "d"});
    return replicas;
  }
  void change(const std::string& topic, const Nodes& replicas, const Nodes& in_sync) {
    metastore::ReplicaChange c = metastore::unchanged_replicas({topic, PartitionId(0)}, row(topic));
    if (!replicas.empty()) c.replicas = on(replicas);
    c.in_sync = on(in_sync);
    c.owner = c.in_sync.front();
    ASSERT_TRUE(run(metastore::ChangeReplicas{{c}}).done());
  }
  // The first of the nodes becomes the owner.
  void set_in_sync(const std::string& topic, const Nodes& nodes) { change(topic, {}, nodes); }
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
    seen.sizes[{topic, PartitionId(0)}] = 100;
  }
  // Applies plans until there is none, and returns the nodes of the topic's replicas.
  std::string healed(const std::string& topic = "t") {
    for (int round = 0; round < 10; ++round) {
      plan = plan_healing(state, seen);
      for (const ReplicaSetChange& planned : plan.changes)
        EXPECT_TRUE(run(metastore::ChangeReplicas{{planned.change}}).done());
    }
    EXPECT_TRUE(plan.changes.empty());
    std::string nodes;
    for (const PartitionReplica& replica : row(topic).replicas) nodes += replica.node;
    return nodes;
  }

  HealingInputs seen;
  HealingPlan plan;
};

TEST_F(Healing, DeadNode_IsReplacedWhenOverdueAndRemovedWhenTheReplacementIsInSync) {
  add("t", {"n1", "n2", "n3"});
  die("n3");
  set_in_sync("t", {"n1", "n2"});
  EXPECT_EQ(healed(), "n1n2n3");
  seen.overdue = {"n3"};
  seen.replaces_lost = false;
  EXPECT_EQ(healed(), "n1n2n3");
  seen.replaces_lost = true;
  EXPECT_EQ(healed(), "n1n2n3n4");
  EXPECT_TRUE(plan.unfinished);
  set_in_sync("t", {"n1", "n2", "n4"});
  EXPECT_EQ(healed(), "n1n2n4");
  EXPECT_FALSE(plan.unfinished);
}

TEST_F(Healing, CommitsWait_DeadNodeIsReplacedAtOnceUnlessItIsHeld) {
  add("t", {"n1", "n2"});
  die("n2");
  EXPECT_EQ(healed(), "n1n2n3");
  add("v", {"n1", "n3", "n5"});
  ASSERT_TRUE(hold("n5").done());
  die("n5");
  seen.overdue = {"n5"};
  EXPECT_EQ(healed("v"), "n1n3n5");
}

TEST_F(Healing, DeadNodeIsInSyncAgainFirst_TheReplacementIsRemoved) {
  add("t", {"n1", "n2"});
  die("n2");
  EXPECT_EQ(healed(), "n1n2n3");
  join("n2");
  EXPECT_EQ(healed(), "n1n2");
}

TEST_F(Healing, LostDisk_IsReplacedElsewhereOnlyIfItsNodeHasNoOther) {
  add("t", {"n1", "n2", "n3"});
  metastore::RegisterMember entry{"n3", "h", "c", "b", {"e"}, UnixMillis(1)};
  run(entry);
  EXPECT_EQ(healed(), "n1n2n3");
  entry.disk_faults.emplace_back(disk_fault::kFailing);
  run(entry);
  EXPECT_EQ(healed(), "n1n2n3n4");
}

TEST_F(Healing, DrainingOwner_KeepsItsReplicaUntilItHasHandedOver) {
  add("t", {"n1", "n2", "n3"});
  drain("n1");
  run(metastore::PauseMoves{"", true});
  EXPECT_EQ(healed(), "n1n2n3");
  run(metastore::PauseMoves{"", false});
  EXPECT_EQ(healed(), "n1n2n3n4");
  set_in_sync("t", {"n1", "n2", "n3", "n4"});
  EXPECT_EQ(healed(), "n1n2n3n4");
  set_in_sync("t", {"n2", "n1", "n3", "n4"});
  EXPECT_EQ(healed(), "n2n3n4");
}

TEST_F(Healing, FewestCopiesGoFirst_AndUnusedPartitionsTakeNoSlot) {
  add("a", {"n1", "n2", "n3", "n5"});
  add("b", {"n1", "n2", "n5"});
  add("c", {"n1", "n2", "n5"}, false);
  die("n5");
  seen.overdue = {"n5"};
  seen.in_flight_max = 1;
  EXPECT_EQ(healed("b"), "n1n2n5n4");
  EXPECT_EQ(healed("a"), "n1n2n3n5");
  EXPECT_EQ(row("c").replica_on("n5"), nullptr);
}

TEST_F(Healing, Replacement_GoesOnlyWhereItFitsBesideThoseBeingFilled) {
  add("a", {"n1", "n2", "n3"});
  add("b", {"n1", "n2", "n3"});
  die("n3");
  seen.overdue = {"n3"};
  seen.free_bytes = {{{"n4", "d"}, 50}, {{"n5", "d"}, 150}};
  const auto sizes = std::exchange(seen.sizes, {});
  EXPECT_EQ(healed("a"), "n1n2n3");
  EXPECT_EQ(plan.sizes_wanted.size(), 2u);
  seen.sizes = sizes;
  EXPECT_EQ(healed("a"), "n1n2n3n5");
  EXPECT_EQ(healed("b"), "n1n2n3");
  EXPECT_EQ(plan.unplaced, 1u);
}

}  // namespace
}  // namespace narad::cluster
