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
  FairTurns::Source source{id, {.has_tenants = true}};
  source.offer.lines[rank.priority] = {1, 1, rank.leases, idle};
  return source;
}

// Returns the sources of that many single leases, while no offer changes. A letter is a spare turn
// among keys.
std::string turns_of(const std::vector<FairTurns::Source>& sources, int leases,
                     FairTurns::Request request = {}) {
  FairTurns turns;
  std::string ids;
  for (; leases > 0; --leases) {
    const FairTurns::Turn turn = turns.choose(sources, request).value();
    turns.on_leased(turn, 1);
    ids += static_cast<char>((turn.terms.is_spare() ? 'a' : '0') + turn.id);
  }
  return ids;
}

// Returns the letters and the digits from 1 on.
std::string without_first(std::string turns) {
  std::erase(turns, '0');
  return turns;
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

TEST(FairTurns, SpareTurnsAmongKeys_VisitEachPartitionInTurn) {
  std::vector sources{fair_source(0, {3, 0}), fair_source(1, {3, 9})};
  EXPECT_EQ(turns_of(sources, 30), "000000000a000000000b000000000a");
  sources[1].offer.lines[3].partitions = 2;
  EXPECT_EQ(without_first(turns_of(sources, 60)), "abbabb");
  sources[1].attended = true;
  EXPECT_EQ(without_first(turns_of(sources, 30)), "aaa");
  EXPECT_EQ(turns_of({sources[0]}, 20), std::string(20, '0')) << "one key needs none";
}

TEST(FairTurns, SourceThatBeginsToWait_DoesNotMakeUpForMissedSpareTurns) {
  const std::vector sources{fair_source(0, {}), fair_source(1, {})};
  const FairTurns::Request spare{{{}, FairTerms::Turn::spare}};
  FairTurns turns;
  for (int n = 0; n < 100; ++n) (void)turns.choose(std::span(sources).first(1), spare);
  std::string ids;
  for (int n = 0; n < 5; ++n) ids += std::to_string(turns.choose(sources, spare).value().id);
  EXPECT_EQ(ids, "10101");
}

TEST(FairTurns, SpareTurnsAmongPriorities_GoByTheirPlaces) {
  const std::string served =
      turns_of({fair_source(0, {1, 0}), fair_source(1, {3, 0}), fair_source(2, {5, 0})}, 900);
  EXPECT_TRUE(served.starts_with("000000000100000000010000000002")) << served;
  EXPECT_EQ(std::ranges::count(served, '1'), 60);
  EXPECT_EQ(std::ranges::count(served, '2'), 30);
}

TEST(FairTurns, EndlessJobsOfAWorsePriority_GainWorkersEverMoreSlowly) {
  std::vector sources{fair_source(0, {1, 0}), fair_source(1, {3, 0})};
  FairTurns turns;
  std::vector<int> gained;
  for (int lease = 1; lease <= 3'000; ++lease) {
    const FairTurns::Turn turn = turns.choose(sources, {}).value();
    turns.on_leased(turn, 1);
    if (!turn.terms.overtakes) continue;
    gained.push_back(lease);
    ++sources[1].offer.lines[3].debt;
  }
  EXPECT_EQ(gained, (std::vector{10, 90, 360, 1'000, 2'250}));
}

TEST(FairTurns, Batches_GiveTheirLastTenthToAWorsePriority) {
  std::vector sources{fair_source(0, {1, 0}), fair_source(1, {3, 0})};
  FairTurns turns;
  for (int batch = 0; batch < 3; ++batch) {
    sources[0].offer.lines[1].held = 0;
    const FairTurns::Turn first = turns.choose(sources, {{}, 100, 100}).value();
    EXPECT_EQ(std::pair(first.id, first.max), std::pair(0U, 90U));
    turns.on_leased(first, 90);
    sources[0].offer.lines[1].held = 90;
    const FairTurns::Turn last = turns.choose(sources, {{}, 100, 10}).value();
    EXPECT_EQ(std::pair(last.id, last.max), std::pair(1U, 10U));
    turns.on_leased(last, 10);
  }
}

TEST(FairTurns, BatchesThroughSeveralNodes_GiveWorsePrioritiesAboutATenth) {
  struct Worker {
    FairTurns node;
    int job_time = 0, free_at = 0;
    ByPriority<std::uint32_t> held = {};
  };
  std::vector<Worker> workers{{{}, 100}, {{}, 118}, {{}, 137}};
  std::uint32_t overtaking = 0;
  for (int batch = 0; batch < 300; ++batch) {
    Worker& worker = *std::ranges::min_element(workers, {}, &Worker::free_at);
    worker.free_at += worker.job_time;
    worker.held = {};
    for (std::uint32_t room = 100; room > 0;) {
      std::vector sources{fair_source(0, {1, 0}), fair_source(1, {3, 0}), fair_source(2, {5, 0})};
      for (const Worker& each : workers) {
        sources[0].offer.lines[1].held += each.held[1];
        sources[1].offer.lines[3].debt += each.held[3];
        sources[2].offer.lines[5].debt += each.held[5];
      }
      const FairTurns::Turn turn = worker.node.choose(sources, {{}, 100, room}).value();
      worker.node.on_leased(turn, turn.max);
      worker.held[turn.terms.worst.priority] += turn.max;
      overtaking += turn.terms.overtakes ? turn.max : 0;
      room -= turn.max;
    }
  }
  EXPECT_GT(overtaking, 300U * 8);
}

TEST(FairTurns, EndlessJobs_StopFewOfTheWorkersThatRunTheirBatchesInSequence) {
  std::vector sources{fair_source(0, {1, 0}), fair_source(1, {5, 0})};
  FairTurns turns;
  std::vector<int> stopped_at;
  for (int batch = 1; batch <= 200; ++batch) {
    sources[0].offer.lines[1].held = 110 - sources[1].offer.lines[5].debt;  // of eleven others
    const std::uint32_t debt = sources[1].offer.lines[5].debt;
    for (std::uint32_t room = 10; room > 0;) {
      const FairTurns::Turn turn = turns.choose(sources, {{}, 10, room}).value();
      turns.on_leased(turn, turn.max);
      room -= turn.max;
      if (turn.terms.overtakes) sources[1].offer.lines[5].debt += turn.max;
    }
    if (sources[1].offer.lines[5].debt > debt) stopped_at.push_back(10 * batch);
  }
  // Spare turns come in bursts of ten, after every 100 leases. Two bursts raise the debt to 13,
  // which is three more than is free. The next turn is due (1 + 3)^3 spare turns later, in burst 9.
  EXPECT_EQ(stopped_at, (std::vector{100, 200, 900}));
}

TEST(FairTurns, PriorityThatBeginsToWait_HasSavedNoTurnsForItsDebt) {
  std::vector sources{fair_source(0, {1, 0})};
  FairTurns turns;
  for (int n = 0; n < 1'000; ++n) turns.on_leased(turns.choose(sources, {}).value(), 1);
  sources.push_back(fair_source(1, {5, 0}));
  sources[1].offer.lines[5].debt = 1;  // through another node
  int passed = 0;
  while (passed < 1'000 && turns.choose(sources, {}).value().id == 0) ++passed;
  // A debt of one waits for (1 + 1)^3 spare turns from now on, and every tenth turn is one. The
  // spare turns of the first thousand leases would have served it at once.
  EXPECT_EQ(passed, 8 * 10 - 1);
}

TEST(FairTurns, BatchesCutToOneMessage_StillHaveEveryTenthSpare) {
  EXPECT_EQ(turns_of({fair_source(0, {1, 0}), fair_source(1, {5, 0})}, 30, {{}, 50, 50}),
            "000000000100000000010000000001");
}

TEST(FairTurns, ConcurrentRequests_HaveEveryTenthSpareBeforeAnyResponse) {
  const std::vector sources{fair_source(0, {1, 0}), fair_source(1, {5, 0})};
  FairTurns turns;
  std::string ids;
  for (int n = 0; n < 20; ++n) ids += std::to_string(turns.choose(sources, {}).value().id);
  EXPECT_EQ(ids, "00000000010000000001");
}

TEST(FairTurns, PriorityThatALimitHidesAtEachSpareTurn_TakesItsTurnWhenItIsOffered) {
  const std::vector sources{fair_source(0, {1, 0}), fair_source(1, {5, 0})};
  FairTurns turns;
  int served = 0;
  for (int n = 0; n < 200; ++n) {
    const auto offered = std::span(sources).first(n % 10 == 3 ? 2 : 1);
    const FairTurns::Turn turn = turns.choose(offered, {}).value();
    turns.on_leased(turn, 1);
    served += turn.terms.overtakes ? 1 : 0;
  }
  EXPECT_GE(served, 9);
}

TEST(FairTurns, ResponsesThatDropTheEndsOfTheirBatches_StillHaveEveryTenthSpare) {
  const std::vector sources{fair_source(0, {1, 0}), fair_source(1, {5, 0})};
  for (const std::uint32_t sent : {1U, 3U, 9U}) {
    FairTurns turns;
    std::string delivered;
    while (delivered.size() < 900) {
      std::string batch;
      for (std::uint32_t room = 10; room > 0;) {
        const FairTurns::Turn turn = turns.choose(sources, {{}, 10, room}).value();
        turns.on_leased(turn, turn.max);
        batch.append(turn.max, static_cast<char>('0' + turn.id));
        room -= turn.max;
      }
      turns.on_cut(10 - sent);
      delivered += batch.substr(0, sent);
    }
    EXPECT_NEAR(static_cast<double>(std::ranges::count(delivered, '1')), 90, 3) << sent;
  }
}

TEST(FairTurns, RefusalOfAWorsePriority_LeavesTheSourceItsBetterOnes) {
  FairOffer offer = fair_source(0, {1, 0}).offer;
  add_offer(offer, fair_source(0, {5, 0}).offer);
  const FairTurns::Turn overtaking{0, {{5, 9}, FairTerms::Turn::leader, true}};
  EXPECT_EQ(overtaking.offer_after(offer, offer, 0), fair_source(0, {1, 0}).offer);
  EXPECT_FALSE(FairTurns::Turn().offer_after(offer, offer, 0).next());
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
            turn.terms.is_spare() ? 0 : std::min(turn.max, allowed - leased[turn.id]);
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
