#include "internal/placement/planner/capacity.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/placement/planner/members_for_test.h"
#include "pkg/sim/solo.h"

namespace narad::placement {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

TopicPartition part(const std::string& topic) { return {topic, PartitionId(0)}; }

// n1 has it all, n4 is new; its disk has room for 100 bytes.
struct Newcomer : MembersFixture {
  Capacities capacities{{"n4", {{{"d", 1000, 100}}, {}}}};
  Newcomer() : MembersFixture(4) {
    for (const char* name : {"a", "b", "c", "e"}) topic(name, "n1");
  }
  std::uint64_t capacity(const Sizes& sizes) const {
    return with_capacities({}, state, capacities, sizes).capacity.at({"n4", "d"});
  }
};

TEST(Capacities, WhatIsOnItsWayThere_IsUninstalledOnce) {
  Newcomer t;
  EXPECT_EQ(t.capacity({}), 100u);
  t.move("a", "n4");
  EXPECT_EQ(t.capacity({}), 100u) << "its size is not known yet";
  EXPECT_EQ(t.capacity({{part("a"), 30}}), 70u);
  EXPECT_EQ(t.capacity({{part("a"), 130}}), 0u);
  t.capacities["n4"].moves.push_back(t.row("a").move_id);
  EXPECT_EQ(t.capacity({{part("a"), 30}}), 100u) << "the member has counted it itself";
}

TEST(Capacities, OnlySizesThatMatter_AreAskedFor) {
  Newcomer t;
  t.move("a", "n4");
  MovePlan plan;
  EXPECT_THAT(sizes_wanted(t.state, plan, t.capacities, {}), IsEmpty()) << "nothing is planned";
  metastore::SetTarget b;
  b.name = "b";
  b.target_node = "n4";
  plan.moves = {b};
  EXPECT_THAT(sizes_wanted(t.state, plan, t.capacities, {}), ElementsAre(part("b"), part("a")));
  EXPECT_THAT(sizes_wanted(t.state, plan, t.capacities, {{part("b"), 0}}), ElementsAre(part("a")));
  EXPECT_THAT(sizes_wanted(t.state, plan, {}, {}), IsEmpty()) << "n4 does not say what it has";
}

class Planning : public ::testing::Test {
 protected:
  Task<std::optional<std::uint64_t>> size_of(std::string owner, TopicPartition partition) {
    ++asked[partition];
    if (owner == silent) co_return std::nullopt;
    co_return sizes.at(partition);
  }
  Task<Surveyed> all_sizes() {
    ++surveys;
    Surveyed found;
    for (const auto& [partition, bytes] : sizes) found.sizes[partition.topic] = {bytes};
    co_return found;
  }
  MovePlan plan() {
    return solo.run([this](Env& env) {
      if (can_survey && !survey) survey.emplace(env).set_source([this] { return all_sizes(); });
      return plan_with_capacities(
          std::make_shared<const metastore::State>(t.state), {}, t.capacities,
          [this](std::string owner, TopicPartition p, Incarnation) {
            return size_of(std::move(owner), std::move(p));
          },
          survey ? &*survey : nullptr);
    });
  }

  sim::Solo solo;
  Newcomer t;
  Sizes sizes;
  std::string silent;
  bool can_survey = false;
  std::optional<SizeSurvey> survey;
  int surveys = 0;
  std::map<TopicPartition, int> asked;
};

TEST_F(Planning, LargePartitionsStay_AndSmallOnesGoInTheirPlace) {
  // n2 and n3 say nothing of their disks: they take e and c.
  sizes = {{part("a"), 60}, {part("b"), 500}, {part("c"), 500}, {part("e"), 500}};
  const MovePlan made = plan();
  std::vector<std::string> there;
  for (const auto& move : made.moves) {
    if (move.target_node == "n4") there.push_back(move.name);
  }
  EXPECT_THAT(there, ElementsAre("a"));
  for (const auto& [partition, times] : asked) EXPECT_EQ(times, 1) << to_string(partition);
}

TEST_F(Planning, Survey_IsKeptUntilTheMembersChange) {
  can_survey = true;
  sizes = {{part("a"), 1}, {part("b"), 2}, {part("c"), 3}, {part("e"), 400}};
  for (const auto& move : plan().moves) EXPECT_NE(move.name, "e") << "it need not be copied";
  plan();
  EXPECT_EQ(surveys, 1);
  t.state.versions.members = t.state.versions.members.next();
  plan();
  EXPECT_EQ(surveys, 2);
}

TEST_F(Planning, OwnerThatDoesNotAnswer_IsAskedOnceAndHoldsNothingUp) {
  silent = "n1";
  EXPECT_FALSE(plan().moves.empty()) << "the destination turns away what does not fit";
  int times = 0;
  for (const auto& [partition, n] : asked) times += n;
  EXPECT_EQ(times, 1);
}

}  // namespace
}  // namespace narad::placement
