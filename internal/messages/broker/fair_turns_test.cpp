#include "internal/messages/broker/fair_turns.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

namespace narad::broker {
namespace {

using namespace std::chrono_literals;

FairTurns::Source fair_source(std::uint32_t id, FairRank rank,
                              std::chrono::microseconds idle = 0us) {
  return {id, {rank, idle, true}};
}

// Returns the sources of that many single leases, while no offer changes. A letter is a turn of the
// oldest.
std::string turns_of(const std::vector<FairTurns::Source>& sources, int leases) {
  FairTurns turns;
  std::string ids;
  for (; leases > 0; --leases) {
    const FairTurns::Turn turn = turns.choose(sources, {}).value();
    turns.on_leased(turn, 1);
    ids += static_cast<char>((turn.terms.oldest_first ? 'a' : '0') + turn.id);
  }
  return ids;
}

TEST(FairTurns, BestOffer_ServesUntilTheSecondIsBetter) {
  const std::vector sources{fair_source(0, {3, 8}), fair_source(1, {3, 2}), fair_source(2, {4, 0}),
                            FairTurns::Source{3, {}}};
  const FairTurns::Turn turn = FairTurns().choose(sources, {{}, 10, 7}).value();
  EXPECT_EQ(turn.id, 1u);
  EXPECT_EQ(turn.max, 7u);
  EXPECT_EQ(turn.terms.worst, (FairRank{3, 8 + 3}));
  EXPECT_FALSE(FairTurns().choose(sources, {FairTerms::probe()}));
}

TEST(FairTurns, EqualRanks_GoByTheLongestWaitAndThenInRounds) {
  EXPECT_EQ(turns_of({fair_source(0, {}), fair_source(1, {}, 5us)}, 2), "11");
  EXPECT_EQ(turns_of({fair_source(0, {}), fair_source(1, {}), fair_source(2, {})}, 6), "012012");
}

TEST(FairTurns, EveryTenthLease_GoesToTheOldestOfEachSourceInTurn) {
  EXPECT_EQ(turns_of({fair_source(0, {1, 0}), fair_source(1, {5, 0})}, 30),
            "000000000a000000000b000000000a");
  EXPECT_EQ(turns_of({fair_source(0, {1, 0})}, 20), std::string(20, '0')) << "it counts by itself";
}

TEST(FairTurns, TurnOfTheOldest_ThatABusyKeyCannotTake_ComesWithItsNextTurn) {
  std::vector sources{fair_source(0, {1, 1}), fair_source(1, {1, 0})};
  FairTurns turns;
  const auto take = [&](std::uint32_t leases) {
    const FairTurns::Turn turn = turns.choose(sources, {}).value();
    turns.on_leased(turn, leases);
    return static_cast<char>((turn.terms.oldest_first ? 'a' : '0') + turn.id);
  };
  EXPECT_EQ(take(kOldestEvery - 1), '1');
  EXPECT_EQ(take(0), 'a');
  EXPECT_EQ(take(1), '1');
  std::swap(sources[0].offer, sources[1].offer);
  EXPECT_EQ(take(0), 'a');
  EXPECT_EQ(take(1), '0') << "it is offered once";
}

TEST(FairTurns, TurnOfTheOldest_GoesToOneOfTheConcurrentRequests) {
  const std::vector sources{fair_source(0, {1, 0}), fair_source(1, {5, 0})};
  FairTurns turns;
  turns.on_leased(turns.choose(sources, {}).value(), kOldestEvery - 1);
  EXPECT_TRUE(turns.choose(sources, {}).value().terms.oldest_first);
  EXPECT_FALSE(turns.choose(sources, {}).value().terms.oldest_first);
}

TEST(FairTurns, Batches_AreSharedByKeyAndNotBySource) {
  constexpr std::uint32_t kBatch = 100, kBatches = 100;
  for (const std::vector<std::uint32_t>& keys :
       {std::vector{3u, 1u}, std::vector{1u, 4u, 2u}, std::vector{1u, 40u, 1u}}) {
    FairTurns turns;
    std::vector<std::uint32_t> total(keys.size());
    for (std::uint32_t batch = 0; batch < kBatches; ++batch) {
      std::vector<std::uint32_t> leased(keys.size());
      for (std::uint32_t room = kBatch; room > 0;) {
        std::vector<FairTurns::Source> sources;
        sources.reserve(keys.size());
        for (std::uint32_t id = 0; id < keys.size(); ++id)
          sources.push_back(fair_source(id, {3, leased[id] / keys[id]}));
        const FairTurns::Turn turn = turns.choose(sources, {{}, kBatch, room}).value();
        const std::uint32_t allowed = (turn.terms.worst.leases + 1) * keys[turn.id];
        const std::uint32_t leases =
            turn.terms.oldest_first ? 0 : std::min(turn.max, allowed - leased[turn.id]);
        turns.on_leased(turn, leases);
        leased[turn.id] += leases;
        total[turn.id] += leases;
        room -= leases;
      }
    }
    for (std::size_t id = 0; id < keys.size(); ++id) total[id] /= keys[id];
    EXPECT_LE(std::ranges::max(total), 2 * std::ranges::min(total))
        << testing::PrintToString(total);
  }
}

TEST(FairTurns, OwnerWithConsumersOfItsOwn_IsAskedOnlyIfItsClaimIsClearlyBetter) {
  const auto chosen = [](FairRank there, FairRank here, std::chrono::microseconds idle = 120ms) {
    FairTurns::Source remote = fair_source(1, there, idle);
    remote.attended = true;
    return turns_of({remote, fair_source(0, here, 100ms)}, 1);
  };
  EXPECT_EQ(chosen({3, 0}, {3, 0}), "0");
  EXPECT_EQ(chosen({3, 0}, {3, 0}, 200ms), "1");
  EXPECT_EQ(chosen({3, 16}, {3, 20}), "0");
  EXPECT_EQ(chosen({3, 0}, {3, 1}), "1");
  EXPECT_EQ(chosen({2, 16}, {3, 0}), "1");
}

}  // namespace
}  // namespace narad::broker
