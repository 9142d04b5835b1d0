// Tests each way in which a partition gets a place, on members whose disks have faults.
#include <gmock/gmock.h>

#include <set>

#include "internal/cluster/metastore/rules/features.h"
#include "internal/cluster/metastore/rules/move_rules.h"
#include "internal/cluster/metastore/rules/plan_rules.h"
#include "internal/cluster/metastore/rules/reset_rules.h"
#include "internal/placement/planner/members_for_test.h"
#include "internal/placement/planner/planner.h"
#include "internal/placement/planner/round_robin.h"
#include "internal/placement/planner/targets.h"

namespace narad::placement {
namespace {

struct WithFaults : MembersFixture {
  WithFaults() : MembersFixture(3) {}
  // Registers the member as the leader does for a heartbeat.
  void report(const std::string& id, std::string_view fault, const std::string& disk = "d") {
    metastore::RegisterMember entry{id, "h", "c", "b", {disk}, UnixMillis(1)};
    std::vector<std::string> faults;
    if (!fault.empty()) faults.emplace_back(fault);
    metastore::set_disk_faults(entry, state, faults);
    ASSERT_TRUE(run(entry).done());
  }
  std::set<std::string> owners_of_new(const std::string& name) {
    metastore::CreateTopic c;
    c.name = name;
    c.incarnation = Incarnation(state.applied.value() + 1);
    c.partitions = 6;
    c.max_in_flight_per_partition = c.max_acked_ahead_per_partition = 1;
    EXPECT_TRUE(run(c).done());
    std::set<std::string> owners;
    for (const Assignment& a : state.topics.find(name)->assignments) owners.insert(a.owner_node);
    return owners;
  }
  bool send(const std::string& name, const std::string& to, std::string_view reason) {
    const Assignment a = row(name);
    return run(metastore::SetTarget{name, a.incarnation, PartitionId(0), a.owner_node, a.move_id,
                                    to, "d", std::string(reason)})
        .done();
  }
  std::vector<metastore::ClearTarget> cleared() const {
    const auto just_heard = [](const std::string&) { return Nanos(0); };
    return targets_to_clear(state, inputs.configuration, just_heard, {});
  }
};

TEST(DiskFaults, NewTopic_AvoidsAFaultyDiskAndTakesANearlyFullOneLast) {
  WithFaults f;
  f.report("n2", disk_fault::kReadOnly);
  f.report("n3", disk_fault::kNearlyFull);
  EXPECT_THAT(f.owners_of_new("a"), ::testing::ElementsAre("n1"));
  f.report("n1", "a fault of a later release");
  EXPECT_THAT(f.owners_of_new("b"), ::testing::ElementsAre("n3"));
  f.report("n3", disk_fault::kFull);
  EXPECT_THAT(f.owners_of_new("c"), ::testing::ElementsAre(""));
  EXPECT_TRUE(assign_unassigned(f.state, 10).empty());
  f.report("n2", "");
  EXPECT_EQ(assign_unassigned(f.state, 10).at(5).node, "n2");
}

TEST(DiskFaults, UnusedPartitionOnAFaultyDisk_GoesEvenToANearlyFullOne) {
  WithFaults f;
  f.topic("used", "n1");
  f.topic("unused", "n1", false);
  f.report("n1", disk_fault::kUnavailable);
  for (const char* id : {"n2", "n3"}) f.report(id, disk_fault::kNearlyFull);
  const auto entries = assign_unassigned(f.state, 10);
  ASSERT_EQ(entries.size(), 1u);
  ASSERT_TRUE(f.run(entries.front()).done());
  EXPECT_NE(f.row("unused").owner_node, "n1");
}

TEST(DiskFaults, MoveToAFaultyDisk_IsRefusedAndAPlanEntryWaits) {
  WithFaults f;
  f.topic("t", "n1");
  f.report("n2", disk_fault::kReadOnly);
  const auto verdict = metastore::decide_start(f.state, {{"t", PartitionId(0)}, "n2", ""});
  EXPECT_THAT(verdict.refusal.detail, ::testing::HasSubstr("is read-only"));
  EXPECT_FALSE(f.send("t", "n2", kJoined));
  metastore::PlanEntry entry;
  entry.to_node = "n2";
  const auto step = metastore::decide_entry(f.state, entry, f.row("t"));
  EXPECT_EQ(step.step, metastore::EntryStep::wait);
  EXPECT_EQ(step.obstacle, metastore::Obstacle::target_faulty);
}

TEST(DiskFaults, Planner_SendsNothingToAFaultyMemberAndTakesItsUnusedPartitions) {
  WithFaults f;
  for (const char* name : {"a", "b", "c", "d"}) f.topic(name, "n1");
  f.topic("unused", "n2", false);
  f.report("n2", disk_fault::kFailing);
  const MovePlan plan = plan_moves(f.state, {});
  for (const metastore::SetTarget& move : plan.moves) EXPECT_EQ(move.target_node, "n3");
  EXPECT_THAT(plan.moves,
              ::testing::Contains(::testing::Field(&metastore::SetTarget::reason, kDiskFault)));
}

TEST(DiskFaults, Planner_DrainsADiskOnlyToHealthyOnes) {
  WithFaults f;
  f.topic("t", "n1");
  metastore::RegisterMember entry{"n1", "h", "c", "b", {"d", "bad", "good"}, UnixMillis(1)};
  metastore::set_disk_faults(entry, f.state, {"read_only", "failing", ""});
  ASSERT_TRUE(f.run(entry).done() && f.run(metastore::SetDiskDraining{"n1", "d", true}).done());
  EXPECT_EQ(plan_moves(f.state, {}).moves.at(0).target_disk, "good");
}

TEST(DiskFaults, RunningMove_IsCancelledUnlessItIsAnOperatorsOrItsSourceIsUnreadable) {
  WithFaults f;
  for (const char* name : {"planned", "ordered"}) f.topic(name, "n1");
  ASSERT_TRUE(f.send("planned", "n2", kJoined) && f.send("ordered", "n2", metastore::kByOperator));
  f.report("n2", disk_fault::kReadOnly);
  ASSERT_EQ(f.cleared().size(), 1u);
  EXPECT_EQ(f.cleared().front().name, "planned");
  f.report("n1", disk_fault::kUnavailable);
  EXPECT_TRUE(f.cleared().empty());
}

TEST(DiskFaults, AnotherFirstDisk_IsFaultyFromItsJoinWhileItOwnsRecordsElsewhere) {
  WithFaults f;
  f.topic("t", "n3");
  for (int heartbeat = 0; heartbeat < 2; ++heartbeat) {
    f.report("n3", "", "bare");
    EXPECT_EQ(f.member("n3").fault_of("bare"), disk_fault::kReplaced);
  }
  f.report("n3", "");
  EXPECT_TRUE(f.member("n3").receives());
  f.report("n2", "", "new");
  EXPECT_TRUE(f.member("n2").receives()) << "it owned no records";
}

TEST(DiskFaults, Reset_GoesToAHealthyMemberOrOnRequestToItsOwner) {
  WithFaults f;
  f.topic("t", "n3");
  f.topic("other", "n2");
  f.report("n3", "", "bare");
  f.report("n1", disk_fault::kReadOnly);
  const auto goes_to = [&](std::string to) {
    const TopicPartition id{"t", PartitionId(0)};
    return metastore::plan_resets(f.state, {id, "", std::move(to)}, {id}, {}).at(0).report.to;
  };
  EXPECT_EQ(goes_to(""), "n2");
  EXPECT_EQ(goes_to("n1"), "");
  EXPECT_EQ(goes_to("n3"), "n3");
}

}  // namespace
}  // namespace narad::placement
