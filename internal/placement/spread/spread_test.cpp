#include "internal/placement/spread/spread.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>
#include <optional>
#include <tuple>

namespace narad::spread {
namespace {

struct SpreadDice {
  std::uint64_t state;
  std::size_t below(std::size_t n) {
    state = state * 6364136223846793005U + 1442695040888963407U;
    return (state >> 33U) % n;
  }
};

// Adds a topic with a partition of one byte on each of `homes`.
void add_topic_on(Problem& problem, const std::vector<std::size_t>& homes) {
  problem.topics.push_back({homes.size()});
  for (const std::size_t home : homes) {
    const Freedom freedom = home == kNowhere ? Freedom::must_move : Freedom::may_move;
    problem.partitions.push_back({.freedom = freedom, .home = home, .node = home, .bytes = 1});
    if (home != kNowhere) ++problem.nodes[home].load;
  }
}

Problem problem_with_nodes(std::size_t nodes) {
  return {std::vector<Node>(nodes, {.disks = {Disk{}}}), {}, {}};
}

// Gives out even shares, and the larger ones to the fullest nodes.
void share_evenly(Problem& problem) {
  std::vector<std::size_t> order(problem.nodes.size());
  std::iota(order.begin(), order.end(), 0);
  std::ranges::sort(order, {}, [&](std::size_t n) { return std::pair(-problem.nodes[n].load, n); });
  const std::size_t total = problem.partitions.size();
  for (std::size_t i = 0; i < order.size(); ++i) {
    problem.nodes[order[i]].share =
        static_cast<std::int64_t>(total / order.size() + (i < total % order.size() ? 1 : 0));
  }
}

Problem solved(Problem problem, Effort effort = {}) {
  share_evenly(problem);
  plan_greedily(problem);
  refine(problem, effort);
  return problem;
}

// The qualities of a plan, in their order of importance, computed without the code under test.
struct Quality {
  std::uint64_t loads = 0, moves = 0, related = 0, topics = 0, bytes = 0;
  auto counts() const { return std::tuple(loads, moves, related, topics); }
  friend auto operator<=>(const Quality&, const Quality&) = default;
};

Quality quality_of(const Problem& problem) {
  Quality q;
  std::vector<std::uint64_t> loads(problem.nodes.size()), bytes(loads), counts;
  const Partition* p = problem.partitions.data();
  for (const Topic& topic : problem.topics) {
    counts.assign(loads.size(), 0);
    for (std::size_t i = 0; i < topic.partitions; ++i, ++p) {
      q.loads += 2 * loads[p->node]++ + 1;
      q.topics += 2 * counts[p->node]++ + 1;
      q.moves += p->node == p->home ? 0 : 1;
      bytes[p->node] += p->bytes;
      // Only the first two topics are ever related.
      const bool second = &topic != problem.topics.data() && !topic.related.empty();
      if (second && problem.partitions[i].node == p->node) ++q.related;
    }
  }
  for (const std::uint64_t sum : bytes) q.bytes += sum * sum;
  return q;
}

// Tries every plan that gives each node its share, rounded either way, in at most `moves` moves.
struct BruteForce {
  Problem problem;
  std::vector<std::size_t> loads = std::vector<std::size_t>(problem.nodes.size());
  std::optional<Quality> best{};

  void place(std::size_t i, std::uint64_t moves) {
    if (i == problem.partitions.size()) {
      const Quality q = quality_of(problem);
      if (!best || q < *best) best = q;
      return;
    }
    Partition& p = problem.partitions[i];
    for (p.node = 0; p.node < loads.size(); ++p.node) {
      const bool moved = p.node != p.home;
      if (moved && (moves == 0 || p.freedom == Freedom::stays)) continue;
      if (loads[p.node] * loads.size() >= problem.partitions.size()) continue;
      ++loads[p.node];
      place(i + 1, moves - (moved ? 1 : 0));
      --loads[p.node];
    }
  }
};

Quality best_quality(const Problem& problem, std::uint64_t moves) {
  BruteForce all{problem};
  all.place(0, moves);
  return all.best.value();
}

// Up to ten partitions on up to four nodes, of which some have just joined and one may drain.
Problem small_problem(std::uint64_t seed) {
  SpreadDice dice{seed};
  Problem problem = problem_with_nodes(2 + dice.below(3));
  const std::size_t old_nodes = 1 + dice.below(problem.nodes.size());
  const bool drains = dice.below(2) == 0;
  const std::size_t first = 2 + dice.below(3);
  for (std::size_t size = first; problem.partitions.size() + size <= 10;) {
    std::vector<std::size_t> homes(size);
    for (std::size_t& home : homes) {
      home = dice.below(old_nodes + (drains ? 1 : 0));
      if (home == old_nodes) home = kNowhere;
    }
    add_topic_on(problem, homes);
    size = problem.topics.size() == 1 ? first : 1 + dice.below(4);
  }
  for (Partition& p : problem.partitions) p.bytes = 1 + dice.below(100);
  // One pin cannot keep a node above its share.
  Partition& pinned = problem.partitions[dice.below(problem.partitions.size())];
  if (pinned.home != kNowhere && dice.below(2) == 0) pinned.freedom = Freedom::stays;
  return problem;
}

constexpr std::uint64_t kSmallProblems = 300;

TEST(Spread, PLN_1_SmallClusters_MatchBruteForceInMovesAndTopics) {
  std::uint64_t best_in_bytes = 0;
  for (std::uint64_t seed = 1; seed <= kSmallProblems; ++seed) {
    Problem problem = small_problem(seed);
    const Quality found = quality_of(solved(problem));
    const Quality best = best_quality(problem, found.moves);
    ASSERT_EQ(found.counts(), best.counts()) << "seed " << seed;
    ASSERT_LE(found.bytes, best.bytes + best.bytes / 20) << "seed " << seed;
    best_in_bytes += found.bytes == best.bytes ? 1 : 0;
    const Quality without_chains = quality_of(solved(problem, {.for_bytes = 0}));
    ASSERT_EQ(without_chains.counts(), best.counts()) << "seed " << seed;
  }
  EXPECT_GE(best_in_bytes, kSmallProblems * 98 / 100);
}

TEST(Spread, PLN_9_SmallClustersWithAReplica_MatchBruteForce) {
  for (std::uint64_t seed = 1; seed <= kSmallProblems; ++seed) {
    Problem problem = small_problem(seed);
    problem.topics[0].related = {{1}};
    problem.topics[1].related = {{0}};
    const Quality found = quality_of(solved(problem));
    ASSERT_EQ(found.counts(), best_quality(problem, found.moves).counts()) << "seed " << seed;
  }
}

// Many topics of different sizes, at random places. A few nodes have joined, and one drains.
Problem larger_problem(std::uint64_t seed) {
  SpreadDice dice{seed};
  Problem problem = problem_with_nodes(5 + dice.below(4));
  const std::size_t old_nodes = problem.nodes.size() - dice.below(3);
  for (std::size_t t = 0; t < 12; ++t) {
    std::vector<std::size_t> homes(1 + dice.below(12));
    for (std::size_t& home : homes) {
      home = dice.below(old_nodes + seed % 2);
      if (home == old_nodes) home = kNowhere;
    }
    add_topic_on(problem, homes);
  }
  for (Partition& p : problem.partitions) p.bytes = 0;
  return problem;
}

TEST(Spread, PLN_5_PlannedAgainAfterEachMove_EndsAsWellAsInOneGo) {
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    const Problem start = larger_problem(seed);
    Problem now = start, end = start;
    for (bool moved = true; moved;) {
      const Problem plan = solved(now);
      const auto next = std::ranges::find_if(plan.partitions,
                                             [](const Partition& p) { return p.node != p.home; });
      moved = next != plan.partitions.end();
      if (!moved) continue;
      const auto i = static_cast<std::size_t>(next - plan.partitions.begin());
      ASSERT_EQ(end.partitions[i].node, start.partitions[i].home) << "it moves twice";
      if (next->home != kNowhere) --now.nodes[next->home].load;
      ++now.nodes[next->node].load;
      now.partitions[i] = {Freedom::may_move, next->node, next->node};
      end.partitions[i].node = next->node;
    }
    ASSERT_EQ(quality_of(end).counts(), quality_of(solved(start)).counts()) << "seed " << seed;
  }
}

TEST(Spread, NoEffort_StillGivesANewNodeItsPartOfEveryTopic) {
  Problem problem = problem_with_nodes(4);
  for (const std::size_t size : {120, 12, 24}) {
    std::vector<std::size_t> homes(size);
    for (std::size_t i = 0; i < size; ++i) homes[i] = i % 3;
    add_topic_on(problem, homes);
  }
  EXPECT_EQ(quality_of(solved(problem, {0, 0})).topics, 4U * (30 * 30 + 3 * 3 + 6 * 6));
}

TEST(Spread, LittleSpace_IsNeverOverbooked) {
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    SpreadDice dice{seed};
    Problem problem = larger_problem(seed);
    for (Node& node : problem.nodes) node.disks = {{dice.below(300)}, {dice.below(300)}};
    for (Partition& p : problem.partitions)
      p.bytes = p.needs_bytes = p.takes_bytes = dice.below(99);
    const Problem plan = solved(problem, {.for_bytes = 20'000});
    for (const Partition& p : plan.partitions) {
      if (p.node == p.home) continue;
      std::uint64_t& free = problem.nodes[p.node].disks[p.disk].free_bytes;
      ASSERT_GE(free, p.takes_bytes) << "seed " << seed;
      free -= p.takes_bytes;
    }
  }
}

TEST(Spread, PinsLeaveTooFewPartitions_TheNewNodesGetEquallyMany) {
  Problem problem = problem_with_nodes(3);
  add_topic_on(problem, {0, 0, 0, 0, 0, 0, 0, 0, 0, 0});
  for (Partition& p : problem.partitions) p.freedom = Freedom::stays;
  add_topic_on(problem, {0, 0, 2, 2});
  add_topic_on(problem, {1, 1, 1, 1});
  for (std::size_t i = 12; i < 18; ++i) problem.partitions[i].freedom = Freedom::stays;
  const Problem plan = solved(problem);
  EXPECT_EQ(plan.nodes[1].load, 4);
  EXPECT_EQ(plan.nodes[2].load, 4);
}

TEST(Spread, ReluctantPartition_MovesOnlyIfNoOtherCan) {
  Problem problem = problem_with_nodes(2);
  add_topic_on(problem, {0, 0});
  add_topic_on(problem, {0, 1});
  problem.partitions[0].freedom = problem.partitions[1].freedom = Freedom::reluctant;
  EXPECT_EQ(solved(problem).partitions[2].node, 1U);
  problem.partitions[2].freedom = Freedom::stays;
  EXPECT_EQ(solved(problem).nodes[1].load, 2);
}

}  // namespace
}  // namespace narad::spread
