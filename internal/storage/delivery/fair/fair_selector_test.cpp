// Tests of a Delivery whose topic is fair.
#include <gtest/gtest.h>

#include "internal/core/model/messages/attributes.h"
#include "internal/storage/delivery/fixture_testing.h"

namespace narad::delivery::testing {
namespace {

using namespace std::chrono_literals;

class FairDelivery : public DeliveryTest {
 protected:
  void begin(FairRules given = {true}) {
    rules = given;
    open();
    delivery->set_fair_rules(rules);
  }
  void reopen() {
    ASSERT_TRUE(close());
    begin(rules);
  }
  void commit(std::size_t count, const std::string& key, const MessageAttributes& attributes = {}) {
    for (std::size_t i = 0; i < count; ++i) {
      data.special[data.payloads.size() + i] = {.commit_time = world.env.clock.wall_millis(),
                                                .key = key,
                                                .payload = {},
                                                .attributes = encode_attributes(attributes)};
    }
    log->commit(count);
    world.settle();
  }
  static MessageAttributes with_priority(std::string value) {
    return {{{"narad.PRIORITY", std::move(value)}}};
  }
  MessageAttributes delayed_by(std::chrono::milliseconds delay, MessageAttributes given = {}) {
    given.delay = {world.env.clock.wall_millis().plus(delay.count()), delay};
    return given;
  }
  // Returns the offsets of the next deliveries, and acks each before the next.
  std::vector<std::uint64_t> serve(int count) {
    std::vector<std::uint64_t> served;
    while (count-- > 0) {
      const Lease lease = one();
      served.push_back(lease.offset.value());
      ack(lease);
    }
    return served;
  }
  DeliveryLimits limits() { return try_consume().value().limits; }
  KeyList keys() {
    return world.run(delivery->list_keys(10, KeyOrder::waiting, Deadline::after(world.env, 1s)))
        .value();
  }

  FairRules rules;
};

using Offsets = std::vector<std::uint64_t>;

TEST(Tenants, GeneratedKey_IsNoTenantUnlessAProducerChoseIt) {
  const std::string chosen = encode_attributes({.headers = {}, .chosen_key = true});
  EXPECT_EQ(tenant_of("key-1z", ""), Tenant());
  EXPECT_NE(tenant_of("key-1z", chosen), Tenant());
  EXPECT_TRUE(decode_attributes(chosen).chosen_key);
  for (const char* key : {"key-", "key-01", "key-A", "key-1-2", "Key-1"})
    EXPECT_NE(tenant_of(key, ""), Tenant()) << key;
}

TEST_F(FairDelivery, TurnedOnWithABacklog_ServesTheQuietKeyAtOnceAndOffAgainGoesByOffset) {
  open();
  commit(5'000, "flood");
  commit(2, "quiet");
  ASSERT_EQ(offsets(2), (Offsets{0, 1}));
  delivery->set_fair_rules({true});
  EXPECT_EQ(offsets(1), Offsets{5'000});
  delivery->set_fair_rules({});
  EXPECT_EQ(offsets(2), (Offsets{2, 3}));
}

TEST_F(FairDelivery, Batch_HasPrioritiesInOrder) {
  begin();
  commit(2, "", with_priority("5"));
  commit(1, "", with_priority("urgent"));
  commit(3, "", with_priority("1"));
  EXPECT_EQ(offsets(6), (Offsets{3, 4, 5, 2, 0, 1}));
}

TEST_F(FairDelivery, LeaseThatOvertakesAPriority_IsOfferedAsItsDebtWhileItRuns) {
  begin();
  commit(5, "");
  (void)one();
  options.fair = {{kDefaultPriority, UINT32_MAX}, FairTerms::Turn::leader, true};
  const Lease overtaking = one();
  FairOffer offer = delivery->fair_offer({});
  EXPECT_FALSE(offer.has_tenants);
  EXPECT_EQ(std::pair(offer.lines[3].held, offer.lines[3].debt), std::pair(2U, 1U));
  commit(1, "", with_priority("1"));
  ack(overtaking);
  offer = delivery->fair_offer({});
  EXPECT_EQ(std::pair(offer.lines[3].held, offer.lines[3].debt), std::pair(1U, 0U));
  EXPECT_EQ(offsets(1), Offsets{2}) << "the terms name the priority";
}

TEST_F(FairDelivery, OneKey_LeavesATenthOfTheLeasesToLaterOnes) {
  options.caps.in_flight_max = 100;
  for (const char* key : {"", "flood"}) {
    begin();
    commit(200, key);
    EXPECT_EQ(take(200).size(), 90U);
    EXPECT_EQ(limits(), static_cast<DeliveryLimits>(DeliveryLimit::in_flight));
    EXPECT_FALSE(delivery->fair_offer(options.caps).next());
    Poll poll;
    start(poll);
    commit(20, "second");
    EXPECT_TRUE(poll.found);
    EXPECT_EQ(take(200).size(), 9U);
    ASSERT_TRUE(delivery->purge(data.bounds.hwm));
    ASSERT_TRUE(close());
  }
}

TEST_F(FairDelivery, LimitBelowTen_KeepsNoLeaseBack) {
  options.caps.in_flight_max = 9;
  begin();
  commit(20, "flood");
  EXPECT_EQ(take(20).size(), 9U);
}

TEST_F(FairDelivery, AckOfAKeyThatHoldsItsShare_WakesOnePoll) {
  options.caps.in_flight_max = 100;
  begin();
  commit(200, "flood");
  const std::vector<Lease> held = take(200);
  Poll first, second;
  start(first);
  start(second);
  ack(held.at(0));
  EXPECT_EQ(delivery->waiters()->size(), 1u);
  world.advance(10s);
}

TEST_F(FairDelivery, KeyWithAFailedJob_GetsTheLastLeaseOfThePartitionInASpareTurn) {
  options.caps.in_flight_max = 20;
  begin();
  commit(2, "failed");
  (void)one();
  for (int n = 0; n < 30; ++n) commit(1, cat(n));
  ASSERT_EQ(take(18).size(), 18U);
  options.fair = {{kDefaultPriority, 0}, FairTerms::Turn::spare};
  EXPECT_EQ(offsets(1), Offsets{1});
}

TEST_F(FairDelivery, BatchesCutByBytes_RetriesAndNewRecordsTakeTurns) {
  for (const auto turn : {FairTerms::Turn::leader, FairTerms::Turn::spare}) {
    const std::uint64_t at = data.payloads.size();
    begin();
    commit(20, "a");
    options.fair = {};
    options.bytes_max = 1U << 20U;
    for (const Lease& lease : take(3)) delivery->nack(lease);
    options.fair = {{kDefaultPriority, 100}, turn};
    options.bytes_max = 1;
    Offsets served;
    for (int i = 0; i < 8; ++i) {
      const Lease lease = take(6).at(0);
      served.push_back(lease.offset.value() - at);
      (void)(served.back() < 3 ? delivery->nack(lease) : ack(lease));
    }
    EXPECT_EQ(served, (Offsets{0, 3, 1, 4, 2, 5, 0, 6})) << static_cast<int>(turn);
    ASSERT_TRUE(delivery->purge(data.bounds.hwm));
    ASSERT_TRUE(close());
  }
}

TEST_F(FairDelivery, PlainRecords_TakeNoMemoryAndAreOneKeyBesideALaterOne) {
  config.fair_memory = std::make_shared<MemoryBudget>();
  begin();
  commit(100, "");
  const std::vector<Lease> held = take(3);
  delivery->nack(held[0]);
  EXPECT_EQ(config.fair_memory->used, 0u);
  EXPECT_EQ(keys().keys, (std::vector<KeyLoad>{{"", 98, 2}}));
  commit(1, "a");
  EXPECT_EQ(keys().keys, (std::vector<KeyLoad>{{"", 98, 2}, {"a", 1}}));
  EXPECT_EQ(offsets(3), (Offsets{100, 0, 3}));
  ASSERT_TRUE(delivery->purge(Offset(101)));
  EXPECT_EQ(offsets(1), Offsets());
  EXPECT_EQ(config.fair_memory->used, 0u);
}

TEST_F(FairDelivery, LimitedKey_IsNamedAndCausesNoReads) {
  begin({true, 1});
  commit(100, "a");
  (void)one();
  const int reads = data.reads;
  EXPECT_EQ(limits(), static_cast<DeliveryLimits>(DeliveryLimit::key_in_flight));
  EXPECT_EQ(data.reads, reads);
  EXPECT_EQ(delivery->stats().backlog(), 100u);
}

TEST_F(FairDelivery, FreedSlot_WakesOnePoll) {
  begin({true, 1});
  commit(5, "a");
  const Lease held = one();
  Poll first, second;
  start(first);
  start(second);
  ack(held);
  EXPECT_EQ(delivery->waiters()->size(), 1u);
  world.settle();
  EXPECT_TRUE(first.found && !second.done);
  world.advance(10s);
}

TEST_F(FairDelivery, EachToken_WakesAPollOnTime) {
  begin({true, 0, 2s});
  commit(5, "a");
  (void)one();
  const Nanos began = world.env.clock.mono();
  Poll first, second;
  start(first);
  start(second);
  world.advance(5s);
  EXPECT_TRUE(first.found && second.found);
  EXPECT_EQ(first.at - began, 2s);
  EXPECT_EQ(second.at - began, 4s);
}

TEST_F(FairDelivery, HigherRate_AddsNothingToWhatIdleAndNewKeysHaveSaved) {
  begin({true, 0, 500ms});
  commit(50, "idle");
  world.advance(5s);
  delivery->set_fair_rules({true, 0, 25ms});
  commit(50, "new");
  EXPECT_EQ(offsets(100), (Offsets{0, 50, 1, 51}));
}

TEST_F(FairDelivery, NewOwner_StartsWithEmptyBuckets) {
  begin({true, 0, 100ms});
  commit(50, "a");
  for (const Lease& lease : take(50)) ack(lease);
  reopen();
  EXPECT_EQ(offsets(50), Offsets());
  world.advance(300ms);
  EXPECT_EQ(offsets(50), (Offsets{10, 11, 12}));
}

TEST_F(FairDelivery, ResumedLease_CountsForItsKeyBeforeTheScanReachesIt) {
  begin({true, 1});
  commit(20'000, "a");
  commit(1, "a", with_priority("1"));
  ASSERT_EQ(offsets(2), Offsets{20'000});
  data.latency = 200ms;
  reopen();
  EXPECT_EQ(offsets(2), Offsets());
  EXPECT_GT(delivery->stats().unscanned, 0u);
}

TEST_F(FairDelivery, ResumedLeaseInTheStore_IsFetchedBeforeItsKeyGetsAnother) {
  begin({true, 1});
  commit(2, "a");
  ASSERT_EQ(offsets(2), Offsets{0});
  data.bounds.local = Offset(1);
  data.fetched_at = world.env.clock.mono() + 2s;
  reopen();
  EXPECT_EQ(try_consume().error().code(), Errc::busy);
  world.advance(2s);
  EXPECT_EQ(offsets(2), Offsets());
}

TEST_F(FairDelivery, SlowScan_DeliversWhatItHasReached) {
  commit(20'000, "flood");
  commit(1, "quiet");
  data.latency = 60ms;
  begin();
  EXPECT_EQ(offsets(1), Offsets{0});
  world.advance(2s);
  EXPECT_EQ(offsets(1), Offsets{20'000});
}

TEST_F(FairDelivery, LongScanBehindALimitedKey_DelaysNoProbeAndWakesAPoll) {
  for (const bool is_tiered : {false, true}) {
    commit(20'000, "flood");
    commit(1, "quiet");
    if (is_tiered) data.bounds.local = data.bounds.hwm;
    data.latency = 400ms;
    begin({true, 1});
    (void)one();
    world.advance(1s);
    const Nanos began = world.env.clock.mono();
    options.fair = FairTerms::probe();
    EXPECT_EQ(offsets(1), Offsets());
    options.fair = {};
    EXPECT_EQ(offsets(1), Offsets());
    EXPECT_LT(world.env.clock.mono() - began, 10ms) << is_tiered;
    Poll poll;
    start(poll, 20s);
    world.advance(20s);
    EXPECT_EQ(poll.lease.offset.next(), data.bounds.hwm);
    ASSERT_TRUE(delivery->purge(data.bounds.hwm));
    ASSERT_TRUE(close());
  }
}

TEST_F(FairDelivery, StoreHangsBehindALimitedKey_DelaysNoConsume) {
  commit(20'000, "flood");
  data.bounds.local = data.bounds.hwm;
  data.latency = 400ms;
  begin({true, 1});
  (void)one();
  data.fetched_at = world.env.clock.mono() + 1h;
  for (int i = 0; i < 5; ++i) {
    world.advance(700ms);
    const Nanos began = world.env.clock.mono();
    EXPECT_EQ(limits(), static_cast<DeliveryLimits>(DeliveryLimit::key_in_flight));
    EXPECT_LT(world.env.clock.mono() - began, 10ms);
  }
}

TEST_F(FairDelivery, FirstReadOfTheScanHangs_DelaysConsumesOnlyOnce) {
  commit(2, "a");
  data.latency = 10s;
  begin();
  EXPECT_EQ(offsets(1), Offsets());
  const Nanos began = world.env.clock.mono();
  EXPECT_EQ(offsets(1), Offsets());
  EXPECT_LT(world.env.clock.mono() - began, 10ms);
}

TEST_F(FairDelivery, ManyUnreadRecordsOfALimitedKey_CostAConsumeOneRead) {
  begin({true, 1});
  commit(30, "a", delayed_by(1h));
  for (std::string& payload : data.payloads) payload.resize(1U << 20U);  // each fills a read
  data.bounds.local = data.bounds.hwm;
  reopen();
  ASSERT_EQ(offsets(1), Offsets());
  world.advance(2h);
  data.latency = 60ms;
  (void)one();
  EXPECT_EQ(offsets(1), Offsets());
  const int reads = data.reads;
  EXPECT_EQ(offsets(1), Offsets());
  EXPECT_EQ(data.reads, reads + 1);
}

TEST_F(FairDelivery, MemoryIsUsedUp_TheScanWaitsAndEverythingIsDelivered) {
  config.fair_memory = std::make_shared<MemoryBudget>(MemoryBudget{1});
  for (int i = 0; i < 5'000; ++i) commit(1, cat(i));
  begin();
  world.settle();
  EXPECT_GT(delivery->stats().unscanned, 3'000u);
  for (int round = 0; round < 100; ++round) {
    for (const Lease& lease : take(500)) ack(lease);
    EXPECT_LT(config.fair_memory->used, 1U << 20U);
  }
  EXPECT_EQ(delivery->stats().backlog(), 0u);
}

TEST_F(FairDelivery, BucketsOfFinishedKeysFillTheMemory_NewKeysAreStillServed) {
  config.fair_memory = std::make_shared<MemoryBudget>(MemoryBudget{400'000});
  begin({true, 0, 24h});
  for (int round = 0; round < 30; ++round) {
    for (int i = 0; i < 500; ++i) commit(1, cat(round, '.', i));
    const std::vector<Lease> leases = take(500);
    ASSERT_EQ(leases.size(), 500u) << "round " << round;
    for (const Lease& lease : leases) ack(lease);
  }
  EXPECT_LE(config.fair_memory->used, 400'000u);
  commit(1, "29.0");
  EXPECT_EQ(limits(), static_cast<DeliveryLimits>(DeliveryLimit::key_rate));
}

TEST_F(FairDelivery, TieredFloodUnderALimit_TakesNoMemory) {
  config.fair_memory = std::make_shared<MemoryBudget>();
  commit(20'001, "flood");
  data.bounds.local = Offset(20'000);
  begin({true, 1});
  ASSERT_EQ(offsets(2), Offsets{0});
  ASSERT_EQ(offsets(2), Offsets());
  EXPECT_EQ(keys(), (KeyList{{{"flood", 20'000, 1, 0, limits()}}, 1, 0}));
  EXPECT_LT(config.fair_memory->used, 4'096u);
}

TEST_F(FairDelivery, SpareTurn_IsADebtOnlyIfTheLeaderHasFewerLeases) {
  begin();
  commit(20, "");
  options.fair = {{kDefaultPriority, 2}, FairTerms::Turn::spare};
  EXPECT_EQ(offsets(11), (Offsets{0, 1, 2, 3}));
  EXPECT_EQ(offsets(1), Offsets{4});
}

TEST_F(FairDelivery, TieredBacklog_KeepsTheOrderOfAKey) {
  for (const auto& [of_key, of_partition] : {std::pair(0U, 100U), {0U, 1U}, {1U, 100U}}) {
    const std::uint64_t at = data.payloads.size();
    commit(3, "a");
    data.bounds.local = data.bounds.hwm;
    commit(2, "a");
    options.caps.in_flight_max = of_partition;
    begin({true, of_key});
    EXPECT_EQ(serve(5), (Offsets{at, at + 1, at + 2, at + 3, at + 4}));
    ASSERT_TRUE(close());
  }
}

TEST_F(FairDelivery, StoreDoesNotAnswer_NewerRecordsWaitAndThenAllKeysTakeTurns) {
  commit(3'000, "old");
  commit(2, "new");
  data.bounds.local = Offset(3'000);
  data.fetched_at = world.env.clock.mono() + 5s;
  begin();
  const Result<ConsumeResult> early = try_consume();
  ASSERT_FALSE(early);
  EXPECT_EQ(early.error().code(), Errc::busy);
  EXPECT_EQ(keys().unread, 3'002u);
  world.advance(5s);
  EXPECT_EQ(offsets(5), (Offsets{0, 3'000, 1, 3'001, 2}));
}

TEST_F(FairDelivery, StoreAnswersAgain_WakesAPoll) {
  commit(2, "a");
  data.bounds.local = data.bounds.hwm;
  data.fetched_at = world.env.clock.mono() + 90s;
  begin();
  Poll poll;
  start(poll, 100s);
  world.advance(101s);
  EXPECT_TRUE(poll.found);
}

TEST_F(FairDelivery, TieredBacklog_IsNotFetchedWithoutAConsumer) {
  commit(3'000, "a");
  data.bounds.local = data.bounds.hwm;
  begin();
  commit(1, "a");
  world.advance(1h);
  EXPECT_EQ(data.reads, 0);
}

TEST_F(FairDelivery, DelayedRecordInTheStore_HoldsUpNoOtherAndIsReadWhenDue) {
  begin({true, 1});
  commit(1, "a", delayed_by(1h));
  data.bounds.local = data.bounds.hwm;
  data.fetched_at = world.env.clock.mono() + 2h;
  commit(2, "b");
  reopen();
  EXPECT_EQ(serve(1), Offsets{1});
  world.advance(90min);
  EXPECT_EQ(serve(1), Offsets{2});
  world.advance(1h);
  EXPECT_EQ(serve(1), Offsets{0});
}

TEST_F(FairDelivery, OldestRecordIsInTheStore_BetterPrioritiesOfItsKeyGoOn) {
  commit(1, "a", with_priority("5"));
  commit(100, "a", with_priority("1"));
  begin();
  EXPECT_EQ(serve(1), Offsets{1});
  data.bounds.local = Offset(1);
  data.fetched_at = world.env.clock.mono() + 2h;
  options.fair = {{kLastPriority, UINT32_MAX}, FairTerms::Turn::leader, true};
  EXPECT_FALSE(try_consume());
  options.fair = {};
  EXPECT_EQ(serve(99).size(), 99U);
}

TEST_F(FairDelivery, TieredBacklog_ObeysTheLimits) {
  commit(3'000, "a");
  commit(2, "b");
  data.bounds.local = data.bounds.hwm;
  begin({true, 1});
  EXPECT_EQ(offsets(5), (Offsets{0, 3'000}));
  EXPECT_EQ(offsets(5), Offsets());
}

TEST_F(FairDelivery, TieredFloodBelowItsLimit_HoldsUpNoQuietKey) {
  commit(20'000, "flood");
  commit(1, "quiet", with_priority("1"));
  data.bounds.local = data.bounds.hwm;
  data.latency = 20ms;
  begin({true, 10});
  EXPECT_EQ(serve(1), Offsets{20'000});
}

TEST_F(FairDelivery, FailedScan_KeepsTheOrderOfAKey) {
  commit(2'000, "a");
  data.fail_in = 1;
  begin();
  EXPECT_EQ(serve(3), (Offsets{0, 1, 2}));
}

TEST_F(FairDelivery, FailedReadOfTheStore_IsReportedAndRepeated) {
  commit(2, "a");
  data.bounds.local = Offset(1);
  data.fail_in = 1;
  begin();
  const Result<ConsumeResult> failed = try_consume();
  ASSERT_FALSE(failed);
  EXPECT_EQ(failed.error().code(), Errc::unavailable);
  world.advance(1s);
  EXPECT_EQ(serve(2), (Offsets{0, 1}));
}

TEST_F(FairDelivery, LeaseLimit_CountsResumedLeasesBeforeTheScanReachesThem) {
  const auto is_at_limit = [&](const char* key) {
    return world.run(delivery->is_at_lease_limit(tenant_of(key, "").key));
  };
  begin({true, 1});
  commit(20'000, "b");
  commit(1, "a", with_priority("1"));
  const Lease held = one();
  ASSERT_EQ(held.offset, Offset(20'000));
  data.latency = 200ms;
  reopen();
  EXPECT_TRUE(is_at_limit("a").value());
  EXPECT_FALSE(is_at_limit("b").value());
  ASSERT_GT(delivery->stats().unscanned, 0u);
  data.latency = 2s;
  reopen();
  EXPECT_EQ(is_at_limit("a").error().code(), Errc::unavailable);
  ack(held);
  EXPECT_FALSE(is_at_limit("a").value());
}

TEST_F(FairDelivery, FailedScanAndDamage_KeepNoRecordFromConsumers) {
  commit(2'000, "a");
  data.lost = {5, 1'500};
  data.fail_in = 1;
  for (const FairRules limited : {FairRules{true}, FairRules{true, 100}}) {
    begin(limited);
    for (int round = 0; round < (limited.has_limits() ? 30 : 1); ++round) {
      for (const Lease& lease : take(100)) ack(lease);
    }
    if (!limited.has_limits()) (void)close();
    data.fail_in = 1;
  }
  EXPECT_EQ(delivery->stats().backlog(), 0u);
}

TEST_F(FairDelivery, SmallLimitOnAcksAhead_DoesNotStopTheOtherKeys) {
  options.caps.acked_ahead_max = 2;
  begin({true, 1});
  commit(1, "stuck");
  commit(10, "b");
  (void)one();
  for (int i = 0; i < 10; ++i) ack(one());
  EXPECT_EQ(delivery->stats().backlog(), 1u);
}

TEST_F(FairDelivery, Terms_LeaseOnlyWhileTheRankIsGoodEnough) {
  begin();
  commit(10, "a");
  options.fair = FairTerms::probe();
  EXPECT_EQ(offsets(5), Offsets());
  options.fair = {{kDefaultPriority, 1}};
  EXPECT_EQ(offsets(5), (Offsets{0, 1}));
  EXPECT_EQ(delivery->fair_offer({}).next(), (FairRank{kDefaultPriority, 2}));
}

class FairDeliveryWithoutMemory : public FairDelivery,
                                  public ::testing::WithParamInterface<std::uint64_t> {
 protected:
  static constexpr std::uint64_t kKeys = 6'000;
  void SetUp() override {
    FairDelivery::SetUp();
    config.fair_memory = std::make_shared<MemoryBudget>(MemoryBudget{1});
    begin({true, GetParam()});
  }
  void expect_ready_work_and_then_all_to_be_served() {
    commit(100, "flood");
    commit(1, "urgent", with_priority("1"));
    const Lease first = one();
    EXPECT_EQ(first.offset, Offset(kKeys + 100));
    EXPECT_LT(config.fair_memory->used, 1U << 20U);
    ack(first);
    world.advance(2h);
    for (int round = 0; round < 200; ++round) {
      for (const Lease& lease : take(500)) ack(lease);
      EXPECT_LT(config.fair_memory->used, 2U << 20U);
    }
    EXPECT_EQ(delivery->stats().backlog(), 0u);
  }
};
INSTANTIATE_TEST_SUITE_P(LeasesOfAKey, FairDeliveryWithoutMemory, ::testing::Values(0, 1));

TEST_P(FairDeliveryWithoutMemory, DelayedRecordsOfManyKeys_HoldUpNoReadyOne) {
  MessageAttributes later;
  later.delay = {world.env.clock.wall_millis().plus(3'600'000), 1h};
  for (std::uint64_t i = 0; i < kKeys; ++i) commit(1, cat(i), later);
  expect_ready_work_and_then_all_to_be_served();
}

TEST_P(FairDeliveryWithoutMemory, DueRecord_DoesNotWaitForAnOlderFlood) {
  commit(100, "flood");
  for (std::uint64_t i = 0; i < kKeys; ++i) commit(1, cat(i), delayed_by(1h));
  commit(1, "quiet", delayed_by(2s, with_priority("1")));
  world.advance(3s);
  EXPECT_EQ(serve(1), Offsets{kKeys + 100});
}

TEST_P(FairDeliveryWithoutMemory, BackoffsOfManyKeys_HoldUpNoReadyOne) {
  for (std::uint64_t i = 0; i < kKeys; ++i) {
    commit(1, cat(i));
    const Lease lease = one();
    (void)delivery->settle_many({SettleMode::nack, 1h}, {lease}, 0s);
  }
  expect_ready_work_and_then_all_to_be_served();
}

TEST_F(FairDelivery, OneLeaseAtATime_KeepsTheOrderOfAKeyThroughRetries) {
  options.caps.in_flight_max = 1;
  begin();
  commit(3, "a", with_priority("1"));
  for (int failures = 0; failures < 3; ++failures) {
    const Lease lease = one();
    ASSERT_EQ(lease.offset, Offset(0));
    delivery->nack(lease);
  }
  for (const SettleMode mode : {SettleMode::nack, SettleMode::release}) {
    const Lease lease = one();
    ASSERT_EQ(lease.offset, Offset(0));
    (void)delivery->settle_many({mode, 5s}, {lease}, 0s);
    commit(1, "b");
    const Lease other = one();
    EXPECT_GE(other.offset, Offset(3));
    ack(other);
    EXPECT_EQ(offsets(1), Offsets());
    world.advance(5s);
  }
  ack(one());
  EXPECT_EQ(offsets(1), Offsets{1});
}

}  // namespace
}  // namespace narad::delivery::testing
