#include "internal/messages/broker/owner_turns.h"

#include <gtest/gtest.h>

namespace narad::broker {
namespace {

using namespace std::chrono_literals;

// This node is "a". It has one partition, whose messages are a second old, and "b" has two.
struct TwoOwners {
  TwoOwners() {
    for (const char* owner : {"a", "b", "b"}) {
      rows.emplace_back().owner_node = owner;
      rows.back().used = true;
    }
  }
  // Returns how many of `consumes` go to "b".
  int asked(int consumes, OwnerTurns::Answer answer, OwnerTurns::Time each = 0ns) {
    int count = 0;
    for (; consumes > 0; --consumes, now += each) {
      if (turns.take_turn(rows, "a", now, [this](const std::string&) { return usable; })) {
        turns.on_answer("b", answer, now, kWall);
        ++count;
      } else {
        turns.on_local(kWall.plus(-1000));
      }
    }
    return count;
  }

  static constexpr UnixMillis kWall{1'000'000};
  OwnerTurns turns;
  OwnerTurns::Rows rows;
  OwnerTurns::Time now{0};
  bool usable = true;
};

TEST(OwnerTurns, OwnerWithoutConsumers_GetsATurnForEachPartition) {
  EXPECT_NEAR(TwoOwners().asked(300, {TwoOwners::kWall, true, false}), 200, 2);
}

TEST(OwnerTurns, OwnerWhoseConsumersKeepUp_IsAskedOnlyNowAndThen) {
  const OwnerTurns::Answer as_old{TwoOwners::kWall.plus(-1500), true, true};
  EXPECT_EQ(TwoOwners().asked(650, as_old), 10);
  EXPECT_NEAR(TwoOwners().asked(100, as_old, 10ms), 10, 1);
}

TEST(OwnerTurns, OwnerWhoseConsumersAreBehind_GetsTurnsUntilItRunsEmpty) {
  TwoOwners t;
  EXPECT_NEAR(t.asked(300, {TwoOwners::kWall.plus(-3000), true, true}), 200, 2);
  EXPECT_EQ(t.asked(60, {}), 1);
}

TEST(OwnerTurns, UnusableOwner_GetsNoTurn) {
  TwoOwners t;
  t.usable = false;
  EXPECT_EQ(t.asked(300, {}, 1s), 0);
}

TEST(OwnerTurns, SlowOwner_FillsNoBatchForAWhile) {
  OwnerTurns turns;
  EXPECT_TRUE(turns.take_fill("b", 0s));
  turns.on_answer("b", {TwoOwners::kWall, true, false, 50ms}, 50ms, TwoOwners::kWall);
  EXPECT_FALSE(turns.take_fill("b", 200ms));
  EXPECT_TRUE(turns.take_fill("b", 1s));
  EXPECT_EQ(turns.patience("b"), 200ms);
}

TEST(OwnerTurns, OwnerThatWasOnlyProbed_IsAskedToFillABatchHoweverSlowTheProbe) {
  OwnerTurns turns;
  turns.on_probed("b", {.oldest = {}, .took = 50ms}, 50ms);
  EXPECT_TRUE(turns.take_fill("b", 60ms));
}

TEST(OwnerPatience, OutlastsTheAnswersWithMessages_HoweverQuickTheEmptyOnesAre) {
  OwnerTurns turns;
  turns.on_answer("b", {.oldest = UnixMillis(1), .took = 300ms}, 1s, UnixMillis(1));
  turns.on_probed("b", {.oldest = {}, .took = 1ms}, 2s);
  turns.on_answer("b", {.oldest = {}, .took = 1ms}, 3s, UnixMillis(1));
  EXPECT_EQ(turns.patience("b"), 1200ms);
  EXPECT_EQ(turns.probe_patience("b"), OwnerTurns::kAskEvery);
  for (int i = 0; i < 20; ++i)
    turns.on_answer("b", {.oldest = UnixMillis(1), .took = 1ms}, 4s, UnixMillis(1));
  EXPECT_EQ(turns.patience("b"), OwnerTurns::kAskEvery);
}

TEST(OwnerProbes, OfferFromBeforeALull_IsUsedByNoConcurrentConsume) {
  OwnerTurns turns;
  const auto probes = [&](OwnerTurns::Time now) {
    return !turns.take_probes({"b"}, true, now).empty();
  };
  turns.on_probed("b", {}, 1s);
  EXPECT_TRUE(probes(1010ms));
  EXPECT_FALSE(probes(1011ms));
  EXPECT_TRUE(probes(2s));
  EXPECT_TRUE(probes(2001ms));
  turns.on_probed("b", {}, 2002ms);
  EXPECT_FALSE(probes(2003ms));
  // An owner that never answers is not asked by every consume.
  EXPECT_TRUE(probes(3s));
  EXPECT_TRUE(probes(3010ms));
  EXPECT_FALSE(probes(3011ms));
}

TEST(OwnerProbes, SettlementOfAKeyThatALimitMayHide_OutdatesTheOffer) {
  OwnerTurns turns;
  OwnerTurns::Answer answer;
  for (const bool has_leader : {true, false}) {
    answer.offer.lines[kFirstPriority] = {.partitions = has_leader ? 1U : 0U, .held = 1};
    turns.on_probed("b", answer, 1s);
    turns.on_settled("b");
    EXPECT_EQ(turns.take_probes({"b"}, true, 1001ms).empty(), has_leader);
  }
}

TEST(OwnerProbes, SlowAnswerWithMessages_PostponesNoProbe) {
  OwnerTurns turns;
  turns.on_probed("b", {.oldest = {}, .took = 4ms}, 1s);
  turns.on_answer("b", {.oldest = UnixMillis(1), .took = 400ms}, 2s, UnixMillis(1));
  EXPECT_TRUE(turns.take_probes({"b"}, true, 2019ms).empty());
  EXPECT_FALSE(turns.take_probes({"b"}, true, 2020ms).empty());
}

TEST(OwnerProbes, OneSlowProbe_HardlyPostponesTheNext) {
  OwnerTurns turns;
  turns.on_probed("b", {.oldest = {}, .took = 1s}, 1s);
  EXPECT_FALSE(turns.take_probes({"b"}, true, 1100ms).empty());
}

TEST(OwnerProbes, QuickAnswerWithMessages_EndsThePauseAfterSlowProbes) {
  OwnerTurns turns;
  for (int i = 0; i < 6; ++i) turns.on_probed("b", {.oldest = {}, .took = 400ms}, 1s);
  EXPECT_TRUE(turns.take_probes({"b"}, true, 2s).empty());
  turns.on_answer("b", {.oldest = UnixMillis(1), .took = 4ms}, 2s, UnixMillis(1));
  EXPECT_FALSE(turns.take_probes({"b"}, true, 2020ms).empty());
}

}  // namespace
}  // namespace narad::broker
