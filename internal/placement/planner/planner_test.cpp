#include "internal/placement/planner/planner.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "internal/cluster/metastore/rules/apply.h"
#include "internal/cluster/metastore/rules/plan_rules.h"
#include "internal/core/model/feature_level.h"
#include "internal/placement/planner/explain.h"
#include "internal/placement/planner/related_topics.h"
#include "internal/placement/planner/round_robin.h"
#include "internal/placement/planner/targets.h"
#include "pkg/base/text.h"

namespace narad::placement {
namespace {

using metastore::State;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

// A cluster that is changed by entries only, as the real one.
struct PlannedCluster {
  PlannedCluster() { state.feature_level = kSupportedFeatureLevel; }
  State state;
  bool checks = true;  // after every entry
  bool run(const metastore::Command& command) {
    const bool done = metastore::apply(state, state.applied.next(), command).done();
    if (checks) metastore::check_invariants(state);
    return done;
  }
  void join(const std::string& id, std::vector<std::string> disks = {"d1"}) {
    run(metastore::RegisterMember{id, id + ":1", id + ":2", "b", std::move(disks), UnixMillis(1)});
  }
  void create(const std::string& name, std::uint32_t partitions) {
    create_unused(name, partitions);
    for (std::uint32_t p = 0; p < partitions; ++p) {
      const Assignment& a = *state.assignment(name, PartitionId(p));
      run(metastore::MarkUsed{name, a.incarnation, PartitionId(p), a.owner_node, a.owner_disk});
    }
  }
  void create_unused(const std::string& name, std::uint32_t partitions) {
    metastore::CreateTopic c;
    c.name = name;
    c.incarnation = Incarnation(state.applied.value() + 1);
    c.partitions = partitions;
    c.visibility_timeout_ms = 1000;
    c.max_in_flight_per_partition = 1;
    c.max_acked_ahead_per_partition = 1;
    ASSERT_TRUE(run(c));
  }
  void attach(const std::string& child, const std::string& parent, bool replica = false) {
    metastore::TopicRow row = *state.topics.find(child);
    metastore::TopicRow parent_row = *state.topics.find(parent);
    row.topic.role = TopicRole::child;
    row.topic.parent = parent;
    row.topic.replica = replica;
    parent_row.topic.role = TopicRole::parent;
    parent_row.topic.children.push_back(child);
    state.topics.put(std::make_shared<const metastore::TopicRow>(std::move(row)));
    state.topics.put(std::make_shared<const metastore::TopicRow>(std::move(parent_row)));
    checks = false;  // the link lacks the fields that only fan-out reads
  }
  // Creates a used topic whose partitions are at `places`, each "node" or "node:disk".
  void create_at(const std::string& name, const std::vector<std::string>& places) {
    create_unused(name, static_cast<std::uint32_t>(places.size()));
    for (std::uint32_t p = 0; p < places.size(); ++p) {
      const std::size_t colon = places[p].find(':');
      const std::string node = places[p].substr(0, colon);
      const std::string disk = colon == std::string::npos ? "d1" : places[p].substr(colon + 1);
      const Assignment a = row(name, p);
      run(metastore::SetTarget{name, a.incarnation, PartitionId(p), a.owner_node, RaftIndex(0),
                               node, disk, "test"});
      ASSERT_TRUE(run(metastore::MarkUsed{name, a.incarnation, PartitionId(p), node, disk}));
    }
  }
  const Assignment& row(const std::string& topic, std::uint32_t p) const {
    return *state.assignment(topic, PartitionId(p));
  }
  std::string place(const std::string& topic, std::uint32_t p) const {
    return cat(row(topic, p).owner_node, ":", row(topic, p).owner_disk);
  }
  void pin(const std::string& topic, std::uint32_t p, bool pinned = true) {
    ASSERT_TRUE(run(metastore::SetPins{topic, row(topic, p).incarnation, {p}, pinned}));
  }
  void drain_disk(const std::string& id, const std::string& disk) {
    ASSERT_TRUE(run(metastore::SetDiskDraining{id, disk, true}));
  }
  Explanation explain(const std::string& topic, std::uint32_t p,
                      const PlannerLimits& limits = {}) const {
    return explain_partition(state, plan_moves(state, limits), {topic, PartitionId(p)});
  }
  void drain(const std::string& id) { run(metastore::SetDraining{id, true}); }
  void undrain(const std::string& id) { run(metastore::SetDraining{id, false}); }
  void die(const std::string& id) { run(metastore::MarkDead{id, state.members.find(id)->stamp}); }
  // Sets the targets of a plan; every one of them is granted.
  void begin(const MovePlan& plan) {
    for (const auto& move : plan.moves) ASSERT_TRUE(run(move)) << move.name;
  }
  // Finishes one move that is under way; false if there is none.
  bool finish_one() {
    std::optional<metastore::CompleteMove> flip;
    state.topics.for_each([&](const metastore::TopicRowPtr& row) {
      for (std::uint32_t p = 0; p < row->assignments.size() && !flip; ++p) {
        const Assignment& a = row->assignments[p];
        if (a.target_node.empty()) continue;
        flip = metastore::CompleteMove{row->topic.name, row->topic.incarnation,
                                       PartitionId(p),  a.owner_node,
                                       a.move_id,       a.freeze_epoch + 1};
      }
    });
    if (!flip) return false;
    EXPECT_TRUE(run(metastore::ArmFreeze{flip->name, flip->incarnation, flip->partition,
                                         flip->source_node, flip->move_id}));
    EXPECT_TRUE(run(*flip));
    return true;
  }
  // Plans and moves until nothing is left to do; answers how many moves there were.
  std::size_t settle(const PlannerLimits& limits = {}) {
    std::size_t moves = 0;
    for (int round = 0; round < 10'000; ++round) {
      const MovePlan plan = plan_moves(state, limits);
      begin(plan);
      moves += plan.moves.size();
      if (!finish_one() && plan.moves.empty()) return moves;
    }
    ADD_FAILURE() << "the planner finds no end";
    return moves;
  }
  std::map<std::string, std::size_t> owned() const {
    std::map<std::string, std::size_t> count;
    state.members.for_each([&](const auto& m) { count[m->id] = 0; });
    state.topics.for_each([&](const metastore::TopicRowPtr& row) {
      for (const Assignment& a : row->assignments) ++count[a.owner_node];
    });
    return count;
  }
};

using Counts = std::map<std::string, std::size_t>;

TEST(Planner, PLN_4_SixSixSixNothing_MovesFourToTheEmptyNode) {
  PlannedCluster c;
  for (const char* id : {"a", "b", "c"}) c.join(id);
  c.create("orders", 18);
  c.join("d");
  ASSERT_EQ(c.owned(), (Counts{{"a", 6}, {"b", 6}, {"c", 6}, {"d", 0}}));
  const MovePlan plan = plan_moves(c.state);
  ASSERT_EQ(plan.moves.size(), 4u);
  for (const auto& move : plan.moves) EXPECT_EQ(move.target_node, "d");
  EXPECT_EQ(c.settle(), 4u);
  EXPECT_EQ(c.owned(), (Counts{{"a", 5}, {"b", 5}, {"c", 4}, {"d", 4}}));
}

// What was never used goes away from a member that is held for a stop, and nothing goes there.
TEST(Planner, MemberThatIsHeld_GetsNothingAndGivesAwayWhatIsUnused) {
  PlannedCluster c;
  for (const char* id : {"a", "b", "c"}) c.join(id);
  c.create_unused("orders", 6);
  ASSERT_TRUE(c.run(metastore::HoldMember{"b", 60'000, c.state.versions.members, UnixMillis(1)}));
  const MovePlan plan = plan_moves(c.state);
  ASSERT_EQ(plan.moves.size(), 2u);
  EXPECT_EQ(plan.moves[0].reason, kHeld);
  c.settle();
  EXPECT_EQ(c.owned(), (Counts{{"a", 3}, {"b", 0}, {"c", 3}}));
  ASSERT_TRUE(c.run(metastore::ReleaseMember{"b", c.state.members.find("b")->hold_id}));
  c.settle();
  EXPECT_EQ(c.owned(), (Counts{{"a", 2}, {"b", 2}, {"c", 2}}));
}

TEST(Planner, PLN_2_PLN_3_RemaindersStayWithThoseWhoHoldMost) {
  PlannedCluster c;
  for (const char* id : {"a", "b", "c"}) c.join(id);
  c.create("orders", 10);  // 4, 3, 3
  EXPECT_TRUE(plan_moves(c.state).moves.empty());
  c.join("d");
  EXPECT_EQ(c.settle(), 2u);
  EXPECT_EQ(c.owned(), (Counts{{"a", 3}, {"b", 3}, {"c", 2}, {"d", 2}}));
}

TEST(Planner, PLN_5_WhileMovesRun_PlansNothingThatIsUnderWayAndNothingBack) {
  PlannedCluster c;
  for (const char* id : {"a", "b"}) c.join(id);
  c.create("orders", 12);
  c.join("c");
  const MovePlan first = plan_moves(c.state);
  ASSERT_EQ(first.moves.size(), 4u);
  c.begin(first);
  for (int i = 0; i < 4; ++i) {
    EXPECT_TRUE(plan_moves(c.state).moves.empty()) << i << " moves have ended";
    ASSERT_TRUE(c.finish_one());
  }
  EXPECT_TRUE(plan_moves(c.state).moves.empty());
}

TEST(Planner, PLN_6_NeverMoreInFlightThanTheLimit) {
  PlannedCluster c;
  c.join("a");
  c.create("orders", 100);
  c.join("b");
  MovePlan plan = plan_moves(c.state);
  EXPECT_EQ(plan.moves.size(), 8u);
  EXPECT_EQ(plan.wanted, 50u);
  c.begin(plan);
  plan = plan_moves(c.state);
  EXPECT_TRUE(plan.moves.empty());
  EXPECT_EQ(plan.wanted, 42u);
  ASSERT_TRUE(c.finish_one());
  EXPECT_EQ(plan_moves(c.state).moves.size(), 1u);
  EXPECT_EQ(c.settle(), 42u);
}

TEST(Planner, TGT_1_MovesFromADeadSource_OccupyNoSlot) {
  PlannedCluster c;
  c.join("a");
  c.create("orders", 100);
  c.join("b");
  c.begin(plan_moves(c.state));
  c.join("c");
  c.create("bills", 90);
  c.join("d");
  EXPECT_TRUE(plan_moves(c.state).moves.empty());
  c.die("a");
  EXPECT_EQ(plan_moves(c.state).moves.size(), 8u);
  c.die("b");
  EXPECT_EQ(plan_moves(c.state).moves.size(), 8u);
}

TEST(Planner, PLN_8_PartitionsOfADeadOwner_AreLeftAlone) {
  PlannedCluster c;
  for (const char* id : {"a", "b", "c"}) c.join(id);
  c.create("orders", 9);
  c.die("c");
  const MovePlan plan = plan_moves(c.state);
  EXPECT_TRUE(plan.moves.empty());
  std::size_t dead = 0;
  for (const Explained& e : plan.explained) dead += e.verdict == Verdict::dead_owner ? 1 : 0;
  EXPECT_EQ(dead, 3u);
}

TEST(Planner, PLN_8_WhatLiesOnADiskThatItsOwnerDoesNotHave_IsLeftAlone) {
  PlannedCluster c;
  for (const char* id : {"a", "b", "c"}) c.join(id);
  c.create("orders", 9);
  c.join("d");
  c.join("c", {"another"});  // its disk was emptied, or is not mounted
  const MovePlan plan = plan_moves(c.state);
  EXPECT_EQ(plan.moves.size(), 2u);
  for (const auto& move : plan.moves) EXPECT_NE(move.owner_node, "c");
  const auto lost = std::count_if(plan.explained.begin(), plan.explained.end(),
                                  [](const auto& e) { return e.verdict == Verdict::disk_missing; });
  EXPECT_EQ(lost, 3);
  EXPECT_EQ(c.settle(), 2u);
  EXPECT_EQ(c.owned(), (Counts{{"a", 2}, {"b", 2}, {"c", 4}, {"d", 1}}));
  c.drain("c");
  EXPECT_EQ(c.settle(), 1u);
  EXPECT_EQ(c.owned().at("c"), 3u);
}

TEST(Planner, PLN_9_AmongEquals_AChildKeepsAwayFromItsParent) {
  PlannedCluster c;
  for (const char* id : {"a", "b"}) c.join(id);
  c.create("orders", 2);
  ASSERT_EQ(c.state.assignment("orders", PartitionId(0))->owner_node, "a");
  ASSERT_EQ(c.state.assignment("orders", PartitionId(1))->owner_node, "b");
  c.join("c");
  for (const char* id : {"a", "b"}) c.drain(id);
  c.create("orders-copy", 2);
  c.attach("orders-copy", "orders");
  for (const char* id : {"a", "b"}) c.undrain(id);
  c.drain("c");
  const MovePlan plan = plan_moves(c.state);
  ASSERT_EQ(plan.moves.size(), 2u);
  EXPECT_EQ(plan.moves[0].partition, PartitionId(0));
  EXPECT_EQ(plan.moves[0].target_node, "b");
  EXPECT_EQ(plan.moves[1].partition, PartitionId(1));
  EXPECT_EQ(plan.moves[1].target_node, "a");
}

TEST(Planner, PLN_9_BalanceWins_AChildMayLieWithItsParent) {
  PlannedCluster c;
  c.join("a");
  c.create("orders", 1);
  c.join("b");
  c.drain("a");
  c.create("others", 2);
  c.join("c");
  c.drain("b");
  c.create("orders-copy", 1);
  c.attach("orders-copy", "orders");
  for (const char* id : {"a", "b"}) c.undrain(id);
  c.drain("c");
  ASSERT_EQ(c.owned(), (Counts{{"a", 1}, {"b", 2}, {"c", 1}}));
  const MovePlan plan = plan_moves(c.state);
  ASSERT_EQ(plan.moves.size(), 1u);
  EXPECT_EQ(plan.moves[0].name, "orders-copy");
  EXPECT_EQ(plan.moves[0].target_node, "a");
}

TEST(Planner, PLN_5_WhatAnOperatorHasPutSomewhere_StaysUntilThatNodeDrains) {
  PlannedCluster c;
  for (const char* id : {"a", "b", "c", "d"}) c.join(id);
  c.create("orders", 12);
  for (std::uint32_t p = 0; p < 12; ++p) {
    if (c.row("orders", p).owner_node == "b") c.pin("orders", p);
  }
  c.join("e");
  for (const auto& move : plan_moves(c.state).moves) EXPECT_NE(move.owner_node, "b");
  c.drain("b");
  const MovePlan plan = plan_moves(c.state);
  const auto from_b = std::count_if(plan.moves.begin(), plan.moves.end(),
                                    [](const auto& m) { return m.owner_node == "b"; });
  EXPECT_EQ(from_b, 3);
}

TEST(Planner, DEC_2_DrainingNode_ShedsEverythingEvenly) {
  PlannedCluster c;
  for (const char* id : {"a", "b", "c", "d"}) c.join(id);
  c.create("orders", 12);
  c.drain("d");
  EXPECT_EQ(c.settle(), 3u);
  EXPECT_EQ(c.owned(), (Counts{{"a", 4}, {"b", 4}, {"c", 4}, {"d", 0}}));
}

TEST(Planner, NeverUsed_TakeNoPlaceOfAMoveAndLeaveInAFewPasses) {
  PlannedCluster c;
  c.checks = false;  // large
  c.join("a");
  c.create("used", 20);
  for (std::uint32_t t = 0; t < 30; ++t) c.create_unused(cat("empty", t), 100);
  c.join("b");
  c.join("c");
  c.drain("a");
  int passes = 0;
  for (; passes < 100; ++passes) {
    const MovePlan plan = plan_moves(c.state);
    std::size_t moves = 0, given = 0;
    for (const auto& m : plan.moves) ++(m.name == "used" ? moves : given);
    ASSERT_LE(given, 256u);
    if (passes == 0) EXPECT_EQ(moves, 8u) << "the places are for those that have bytes";
    if (passes > 0) EXPECT_EQ(moves, 0u);
    if (given == 0) break;
    c.begin(plan);
  }
  EXPECT_EQ(passes, 12);  // 3,000 by 256
  EXPECT_EQ(c.owned(), (Counts{{"a", 20}, {"b", 1500}, {"c", 1500}}));
  EXPECT_EQ(c.settle(), 12u) << "twenty less the eight that are on their way";
  EXPECT_EQ(c.owned(), (Counts{{"a", 0}, {"b", 1510}, {"c", 1510}}));
  metastore::check_invariants(c.state);
}

// When a dead owner is drained, only the partitions that have data to copy stay on it.
TEST(Planner, NeverUsedOfADeadNodeThatIsToGo_AreGivenAway) {
  PlannedCluster c;
  for (const char* id : {"a", "b", "c"}) c.join(id);
  c.create("orders", 9);
  c.create_unused("empty", 9);
  c.die("c");
  EXPECT_TRUE(plan_moves(c.state).moves.empty()) << "it may come back";
  c.drain("c");
  EXPECT_EQ(c.settle(), 3u);
  EXPECT_EQ(c.owned(), (Counts{{"a", 8}, {"b", 7}, {"c", 3}}));
}

TEST(Planner, HeldPartitions_StayAndOthersGoInstead) {
  PlannedCluster c;
  c.join("a");
  c.create("orders", 4);
  c.join("b");
  PlannerLimits limits;
  for (const auto& m : plan_moves(c.state).moves) limits.held.insert({m.name, m.partition});
  ASSERT_EQ(limits.held.size(), 2u);
  MovePlan plan = plan_moves(c.state, limits);
  ASSERT_EQ(plan.moves.size(), 2u);
  for (const auto& m : plan.moves) EXPECT_FALSE(limits.held.contains({m.name, m.partition}));
  for (const Explained& e : plan.explained) {
    EXPECT_EQ(e.verdict == Verdict::held, limits.held.contains(e.partition));
  }
  c.drain("a");
  plan = plan_moves(c.state, limits);
  EXPECT_EQ(plan.moves.size(), 2u) << "also those of a node that drains";
}

TEST(Planner, Shares_SayWhatEachHasAndShouldHave) {
  PlannedCluster c;
  c.join("a");
  c.create("orders", 5);
  c.join("b");
  c.join("c");
  c.drain("c");
  const MovePlan plan = plan_moves(c.state);
  ASSERT_EQ(plan.shares.size(), 2u);
  EXPECT_EQ(plan.shares[0].node, "a");
  EXPECT_EQ(plan.shares[0].owned, 5u);
  EXPECT_EQ(plan.shares[0].share, 3u);
  EXPECT_EQ(plan.shares[1].share, 2u);
  for (const Explained& e : plan.explained) {
    EXPECT_EQ(e.to, e.verdict == Verdict::moves ? "b" : "");
  }
}

TEST(Planner, TwoDrainsAtOnce_EmptyBoth) {
  PlannedCluster c;
  for (const char* id : {"a", "b", "c", "d"}) c.join(id);
  c.create("orders", 12);
  c.drain("c");
  c.drain("d");
  EXPECT_EQ(c.settle(), 6u);
  EXPECT_EQ(c.owned(), (Counts{{"a", 6}, {"b", 6}, {"c", 0}, {"d", 0}}));
}

TEST(Planner, FullDisk_GetsNothingAndTheOthersShareTheRest) {
  PlannedCluster c;
  for (const char* id : {"a", "b"}) c.join(id);
  c.create("orders", 8);
  c.join("c");
  c.join("d", {"d1", "d2"});
  PlannerLimits limits;
  limits.full = {{"c", "d1"}, {"d", "d1"}};
  const MovePlan plan = plan_moves(c.state, limits);
  EXPECT_EQ(plan.wanted, 2u) << "eight of which a, b and d take";
  for (const auto& move : plan.moves) {
    EXPECT_EQ(move.target_node, "d");
    EXPECT_EQ(move.target_disk, "d2");
  }
  c.settle(limits);
  EXPECT_EQ(plan_moves(c.state, limits).wanted, 0u);
  EXPECT_EQ(plan_moves(c.state).wanted, 2u) << "once there is room again";
}

TEST(Planner, EverybodyIsFull_ADrainSaysSo) {
  PlannedCluster c;
  for (const char* id : {"a", "b"}) c.join(id);
  c.create("orders", 2);
  c.drain("a");
  PlannerLimits limits;
  limits.full = {{"b", "d1"}};
  const MovePlan plan = plan_moves(c.state, limits);
  EXPECT_TRUE(plan.moves.empty());
  std::size_t told = 0;
  for (const Explained& e : plan.explained) told += e.verdict == Verdict::no_room ? 1 : 0;
  EXPECT_EQ(told, 1u);
}

// Of what d lacks it gets what it has room for, and the others keep what is too large for it.
TEST(Planner, DiskWithLittleRoom_GetsThePartitionsThatFit) {
  PlannedCluster c;
  for (const char* id : {"a", "b", "c"}) c.join(id);
  c.create("orders", 12);
  c.join("d");
  PlannerLimits limits;
  limits.capacity[{"d", "d1"}] = 25;
  for (std::uint32_t p = 0; p < 12; ++p)
    limits.sizes[{"orders", PartitionId(p)}] = p < 3 ? 10 : 100;
  const MovePlan plan = plan_moves(c.state, limits);
  ASSERT_EQ(plan.moves.size(), 2u) << "the third small one finds no room any more";
  for (const auto& move : plan.moves) {
    EXPECT_LT(move.partition, PartitionId(3));
    EXPECT_EQ(move.target_node, "d");
  }
}

TEST(Planner, DrainWhoseShareFitsNowhereElse_GoesWhereThereIsRoom) {
  PlannedCluster c;
  for (const char* id : {"a", "b", "c"}) c.join(id);
  c.create("orders", 6);
  c.drain("a");
  PlannerLimits limits;
  limits.capacity[{"b", "d1"}] = 5;
  for (std::uint32_t p = 0; p < 6; ++p) limits.sizes[{"orders", PartitionId(p)}] = 10;
  const MovePlan plan = plan_moves(c.state, limits);
  ASSERT_EQ(plan.moves.size(), 2u);
  for (const auto& move : plan.moves) EXPECT_EQ(move.target_node, "c") << "evenness comes second";
  limits.capacity[{"c", "d1"}] = 15;
  std::size_t told = 0;
  for (const Explained& e : plan_moves(c.state, limits).explained) {
    told += e.verdict == Verdict::no_room ? 1 : 0;
  }
  EXPECT_EQ(told, 1u) << "there is room for one of the two";
}

TEST(Planner, NewPartitionsOnAFullDisk_GoElsewhereBeforeTheirFirstRecord) {
  PlannedCluster c;
  for (const char* id : {"a", "b", "c"}) c.join(id);
  c.create_unused("orders", 6);
  PlannerLimits limits;
  limits.capacity[{"b", "d1"}] = 0;
  const MovePlan plan = plan_moves(c.state, limits);
  ASSERT_EQ(plan.moves.size(), 2u);
  for (const auto& move : plan.moves) EXPECT_EQ(move.reason, kDiskFull);
  c.settle(limits);
  EXPECT_EQ(c.owned(), (Counts{{"a", 3}, {"b", 0}, {"c", 3}}));
  limits.capacity[{"b", "d1"}] = 1;
  EXPECT_TRUE(plan_moves(c.state, limits).moves.empty()) << "a little room brings none back";
  limits.capacity[{"b", "d1"}] = kFreeBytesForUnused;
  EXPECT_EQ(plan_moves(c.state, limits).moves.size(), 2u);
  for (const char* id : {"a", "b", "c"}) limits.capacity[{id, "d1"}] = 0;
  EXPECT_TRUE(plan_moves(c.state, limits).moves.empty()) << "nobody has room: they stay";
}

TEST(Planner, NewPartitionsStay_WhereAnOperatorPutThemOrOnlyALargeOneWasRefused) {
  PlannedCluster c;
  for (const char* id : {"a", "b", "c"}) c.join(id);
  c.create_unused("orders", 6);
  PlannerLimits refused;
  refused.full = {{"b", "d1"}};
  EXPECT_TRUE(plan_moves(c.state, refused).moves.empty());
  PlannerLimits ordered;
  ordered.capacity[{"b", "d1"}] = 0;
  for (std::uint32_t p = 0; p < 6; ++p) c.pin("orders", p);
  EXPECT_TRUE(plan_moves(c.state, ordered).moves.empty());
}

TEST(Planner, WithoutReceivers_SaysSoAndPlansNothing) {
  PlannedCluster c;
  c.join("a");
  c.create("orders", 3);
  c.drain("a");
  const MovePlan plan = plan_moves(c.state);
  EXPECT_TRUE(plan.moves.empty());
  for (const Explained& e : plan.explained) EXPECT_EQ(e.verdict, Verdict::no_receiver);
}

TEST(Planner, SeveralDisks_FillEvenly) {
  PlannedCluster c;
  c.join("a");
  c.create("orders", 12);
  c.join("b", {"x", "y", "z"});
  EXPECT_EQ(c.settle(), 6u);
  std::map<std::string, int> disks;
  for (const Assignment& a : c.state.topics.find("orders")->assignments) {
    if (a.owner_node == "b") ++disks[a.owner_disk];
  }
  EXPECT_EQ(disks, (std::map<std::string, int>{{"x", 2}, {"y", 2}, {"z", 2}}));
}

// ---- topics and bytes --------------------------------------------------------------------------

Counts owners_of(const PlannedCluster& c, const std::string& topic) {
  Counts counts;
  for (const Assignment& a : c.state.topics.find(topic)->assignments) ++counts[a.owner_node];
  return counts;
}

TEST(PlannerSpread, JoinAndDrainOneMoveAtATime_KeepEveryTopicSpread) {
  PlannedCluster c;
  for (const char* id : {"a", "b", "c"}) c.join(id);
  c.create("busy", 12);
  for (const char* name : {"w", "x", "y", "z"}) c.create(name, 3);
  c.join("d");
  EXPECT_EQ(c.settle({.in_flight_max = 1}), 6u);
  EXPECT_EQ(owners_of(c, "busy"), (Counts{{"a", 3}, {"b", 3}, {"c", 3}, {"d", 3}}));
  for (const char* name : {"w", "x", "y", "z"}) EXPECT_EQ(owners_of(c, name).size(), 3u) << name;
  c.drain("b");
  EXPECT_EQ(c.settle({.in_flight_max = 1}), 6u);
  EXPECT_EQ(owners_of(c, "busy"), (Counts{{"a", 4}, {"c", 4}, {"d", 4}}));
  for (const char* name : {"w", "x", "y", "z"}) EXPECT_EQ(owners_of(c, name).size(), 3u) << name;
}

TEST(PlannerSpread, AmongEquallySpreadPlans_TheBytesAreEvenedOut) {
  PlannedCluster c;
  c.join("a");
  c.create("orders", 4);
  c.join("b");
  PlannerLimits limits{.in_flight_max = 1};
  limits.estimates = std::make_shared<SizeEstimates>(SizeEstimates{{"orders", {90, 80, 20, 10}}});
  EXPECT_EQ(c.settle(limits), 2u);
  EXPECT_EQ(c.row("orders", 0).owner_node, c.row("orders", 3).owner_node);
}

// ---- replicas ----------------------------------------------------------------------------------

PlannedCluster cluster_of(const std::vector<std::string>& ids,
                          const std::vector<std::string>& disks = {"d1"}) {
  PlannedCluster c;
  for (const std::string& id : ids) c.join(id, disks);
  return c;
}

TEST(PlannerReplicas, PLN_9_SharedNodeInAnEvenCluster_MovesNothingAndIsExplained) {
  PlannedCluster c = cluster_of({"a", "b"});
  c.create_at("orders", {"a", "b"});
  c.create_at("copy", {"a", "b"});
  c.attach("copy", "orders", true);
  EXPECT_EQ(plan_moves(c.state).wanted, 0u);
  EXPECT_EQ(colocated_child_partitions(c.state), 2u);
  const Explanation e = c.explain("orders", 0);
  EXPECT_THAT(e.copies, ElementsAre(PartitionCopy{"copy", "a", true}));
  EXPECT_EQ(e.colocated,
            "the partition shares a with copy/0, and the planner moves no partition only to "
            "separate copies. To separate them, run narad cluster moves start orders 0 --to b");
}

TEST(PlannerReplicas, Join_MovesThePartitionsThatShareANodeFirst) {
  PlannedCluster c = cluster_of({"a", "b"});
  c.create_at("copy", {"a", "b", "a"});
  c.create_at("orders", {"a", "b", "b"});
  c.attach("copy", "orders", true);
  c.join("c");
  EXPECT_EQ(c.settle(), 2u);
  EXPECT_EQ(colocated_child_partitions(c.state), 0u);
  EXPECT_EQ(c.explain("orders", 0).colocated, "");
}

TEST(PlannerReplicas, Drain_GivesTheLargerShareToTheNodeWithoutACopy) {
  PlannedCluster c = cluster_of({"a", "b", "c"});
  c.create_at("orders", {"c"});
  c.create_at("copy", {"a"});
  c.create_at("other", {"b"});
  c.attach("copy", "orders", true);
  c.drain("c");
  EXPECT_EQ(c.settle(), 1u);
  EXPECT_EQ(c.place("orders", 0), "b:d1");
}

TEST(PlannerReplicas, Drain_ExchangesDestinationsWhenOnlyTheCopysNodeIsLeft) {
  PlannedCluster c = cluster_of({"a", "b", "c"});
  c.create_at("bills", {"c", "a"});
  c.create_at("orders", {"c"});
  c.create_at("copy", {"b"});
  c.attach("copy", "orders", true);
  c.drain("c");
  EXPECT_EQ(c.settle(), 2u);
  EXPECT_EQ(c.place("orders", 0), "a:d1");
  EXPECT_EQ(c.place("bills", 0), "b:d1");
}

TEST(PlannerReplicas, Drain_AvoidsAnotherReplicaBeforeAPlainChild) {
  PlannedCluster c = cluster_of({"a", "b", "c", "d"});
  c.create_at("orders", {"a"});
  c.create_at("copy1", {"b"});
  c.create_at("copy2", {"d"});
  c.create_at("audit", {"c"});
  for (const char* replica : {"copy1", "copy2"}) c.attach(replica, "orders", true);
  c.attach("audit", "orders");
  c.drain("d");
  EXPECT_EQ(c.settle(), 1u);
  EXPECT_EQ(c.place("copy2", 0), "c:d1");
  c.undrain("d");
  c.drain("a");
  c.settle();
  EXPECT_EQ(c.place("orders", 0), "d:d1");
}

TEST(PlannerReplicas, PLN_9_BalanceOrTooFewNodes_AreNamedAsTheCause) {
  PlannedCluster c = cluster_of({"a", "b", "c"});
  c.create_at("orders", {"c"});
  c.create_at("copy", {"a"});
  c.create_at("other", {"b", "b"});
  c.attach("copy", "orders", true);
  c.drain("c");
  EXPECT_THAT(c.explain("copy", 0).colocated,
              HasSubstr("will share a with orders/0, because the other nodes have their share"));
  c.drain("b");
  EXPECT_THAT(c.explain("orders", 0).colocated, HasSubstr("no node without a copy can receive"));
}

TEST(PlannerReplicas, ChildWithAnotherPartitionCount_IsNotRelated) {
  PlannedCluster c = cluster_of({"a"});
  c.create("orders", 2);
  c.create("audit", 3);
  c.attach("audit", "orders");
  EXPECT_EQ(colocated_child_partitions(c.state), 0u);
}

TEST(PlannerReplicas, ReplicatedPartitions_AreThoseWithACopyOnAnotherNode) {
  PlannedCluster c = cluster_of({"a", "b", "c"});
  c.create_at("orders", {"a", "a", "a", "b"});
  c.create_at("copy", {"b", "a", "c", "a"});
  c.create_at("audit", {"b", "b", "b", "b"});
  c.attach("copy", "orders", true);
  c.attach("audit", "orders");
  c.die("c");
  const ReplicatedPartitions replicated = replicated_partitions(c.state, "a");
  EXPECT_EQ(replicated.count, 3u);
  EXPECT_THAT(replicated.listed,
              ElementsAre(ReplicatedPartition{{"copy", PartitionId(3)}, {{"orders", "b", true}}},
                          ReplicatedPartition{{"orders", PartitionId(0)}, {{"copy", "b", true}}},
                          ReplicatedPartition{{"orders", PartitionId(2)}, {{"copy", "c", false}}}));
  c.join("b", {"replacement"});
  EXPECT_EQ(replicated_partitions(c.state, "a").count, 1u) << "the copies on b are lost";
}

TEST(PlannerReplicas, LatePlacement_AvoidsCopiesAndDrainingDisks) {
  PlannedCluster c;
  c.create_unused("orders", 4);
  c.create_unused("copy", 4);
  c.attach("copy", "orders", true);
  for (const char* id : {"a", "b"}) c.join(id, {"d1", "d2"});
  c.drain_disk("a", "d1");
  const auto entries = assign_unassigned(c.state, 100);
  ASSERT_EQ(entries.size(), 8u);
  for (const auto& entry : entries) {
    ASSERT_TRUE(c.run(entry));
    EXPECT_NE(c.place(entry.name, entry.partition.value()), "a:d1");
  }
  EXPECT_EQ(colocated_child_partitions(c.state), 0u);
  EXPECT_EQ(c.owned(), (Counts{{"a", 4}, {"b", 4}}));
}

TEST(PlannerReplicas, PLN_9_JoinsAndDrains_KeepEveryPairApartWithTheFewestMoves) {
  for (std::uint32_t nodes = 3; nodes <= 6; ++nodes) {
    for (std::uint32_t partitions = 3; partitions <= 24; ++partitions) {
      SCOPED_TRACE(cat(nodes, " nodes, ", partitions, " partitions"));
      PlannedCluster c = cluster_of({});
      std::vector<std::string> parent, replica;
      for (std::uint32_t n = 0; n < nodes; ++n) c.join(cat("n", n));
      for (std::uint32_t p = 0; p < partitions; ++p) {
        parent.push_back(cat("n", 2 * p % nodes));
        replica.push_back(cat("n", (2 * p + 1) % nodes));
      }
      c.create_at("orders", parent);
      c.create_at("copy", replica);
      PlannedCluster unrelated = c;
      c.attach("copy", "orders", true);
      for (PlannedCluster* each : {&c, &unrelated}) each->join("new");
      EXPECT_EQ(c.settle(), unrelated.settle());
      EXPECT_EQ(colocated_child_partitions(c.state), 0u) << "after the join";
      const std::size_t to_drain = c.owned().at("n0");
      c.drain("n0");
      EXPECT_EQ(c.settle(), to_drain);
      EXPECT_EQ(colocated_child_partitions(c.state), 0u) << "after the drain";
    }
  }
}

// ---- pins and plans ----------------------------------------------------------------------------

TEST(PlannerPins, StoredPin_HoldsAgainstBalanceUntilItIsRemoved) {
  PlannedCluster c = cluster_of({"a", "b"});
  c.create_at("orders", {"a", "a"});
  for (const std::uint32_t p : {0u, 1u}) c.pin("orders", p);
  EXPECT_EQ(c.settle(), 0u);
  const Explanation e = c.explain("orders", 0);
  EXPECT_TRUE(e.pinned);
  EXPECT_EQ(e.verdict, "pinned");
  EXPECT_THAT(e.text, HasSubstr("narad cluster unpin"));
  c.pin("orders", 0, false);
  EXPECT_EQ(c.settle(), 1u);
  EXPECT_EQ(c.place("orders", 0), "b:d1");
  c.drain("a");
  EXPECT_EQ(c.settle(), 1u) << "a drain overrides the other pin";
}

TEST(PlannerPins, OperatorsMoveInTheHistory_DoesNotOutlastAnUnpin) {
  PlannedCluster c = cluster_of({"a", "b"});
  c.create_at("orders", {"b"});
  ASSERT_TRUE(c.run(metastore::SetTarget{"orders", c.row("orders", 0).incarnation, PartitionId(0),
                                         "b", RaftIndex(0), "a", "d1", "operator"}));
  ASSERT_TRUE(c.finish_one());
  EXPECT_TRUE(c.explain("orders", 0).pinned);
  c.pin("orders", 0, false);
  EXPECT_FALSE(c.explain("orders", 0).pinned);
}

// Starts a plan that sends the first `count` partitions of the topic to `to`.
void start_plan(PlannedCluster& c, const std::string& topic, std::uint32_t count,
                const std::string& to) {
  metastore::RecordPlanPart part;
  part.header.request_id = 1;
  part.header.entries = count;
  for (std::uint32_t p = 0; p < count; ++p) {
    part.entries.push_back({topic, c.row(topic, p).incarnation, PartitionId(p), to, ""});
  }
  ASSERT_TRUE(c.run(part));
  for (const auto& step : metastore::plan_steps(c.state, {}, UnixMillis(1))) c.run(step);
}

TEST(PlannerPlans, WhileAPlanRuns_NothingMovesForBalance) {
  PlannedCluster c = cluster_of({"a", "b", "c"});
  c.create_at("orders", {"a", "a", "a", "a", "a", "a"});
  start_plan(c, "orders", 1, "b");
  EXPECT_EQ(plan_moves(c.state).wanted, 0u);
  EXPECT_EQ(c.explain("orders", 5).verdict, "plan_running");
  const Explanation queued = c.explain("orders", 0);
  EXPECT_EQ(queued.verdict, "queued");
  EXPECT_EQ(queued.queued_to, "b");
}

TEST(PlannerPlans, WhileAPlanRuns_ADrainGetsHalfOfTheSlots) {
  PlannedCluster c = cluster_of({"a", "b", "c"});
  c.create("orders", 60);
  c.create_at("bills", {"a"});
  start_plan(c, "bills", 1, "b");
  c.drain("c");
  const MovePlan plan = plan_moves(c.state, with_orders({}, c.state, UnixMillis(1), kHoldAborted));
  EXPECT_EQ(plan.moves.size(), 4u);
  c.begin(plan);
  EXPECT_EQ(free_move_slots(c.state, 8), 4u);
}

// ---- disks -------------------------------------------------------------------------------------

TEST(PlannerDisks, DrainingDisk_IsEmptiedOntoTheNodesOtherDisksDespitePins) {
  PlannedCluster c = cluster_of({"a", "b"}, {"d1", "d2", "d3"});
  c.create_at("orders", {"a:d1", "a:d1", "b:d1", "b:d2"});
  c.pin("orders", 0);
  c.drain_disk("a", "d1");
  EXPECT_EQ(c.explain("orders", 0).text,
            "disk d1 of a is being drained: the next rebalance pass moves the partition to another "
            "disk of a");
  EXPECT_EQ(plan_moves(c.state).moves.at(0).reason, kDiskDraining);
  EXPECT_EQ(c.settle(), 2u);
  EXPECT_EQ(c.place("orders", 0), "a:d2");
  EXPECT_EQ(c.place("orders", 1), "a:d3");
}

TEST(PlannerDisks, DrainingDisk_SendsToAnotherNodeOnlyWhatDoesNotFit) {
  PlannedCluster c = cluster_of({"a", "b"}, {"d1", "d2"});
  c.create_at("orders", {"a:d1", "a:d1", "b:d1"});
  c.drain_disk("a", "d1");
  PlannerLimits limits;
  limits.sizes = {{{"orders", PartitionId(0)}, 100}, {{"orders", PartitionId(1)}, 10}};
  limits.capacity = {{{"a", "d2"}, 50}, {{"b", "d1"}, 50}, {{"b", "d2"}, 50}};
  EXPECT_EQ(c.explain("orders", 0, limits).verdict, "no_room");
  limits.capacity[{"b", "d2"}] = 200;
  c.settle(limits);
  EXPECT_EQ(c.place("orders", 0), "b:d2");
  EXPECT_EQ(c.place("orders", 1), "a:d2");
}

TEST(PlannerDisks, NodeWhoseLastDiskIsDraining_IsEmptiedOntoOtherNodes) {
  PlannedCluster c = cluster_of({"a", "b"}, {"d1", "d2"});
  c.create_at("orders", {"a:d1", "b:d1"});
  c.drain_disk("a", "d1");
  c.join("a", {"d1"});
  EXPECT_EQ(c.settle(), 1u);
  EXPECT_EQ(c.row("orders", 0).owner_node, "b");
}

TEST(PlannerDisks, DrainingDisk_ReceivesNothingAndItsIncomingMoveIsCancelled) {
  PlannedCluster c = cluster_of({"a"});
  c.create("orders", 4);
  c.join("b", {"d1", "d2"});
  c.begin(plan_moves(c.state));
  c.drain_disk("b", "d1");
  const auto clears =
      targets_to_clear(c.state, {}, [](const std::string&) { return Nanos(0); }, {});
  ASSERT_EQ(clears.size(), 1u);
  EXPECT_EQ(clears[0].reason, "target_disk_draining");
  ASSERT_TRUE(c.run(clears[0]));
  c.settle();
  for (const std::uint32_t p : {2u, 3u}) EXPECT_EQ(c.place("orders", p), "b:d2");
}

// Node a has disks of 1,000 bytes. d1 is full, with partitions of 10, 200 and 390 bytes.
struct FullDisk {
  PlannedCluster c = cluster_of({"a"}, {"d1", "d2"});
  PlannerLimits limits;
  FullDisk() {
    c.create_at("orders", {"a:d1", "a:d1", "a:d1"});
    limits.disk_bytes = {{{"a", "d1"}, 1000}, {{"a", "d2"}, 1000}};
    limits.capacity = {{{"a", "d1"}, 0}, {{"a", "d2"}, 450}};
    limits.sizes = {{{"orders", PartitionId(0)}, 10},
                    {{"orders", PartitionId(1)}, 200},
                    {{"orders", PartitionId(2)}, 390}};
  }
  MovePlan plan(UnixMillis now = UnixMillis(1)) const {
    return plan_moves(c.state, with_orders(limits, c.state, now, kHoldAborted));
  }
};

TEST(PlannerDisks, FullDisk_GivesUpThePartitionThatEvensOutTheFreeSpace) {
  const FullDisk t;
  const MovePlan plan = t.plan();
  ASSERT_EQ(plan.moves.size(), 1u);
  EXPECT_EQ(plan.moves[0].partition, PartitionId(1));
  EXPECT_EQ(plan.moves[0].target_disk, "d2");
  EXPECT_EQ(plan.moves[0].reason, kDiskFull);
}

TEST(PlannerDisks, FullDisk_IsNotRelievedAgainUntilItsCapacityIsCurrent) {
  FullDisk t;
  t.c.begin(t.plan());
  EXPECT_EQ(t.plan().wanted, 0u);
  ASSERT_TRUE(t.c.finish_one());
  EXPECT_EQ(t.plan(UnixMillis(29'000)).wanted, 0u);
  EXPECT_EQ(t.plan(UnixMillis(31'000)).wanted, 1u);
}

TEST(PlannerDisks, FullDisk_KeepsWhatWouldLeaveTheOtherDiskNearlyFull) {
  FullDisk t;
  t.limits.capacity[{"a", "d2"}] = 59;
  EXPECT_EQ(t.plan().wanted, 0u);
  t.limits.capacity[{"a", "d2"}] = 60;
  EXPECT_EQ(t.plan().wanted, 1u);
}

TEST(PlannerDisks, FullDisk_KeepsPinnedPartitionsAndThoseOfUnknownSize) {
  FullDisk t;
  t.c.pin("orders", 1);
  EXPECT_EQ(t.plan().moves.at(0).partition, PartitionId(2));
  t.limits.sizes.clear();
  EXPECT_EQ(t.plan().wanted, 0u);
  EXPECT_EQ(t.plan().relief_candidates.size(), 2u);
}

// ---- properties over random clusters ---------------------------------------------------------

struct Dice {
  std::uint64_t state;
  std::uint64_t below(std::uint64_t n) {
    state = state * 6364136223846793005u + 1442695040888963407u;
    return (state >> 33) % n;
  }
};

void shake(PlannedCluster& c, Dice& dice) {
  const auto members = 1 + dice.below(7);
  for (std::uint64_t i = 0; i < members; ++i) c.join(cat("n", i), {"d1", "d2"});
  for (std::uint64_t t = 0; t < dice.below(5); ++t) {
    const std::string name = cat("t", t);
    const auto partitions = static_cast<std::uint32_t>(1 + dice.below(30));
    if (dice.below(4) == 0) {
      c.create_unused(name, partitions);
    } else {
      c.create(name, partitions);
    }
    if (dice.below(3) == 0) c.join(cat("late", t));
  }
  std::vector<std::string> ids;
  c.state.members.for_each([&](const auto& m) { ids.push_back(m->id); });
  for (const std::string& id : ids) {
    if (dice.below(5) == 0) c.drain(id);
    if (dice.below(6) == 0) c.die(id);
  }
}

TEST(Planner, PLN_1_RandomClusters_EndEvenAndMoveNothingTwice) {
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    Dice dice{seed};
    PlannedCluster c;
    shake(c, dice);
    const MovePlan whole = plan_moves(c.state, PlannerLimits{100'000});
    ASSERT_EQ(whole.moves.size(), whole.wanted) << "seed " << seed;
    // Step by step under the usual limit there are as many moves as in one go: the smallest number.
    ASSERT_EQ(c.settle(), whole.wanted) << "seed " << seed;
    std::size_t least = SIZE_MAX, most = 0, receivers = 0;
    const auto owned = c.owned();
    c.state.members.for_each([&](const auto& m) {
      const std::size_t n = owned.at(m->id);
      if (m->status == metastore::MemberStatus::dead) return;
      if (m->draining) {
        if (receivers > 0) EXPECT_TRUE(n == 0 || whole.wanted == 0) << "seed " << seed;
        return;
      }
      ++receivers;
      least = std::min(least, n);
      most = std::max(most, n);
    });
    if (receivers > 0) EXPECT_LE(most - least, 1u) << "seed " << seed;
  }
}

}  // namespace
}  // namespace narad::placement
