#include "internal/storage/delivery/journal/stored_leases.h"

#include <gmock/gmock.h>

#include "internal/storage/delivery/fixture_testing.h"

namespace narad::delivery::testing {
namespace {

using namespace std::chrono_literals;

class LastingLeases : public DeliveryTest {
 protected:
  using Numbers = std::vector<std::uint64_t>;
  void begin(std::uint64_t records) {
    log->commit(records);
    open();
  }
  void restart(Nanos down = 0s) {
    ASSERT_TRUE(close());
    world.advance(down);
    open();
  }
  std::optional<Bytes> journal() { return world.disk.seen_bytes(path); }
  // Restarts with a journal that is older than the other files.
  void restart_with(const Bytes& file) {
    ASSERT_TRUE(close());
    ASSERT_TRUE(replace_file(world.disk, path, file));
    open();
  }
  void change(std::uint64_t offset, std::optional<std::chrono::milliseconds> delay) {
    EXPECT_EQ(delivery->change({{}, {Offset(offset)}, delay}).value(), 1u);
    EXPECT_TRUE(world.run(delivery->stored_leases().commit(Deadline::after(world.env, 1s))));
  }
  // Returns the deliveries and the other receives of the next record.
  Numbers counts() {
    const LeasedRecord next = try_consume().value().records.at(0);
    return {next.deliveries, next.uncounted};
  }

  const std::string path = join_path(kDirectory, kLeasesFileName);
};

TEST_F(LastingLeases, QuickJobs_WriteNoJournal) {
  begin(20);
  for (int n = 0; n < 20; ++n) {
    const Lease lease = one();
    world.advance(990ms);
    ack(lease);
  }
  restart();
  EXPECT_FALSE(journal());
}

TEST_F(LastingLeases, Restart_KeepsTheHandleTheCountAndTheEnd) {
  begin(2);
  const auto held = take(2);
  restart(10s);
  EXPECT_EQ(ack(held[0]), SettleStatus::done);
  world.advance(19s);
  EXPECT_EQ(offsets(1), Numbers{});
  world.advance(2s);
  EXPECT_EQ(counts(), (Numbers{2, 0}));
}

TEST_F(LastingLeases, OutageOutlastsTheLease_ItsHolderCanStillExtendIt) {
  begin(1);
  const Lease held = one();
  restart(1h);
  world.advance(4s);
  delivery->stored_leases().seal();
  world.advance(1h);
  delivery->stored_leases().unseal();
  EXPECT_EQ(delivery->extend(held, 30s), SettleStatus::done);
}

TEST_F(LastingLeases, ExtendWithoutALength_OnlyMovesTheEndLater) {
  options.visibility = 1h;
  begin(1);
  const Lease held = one();
  EXPECT_EQ(delivery->settle_many(SettleMode::extend, {held}, 30s).at(0), SettleStatus::done);
  restart();
  world.advance(59min);
  EXPECT_EQ(delivery->settle_many(SettleMode::extend, {held}, 5min).at(0), SettleStatus::done);
  world.advance(4min);
  EXPECT_EQ(offsets(1), Numbers{});
  world.advance(2min);
  EXPECT_EQ(offsets(1), Numbers{0});
}

TEST_F(LastingLeases, Crash_OnlyALeaseThatWasExtendedSinceCanFail) {
  begin(2);
  const auto held = take(2);
  // Service has resumed since this final entry.
  delivery->stored_leases().seal();
  world.advance(1s);
  delivery->stored_leases().unseal();
  world.advance(1s);
  crash();
  EXPECT_EQ(delivery->extend(held[1], 60s), SettleStatus::done);
  restart();
  world.advance(40s);
  EXPECT_EQ(counts(), (Numbers{1, 1}));
  world.advance(21s);
  EXPECT_EQ(counts(), (Numbers{2, 0}));
}

TEST_F(LastingLeases, JournalIsOlderThanANack_TheBackoffStays) {
  begin(1);
  change(0, 0ms);
  const Lease held = one();
  world.advance(2s);
  const Bytes old = journal().value();
  delivery->settle_many({SettleMode::nack, 1h}, {held}, 0s);
  restart_with(old);
  world.advance(59min);
  EXPECT_EQ(offsets(1), Numbers{});
  world.advance(2min);
  EXPECT_EQ(counts(), (Numbers{2, 0}));
}

TEST_F(LastingLeases, OfferOfAFollower_LeavesTheLeasesThatWereGrantedMeanwhile) {
  config.replicated = true;
  begin(3);
  const Lease own = one();
  DecodedLeases offer{Readability::intact, {}, config.identity, {4, 9}, {}};
  offer.state.leases = {{Offset(0), 0, 41, 1, 60'000}, {Offset(1), 0, 42, 1, 60'000}};
  delivery->stored_leases().take_offer(offer);
  delivery->stored_leases().begin_epoch(5);
  EXPECT_EQ(offsets(3), Numbers{2});
  EXPECT_EQ(ack(own), SettleStatus::done);
  EXPECT_EQ(ack({Offset(1), LeaseNonce(42)}), SettleStatus::done);
}

// The follower was the owner meanwhile, and took a late extend of the lease that ran out here.
TEST_F(LastingLeases, OfferContinuesALeaseThatWasCountedAsEnded_ItIsResumed) {
  config.replicated = true;
  begin(2);
  delivery->stored_leases().set_collecting(true);
  (void)delivery->adopt({}, {{{Offset(0), 1}, {Offset(1), 2}}, {}});
  DecodedLeases offer{Readability::intact, {}, config.identity, {4, 9}, {}};
  offer.state.leases = {{Offset(0), 0, 41, 1, 60'000}, {Offset(1), 0, 42, 1, 60'000}};
  delivery->stored_leases().take_offer(offer);
  delivery->stored_leases().set_collecting(false);
  delivery->stored_leases().begin_epoch(5);
  EXPECT_EQ(offsets(2), Numbers{1}) << "a later delivery of the second record has ended";
  EXPECT_EQ(ack({Offset(0), LeaseNonce(41)}), SettleStatus::done);
}

TEST_F(LastingLeases, OfferArrivesAfterANack_TheLeaseStaysEnded) {
  config.replicated = true;
  begin(1);
  DecodedLeases offer{Readability::intact, {}, config.identity, {4, 9}, {}};
  offer.state.leases = {{Offset(0), 0, 41, 1, 60'000}};
  delivery->stored_leases().take_offer(offer);
  const Lease held{Offset(0), LeaseNonce(41)};
  ASSERT_EQ(delivery->nack(held), SettleStatus::done);
  offer.version = {4, 10};
  delivery->stored_leases().take_offer(offer);
  delivery->stored_leases().begin_epoch(5);
  EXPECT_EQ(delivery->stats().in_flight, 0U);
}

TEST_F(LastingLeases, OfferArrivesAfterTheSeal_TheExpiryOfItsLeaseStillCounts) {
  config.replicated = true;
  begin(1);
  delivery->stored_leases().seal();
  DecodedLeases offer{Readability::intact, {}, config.identity, {4, 9}, {}};
  offer.state.is_final = true;
  offer.state.leases = {{Offset(0), 0, 41, 1, 2'000}};
  delivery->stored_leases().take_offer(offer);
  delivery->stored_leases().begin_epoch(5);
  world.advance(1s);
  restart();
  world.advance(10s);
  EXPECT_EQ(counts(), (Numbers{2, 0}));
}

TEST_F(LastingLeases, RescheduleInAnOffer_OutlastsAnOlderHistoryThatArrivesLater) {
  config.replicated = true;
  begin(1);
  DecodedLeases offer{Readability::intact, {}, config.identity, {4, 9}, {}};
  offer.state.dues = {{{Offset(0), 0, 3'600'000, true, 1}, world.env.clock.wall_millis()}};
  delivery->stored_leases().take_offer(offer);
  (void)delivery->adopt({}, {{{Offset(0), 0, 0, true, 1}}, {}});
  delivery->stored_leases().begin_epoch(5);
  EXPECT_EQ(offsets(1), Numbers{});
  world.advance(1h);
  EXPECT_EQ(counts(), (Numbers{1, 1}));
}

TEST_F(LastingLeases, DelayedRecordBeforeAResumedLease_CountsAsDelayed) {
  config.replicated = true;
  begin(2);
  DecodedLeases offer{Readability::intact, {}, config.identity, {4, 9}, {}};
  offer.state.leases = {{Offset(1), 0, 42, 1, 60'000}};
  delivery->stored_leases().take_offer(offer);
  delivery->stored_leases().begin_epoch(5);
  delivery->note_due_time(Offset(0), world.env.clock.wall_millis().plus(3'600'000));
  EXPECT_EQ(delivery->stats().delayed, 1u);
  EXPECT_EQ(offsets(2), Numbers{});
}

TEST_F(LastingLeases, JournalCannotBeWritten_ConsumersGoOn) {
  begin(2);
  ASSERT_TRUE(world.disk.mkdir(path + ".tmp"));
  const Lease held = one();
  world.advance(3s);
  EXPECT_EQ(world.warnings(), 1u);
  EXPECT_EQ(ack(held), SettleStatus::done);
  EXPECT_EQ(offsets(1), Numbers{1});
}

TEST_F(LastingLeases, RevokedCall_KeepsTheOrderAndCountsNothing) {
  begin(5);
  (void)one();
  options.call = 7;
  ASSERT_EQ(take(3).size(), 3u);
  restart();
  delivery->revoke({{7}, {}});
  options.call = 8;
  options.visibility = 1s;
  EXPECT_EQ(offsets(2), (Numbers{1, 2}));
  world.advance(2s);
  for (int repeat = 0; repeat < 2; ++repeat) delivery->revoke({{8}, {}});
  EXPECT_EQ(counts(), (Numbers{1, 0}));
  EXPECT_EQ(offsets(9), (Numbers{2, 3, 4}));
}

TEST_F(LastingLeases, RepeatedAttempt_IsNotRevokedWithItsFirstCall) {
  config.ordered = true;
  begin(1);
  options.call = options.attempt.id = 7;
  const Lease held = one();
  options.attempt.repeats = true;
  ASSERT_EQ(one(), held);
  crash();
  delivery->revoke({{7}, {held}});
  EXPECT_EQ(ack(held), SettleStatus::done);
}

TEST_F(LastingLeases, AttemptOfALocalConsumeThatWasNotRepeated_IsRevokedByTheNextOwner) {
  config.ordered = true;
  begin(1);
  options.attempt.id = 7;
  const Lease held = one();
  crash();
  delivery->revoke({{}, {held}});
  EXPECT_EQ(counts(), (Numbers{1, 0}));
}

TEST_F(LastingLeases, Release_CountsAsAReceiveAcrossARestart) {
  begin(1);
  delivery->settle_many(SettleMode::release, {one()}, 0s);
  restart();
  EXPECT_EQ(counts(), (Numbers{1, 1}));
}

TEST_F(LastingLeases, DeleteAndReschedule_WriteNoHistoryAndSurviveCrashes) {
  begin(3);
  const StateChanges before = delivery->changes();
  change(0, 1h);
  world.advance(5s);
  change(1, std::nullopt);
  EXPECT_EQ(delivery->changes(), before);
  EXPECT_FALSE(world.disk.seen_bytes(join_path(kDirectory, kHistoryFileName)));
  crash();
  change(2, std::nullopt);  // which writes the whole journal again
  crash();
  restart();
  EXPECT_EQ(decode_leases(journal().value(), 0).state, LeaseState());
  EXPECT_EQ(offsets(3), Numbers{});
  world.advance(1h);
  EXPECT_EQ(offsets(3), Numbers{0});
}

TEST_F(LastingLeases, ForcedReschedule_CannotBeUndoneByALateExtend) {
  begin(1);
  const Lease held = one();
  ASSERT_TRUE(delivery->change({{}, {held.offset}, 0ms, true}));
  restart();
  EXPECT_EQ(delivery->settle_late(SettleMode::extend, held, 1h), SettleStatus::stale);
  EXPECT_EQ(counts(), (Numbers{1, 1}));
  world.advance(1h);
  EXPECT_EQ(delivery->settle_late(SettleMode::extend, held, 1h), SettleStatus::stale)
      << "after the next lease has run out";
}

TEST_F(LastingLeases, ForcedRescheduleBeyondALoweredLimit_IsRefusedWithTheLeaseIntact) {
  begin(1);
  ASSERT_EQ(delivery->nack(one()), SettleStatus::done);
  const Lease held = one();
  delivery->set_retry_rules({1});
  EXPECT_EQ(delivery->change({{}, {held.offset}, 0ms, true}).error().code(), Errc::conflict);
  EXPECT_EQ(ack(held), SettleStatus::done);
}

TEST_F(LastingLeases, OutOfService_NoLeaseExpires) {
  bool serves = true;
  Event began(world.env);
  config.is_in_service = [&serves] { return serves; };
  config.service_began = &began;
  begin(1);
  const Lease held = one();
  serves = false;
  delivery->stored_leases().update_expiry();
  world.advance(1h);
  restart();
  world.advance(1h);
  serves = true;
  began.notify_all();
  world.advance(4s);
  EXPECT_EQ(delivery->extend(held, 1s), SettleStatus::done);
  world.advance(2s);
  EXPECT_EQ(counts(), (Numbers{2, 0}));
  ASSERT_TRUE(close());
  config.is_in_service = {};
}

TEST_F(LastingLeases, ResumedLeaseRunsOutBeforeAnyCall_ItsBackoffApplies) {
  config.backoff = {600'000};
  begin(1);
  (void)one();
  restart();
  world.advance(5min);
  EXPECT_EQ(offsets(1), Numbers{});
  world.advance(10min);
  EXPECT_EQ(offsets(1), Numbers{0});
}

TEST_F(LastingLeases, ExactVisibility_OnlyANackGetsTheBackoff) {
  config.backoff = {600'000};
  config.exact_visibility = true;
  begin(1);
  (void)one();
  restart();
  world.advance(1min);
  EXPECT_EQ(delivery->nack(one()), SettleStatus::done);
  world.advance(9min);
  EXPECT_EQ(offsets(1), Numbers{});
  world.advance(2min);
  EXPECT_EQ(offsets(1), Numbers{0});
}

TEST_F(LastingLeases, LateExtendOfALeaseThatFollowsAReschedule_SurvivesACrash) {
  begin(2);
  change(0, 0ms);
  const Lease held = one();
  world.advance(31s);
  ASSERT_EQ(delivery->settle_late(SettleMode::extend, held, 1h), SettleStatus::done);
  world.advance(5s);
  crash();
  EXPECT_EQ(ack(held), SettleStatus::done);
}

TEST_F(LastingLeases, LateExtendAfterAnExcusedExpiry_IsNoFurtherReceive) {
  begin(1);
  const Lease held = one();
  world.advance(2s);
  crash();
  world.advance(1min);
  ASSERT_EQ(delivery->settle_late(SettleMode::extend, held, 1s), SettleStatus::done);
  world.advance(2s);
  EXPECT_EQ(counts(), (Numbers{2, 0}));
}

TEST_F(LastingLeases, LastOrderedLeaseIsDamaged_ItIsNotTakenForATornWrite) {
  config.ordered = true;
  begin(2);
  ack(one());
  (void)one();
  const std::size_t end = journal().value().size();
  world.advance(2s);
  Bytes damaged = journal().value();
  damaged[end - 1] ^= std::byte{1};
  restart_with(damaged);
  EXPECT_TRUE(delivery->stored_leases().why_blocked());
}

TEST_F(LastingLeases, HeldForARedrive_GoesToNoConsumerAndIsNotStored) {
  begin(2);
  const Lease held = one();
  StoredRecord record;
  EXPECT_FALSE(delivery->hold(record, 1h));
  record.offset = held.offset.next();
  ASSERT_TRUE(delivery->hold(record, 1h));
  EXPECT_EQ(offsets(1), Numbers{});
  restart();
  EXPECT_EQ(counts(), (Numbers{1, 0}));
}

TEST_F(LastingLeases, OnlyCopyOfAnOrderedJournalIsDamaged_NothingIsLeasedForATimeout) {
  config.ordered = true;
  begin(1);
  (void)one();
  restart_with(Bytes(100));
  world.advance(20s);
  restart();
  EXPECT_THAT(delivery->stored_leases().why_blocked().value().text(),
              ::testing::HasSubstr("delivers nothing for 10s"));
  EXPECT_EQ(world.disk.seen_bytes(join_path(kDirectory, kUnreadableLeasesFileName)), Bytes(100));
  world.advance(10s);
  EXPECT_FALSE(delivery->stored_leases().why_blocked());
  EXPECT_EQ(offsets(1), Numbers{0});
}

}  // namespace
}  // namespace narad::delivery::testing
