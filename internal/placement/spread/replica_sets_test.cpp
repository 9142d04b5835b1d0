#include "internal/placement/spread/replica_sets.h"

#include <gmock/gmock.h>

#include <algorithm>
#include <set>

namespace narad::spread {
namespace {

using ::testing::Each;
using ::testing::ElementsAre;
using Counts = std::vector<std::size_t>;

// Returns one receiving node for each letter, which names its zone. A dot stands for no zone.
std::vector<ReplicaSpread::Node> nodes_in_zones(std::string_view zones) {
  std::vector<ReplicaSpread::Node> nodes;
  for (const char zone : zones) nodes.push_back({zone == '.' ? "" : std::string(1, zone), true});
  return nodes;
}

// Returns `count` movable sets for each topic, which rotate over the first `width` nodes.
std::vector<ReplicaSet> rotating(std::size_t topics, std::size_t count, std::size_t width) {
  std::vector<ReplicaSet> sets;
  sets.reserve(topics * count);
  for (std::size_t i = 0; i < topics * count; ++i)
    sets.push_back({i / count, 3, {i % width, (i + 1) % width, (i + 2) % width}, 1, true});
  return sets;
}

void balance(const std::vector<ReplicaSpread::Node>& nodes, std::vector<ReplicaSet>& sets) {
  ReplicaSpread spread(nodes, sets);
  spread.spread_over_zones();
  spread.even_replicas(1);
  spread.even_owners();
}

// Counts, by node, the first `places` replicas of each set.
Counts held(const std::vector<ReplicaSet>& sets, std::size_t nodes, std::size_t places) {
  Counts counts(nodes);
  for (const ReplicaSet& set : sets) {
    for (std::size_t i = 0; i < places; ++i) ++counts[set.nodes[i]];
  }
  return counts;
}

std::size_t copies_between(const std::vector<ReplicaSet>& a, const std::vector<ReplicaSet>& b) {
  std::size_t copies = 0;
  for (std::size_t i = 0; i < a.size(); ++i) {
    for (const std::size_t node : b[i].nodes) copies += std::ranges::count(a[i].nodes, node) == 0;
  }
  return copies;
}

TEST(ReplicaSpread, LimitOnMoves_StopsTheSearchAndReturnsWhatIsLeft) {
  std::vector<ReplicaSet> sets = rotating(4, 30, 3);
  ReplicaSpread spread(nodes_in_zones("...."), sets);
  EXPECT_EQ(spread.even_replicas(1, 30), 60u);
  EXPECT_THAT(held(sets, 4, 3), ElementsAre(110, 110, 110, 30));
  EXPECT_EQ(spread.even_replicas(1, 60), 0u);
  EXPECT_THAT(held(sets, 4, 3), Each(90));
}

TEST(ReplicaSpread, NodeJoins_ItGetsItsShareOfEachTopicAndNothingElseIsCopied) {
  const std::vector<ReplicaSet> before = rotating(3, 12, 3);
  std::vector<ReplicaSet> sets = before;
  balance(nodes_in_zones("...."), sets);
  EXPECT_THAT(held(sets, 4, 3), Each(27u));
  EXPECT_THAT(held(sets, 4, 1), Each(9u));
  EXPECT_EQ(copies_between(before, sets), 27u);
  EXPECT_THAT(held({sets.begin(), sets.begin() + 12}, 4, 3), Each(9u));

  const std::vector<ReplicaSet> even = sets;
  balance(nodes_in_zones("...."), sets);
  EXPECT_TRUE(std::ranges::equal(sets, even, {}, &ReplicaSet::nodes, &ReplicaSet::nodes));
}

TEST(ReplicaSpread, Zones_CountMoreThanEvenLoads) {
  const auto nodes = nodes_in_zones("aaabbc");
  std::vector<ReplicaSet> sets = rotating(1, 12, 6);
  balance(nodes, sets);
  for (const ReplicaSet& set : sets) {
    std::set<std::string> zones;
    for (const std::size_t node : set.nodes) zones.insert(nodes[node].zone);
    EXPECT_EQ(zones.size(), 3u);
  }
  EXPECT_THAT(held(sets, 6, 3), ElementsAre(4, 4, 4, 6, 6, 12));
  EXPECT_THAT(held(sets, 6, 1), Each(2u));
}

TEST(ReplicaSpread, FewerZonesThanCopies_EveryZoneIsUsed) {
  std::vector<ReplicaSet> sets{{0, 3, {0, 1, 2}, 1, true}};
  balance(nodes_in_zones("aaab"), sets);
  EXPECT_THAT(sets[0].nodes, ::testing::Contains(3u));
}

TEST(ReplicaSpread, SetThatIsNotMovable_StaysAndCounts) {
  std::vector<ReplicaSet> sets{{0, 2, {0, 1}, 1, false}, {0, 2, {0, 1}, 1, true}};
  balance(nodes_in_zones("...."), sets);
  EXPECT_THAT(sets[0].nodes, ElementsAre(0, 1));
  EXPECT_THAT(sets[1].nodes, ::testing::UnorderedElementsAre(2, 3));
}

TEST(ReplicaSpread, Complete_AddsInANewZoneAndRemovesFromACrowdedOne) {
  auto nodes = nodes_in_zones("aabcc");
  nodes[3].receives = false;
  std::vector<ReplicaSet> sets{{0, 3, {0, 2}}, {0, 2, {0, 1, 2}}, {0, 5, {0}}};
  ReplicaSpread spread(nodes, sets,
                       [](std::size_t set, std::size_t node) { return set != 2 || node != 1; });
  for (std::size_t i = 0; i < sets.size(); ++i) spread.complete(i);
  EXPECT_THAT(sets[0].nodes, ElementsAre(0, 2, 4));
  EXPECT_THAT(sets[1].nodes, ElementsAre(0, 2));
  EXPECT_THAT(sets[2].nodes, ::testing::UnorderedElementsAre(0, 2, 4));
}

// Node 0 shares no set with node 2, so an ownership has to pass through node 1.
TEST(ReplicaSpread, Owners_AreEvenedAlongAChain) {
  std::vector<ReplicaSet> sets{
      {0, 2, {0, 1}, 1, true}, {0, 2, {0, 1}, 1, true}, {0, 2, {1, 2}, 1, true}};
  ReplicaSpread(nodes_in_zones("..."), sets).even_owners();
  EXPECT_THAT(held(sets, 3, 1), Each(1u));
}

}  // namespace
}  // namespace narad::spread
