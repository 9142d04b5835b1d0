#include "internal/cluster/membership/failover_rules.h"

#include <gmock/gmock.h>

#include "internal/core/model/disks/disk_fault.h"
#include "internal/core/model/feature_level.h"
#include "internal/placement/planner/members_for_test.h"

namespace narad::cluster {
namespace {

using namespace std::chrono_literals;
using placement::MembersFixture;

// Topic "t" has three copies. Its first partition is owned by n1.
struct WithReplicas : MembersFixture {
  FailoverInputs seen{
      {{"n1", Presence::present}, {"n2", Presence::present}, {"n3", Presence::present}}};
  FailoverScan scan;

  explicit WithReplicas(std::uint32_t partitions = 1, bool used = true) : MembersFixture(3) {
    state.feature_level = kSupportedFeatureLevel;
    metastore::CreateTopic c;
    c.name = "t";
    c.incarnation = Incarnation(7);
    c.partitions = partitions;
    c.max_in_flight_per_partition = c.max_acked_ahead_per_partition = 1;
    c.replication_factor = 3;
    EXPECT_TRUE(run(c).done());
    for (std::uint32_t p = 0; used && p < partitions; ++p) {
      const std::string owner = state.assignment("t", PartitionId(p))->owner_node;
      EXPECT_TRUE(run(metastore::MarkUsed{"t", c.incarnation, PartitionId(p), owner, "d"}).done());
    }
  }
  void report(const std::string& id, const std::string& disk, std::string_view fault = {}) {
    metastore::RegisterMember entry{id, "h", "c", "b", {disk}, UnixMillis(1)};
    if (!fault.empty()) entry.disk_faults.emplace_back(fault);
    EXPECT_TRUE(run(entry).done());
  }
  // Applies plans until there is none. Returns the number of entries.
  int settle() {
    int entries = 0;
    for (; entries < 50; ++entries) {
      metastore::ChangeReplicas entry;
      for (const PlannedChange& p : scan.plan(state, seen)) entry.changes.push_back(p.change);
      if (entry.changes.empty()) break;
      const metastore::CommandResult result = run(entry);
      EXPECT_TRUE(result.done()) << result.text;
    }
    return entries;
  }
  // Returns "owner | replicas | in-sync set" of the first partition, once it is settled.
  std::string settled() {
    EXPECT_LT(settle(), 3);
    std::string text = row("t").owner_node;
    for (const auto* list : {&row("t").replicas, &row("t").in_sync}) {
      text += " |";
      for (const PartitionReplica& r : *list) text += cat(" ", r.node, r.disk);
    }
    return text;
  }
};

TEST(FailoverRules, ANodeIsExpectedToStart_ItLosesItsPartitionButStaysInSync) {
  WithReplicas c;
  c.seen.nodes["n1"] = Presence::absent;
  c.seen.awaits_restarts = true;
  c.settle();
  EXPECT_NE(c.row("t").owner_node, "n1");
  EXPECT_EQ(c.row("t").in_sync.size(), 3U);
  c.seen.awaits_restarts = false;
  c.settle();
  EXPECT_EQ(c.row("t").in_sync.size(), 2U);
}

TEST(Presence, Contact_IsJudgedBySilenceAndExit) {
  EXPECT_EQ(presence_of({true, true, false, 0ms}, {}), Presence::present);
  EXPECT_EQ(presence_of({true, false, false, 0ms}, {}), Presence::lagging);
  EXPECT_EQ(presence_of({false, true, false, 1499ms}, {}), Presence::uncertain);
  EXPECT_EQ(presence_of({false, true, false, 1500ms}, {}), Presence::down);
  EXPECT_EQ(presence_of({true, true, true, 0ms}, {}), Presence::down);
  EXPECT_EQ(presence_of({false, true, false, 5s}, {}), Presence::absent);
  EXPECT_EQ(presence_of({false, true, false, 9s}, {.down_after = 10s}), Presence::uncertain);
}

TEST(FailoverRules, SettledTopic_IsReadAgainOnlyAfterAChange) {
  WithReplicas f;
  EXPECT_EQ(f.settle(), 0);
  EXPECT_EQ(f.scan.unsettled_topics(), 0u);
  f.seen.nodes["n1"] = Presence::down;
  EXPECT_EQ(f.scan.plan(f.state, f.seen).size(), 1u);
  EXPECT_EQ(f.scan.plan(f.state, f.seen).size(), 1u) << "the first plan was not applied";
  EXPECT_EQ(f.scan.unsettled_topics(), 1u);
  EXPECT_EQ(f.settle(), 1);
  EXPECT_EQ(f.scan.unsettled_topics(), 0u);

  metastore::ReplicaChange back = metastore::unchanged_replicas({"t", PartitionId(0)}, f.row("t"));
  back.in_sync = back.replicas;
  ASSERT_TRUE(f.run(metastore::ChangeReplicas{{back}}).done());
  back = metastore::unchanged_replicas({"t", PartitionId(0)}, f.row("t"));
  back.owner = back.replicas.front();
  ASSERT_TRUE(f.run(metastore::ChangeReplicas{{back}}).done());
  EXPECT_EQ(f.settle(), 1) << "its row has changed";
}

TEST(FailoverRules, OwnerDown_FollowerTakesOverAndOnlyTheOwnerAdmitsItAgain) {
  WithReplicas f;
  f.seen.nodes["n1"] = Presence::uncertain;
  EXPECT_EQ(f.settle(), 0);
  f.seen.nodes["n1"] = Presence::down;
  EXPECT_EQ(f.settled(), "n2 | n1d n2d n3d | n2d n3d");
  f.seen.nodes["n1"] = Presence::present;
  EXPECT_EQ(f.settle(), 0);
}

TEST(FailoverRules, LaggingFollower_IsTheLastChoice) {
  WithReplicas f;
  f.seen.nodes["n1"] = Presence::down;
  f.seen.nodes["n2"] = Presence::lagging;
  EXPECT_EQ(f.settled(), "n3 | n1d n2d n3d | n2d n3d");
}

TEST(FailoverRules, OnlyAReplicaOutOfSyncIsLeft_PartitionWaits) {
  WithReplicas f;
  f.seen.nodes["n2"] = Presence::absent;
  ASSERT_EQ(f.settled(), "n1 | n1d n2d n3d | n1d n3d");
  f.seen.nodes = {{"n1", Presence::absent}, {"n2", Presence::present}, {"n3", Presence::absent}};
  EXPECT_EQ(f.settle(), 0);
  f.seen.nodes["n3"] = Presence::present;
  EXPECT_EQ(f.settled(), "n3 | n1d n2d n3d | n1d n3d");  // min_in_sync keeps n1
}

TEST(FailoverRules, SilentFollowers_AreDroppedWhenAbsentAndWithinTheMinimum) {
  WithReplicas f;
  f.seen.nodes["n2"] = f.seen.nodes["n3"] = Presence::down;
  EXPECT_EQ(f.settle(), 0);
  f.seen.nodes["n2"] = f.seen.nodes["n3"] = Presence::absent;
  f.seen.drops_absent = false;
  EXPECT_EQ(f.settle(), 0);
  f.seen.drops_absent = true;
  EXPECT_EQ(f.settled(), "n1 | n1d n2d n3d | n1d n3d");
}

TEST(FailoverRules, OwnerReturnsEmpty_ItsNewDiskIsAReplicaOutOfSync) {
  WithReplicas f;
  f.report("n1", "e", disk_fault::kDataMissing);
  EXPECT_EQ(f.settled(), "n2 | n1d n2d n3d | n2d n3d");
  f.report("n1", "e", disk_fault::kReplaced);
  EXPECT_EQ(f.settled(), "n2 | n1e n2d n3d | n2d n3d");
}

TEST(FailoverRules, LostDiskThatIsStillInSyncReturns_ItIsTakenBack) {
  WithReplicas f;
  f.report("n2", "e");
  f.report("n3", "e");
  EXPECT_EQ(f.settled(), "n1 | n1d n2e n3e | n1d n3d");
  f.report("n3", "d");
  EXPECT_EQ(f.settled(), "n1 | n1d n2e n3d | n1d n3d");
}

TEST(FailoverRules, AllDisksLost_OnlyAnUnusedPartitionStartsAgain) {
  for (const bool used : {true, false}) {
    WithReplicas f(1, used);
    for (const char* id : {"n1", "n2", "n3"}) f.report(id, "e");
    EXPECT_LT(f.settle(), 5);
    EXPECT_EQ(f.state.has_disk(f.row("t").owner()), !used);
  }
}

TEST(FailoverRules, OwnersDiskHasAFault_FailsOverUnlessItIsOnlyNearlyFull) {
  WithReplicas f;
  f.report("n1", "d", disk_fault::kNearlyFull);
  EXPECT_EQ(f.settle(), 0);
  f.report("n1", "d", disk_fault::kReadOnly);
  EXPECT_EQ(f.settled(), "n2 | n1d n2d n3d | n2d n3d");
}

TEST(FailoverRules, FullFollower_IsTheLastChoiceAndNeverReplacesAFullOwner) {
  WithReplicas f;
  for (const char* node : {"n1", "n2", "n3"}) f.report(node, "d", disk_fault::kFull);
  EXPECT_EQ(f.settle(), 0);
  f.report("n3", "d");
  f.seen.nodes["n1"] = Presence::down;
  EXPECT_EQ(f.settled(), "n3 | n1d n2d n3d | n2d n3d");
  f.seen.nodes["n3"] = Presence::down;
  EXPECT_EQ(f.settled(), "n2 | n1d n2d n3d | n2d n3d");
}

TEST(FailoverRules, ManyPartitions_FailOverInOneEntryAndAreSpread) {
  WithReplicas f(60);
  f.topic("one-copy", "n1");
  f.seen.nodes["n1"] = Presence::down;
  WithReplicas limited = f;
  EXPECT_EQ(f.settle(), 1);
  const auto& rows = f.state.topics.find("t")->assignments;
  EXPECT_EQ(std::ranges::count(rows, "n2", &Assignment::owner_node), 30);
  EXPECT_EQ(std::ranges::count(rows, "n3", &Assignment::owner_node), 30);
  EXPECT_EQ(f.row("one-copy").owner_node, "n1");
  limited.seen.bytes_max = 1;
  EXPECT_EQ(limited.settle(), 20);
}

}  // namespace
}  // namespace narad::cluster
