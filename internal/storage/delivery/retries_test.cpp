// Delivery counts, delays and exhausted records, with their file.
#include "internal/core/model/messages/attributes.h"
#include "internal/storage/delivery/fixture_testing.h"

namespace narad::delivery {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

using testing::DeliveryTest;
using testing::kDirectory;

class Retries : public DeliveryTest {
 protected:
  void nack(Lease lease, milliseconds delay) {
    EXPECT_EQ(delivery->settle_many({SettleMode::nack, delay}, {lease}, options.visibility).at(0),
              SettleStatus::done);
  }
  void commit_delayed(std::size_t count, milliseconds delay) {
    StoredRecord record;
    record.commit_time = world.env.clock.wall_millis();
    record.attributes = encode_attributes(
        {.headers = {}, .delay = {{record.commit_time.plus(delay.count()), delay}}});
    for (std::size_t n = 0; n < count; ++n) data.special[data.payloads.size() + n] = record;
    log->commit(count);
  }
  void reopen() {
    EXPECT_TRUE(close());
    open();
  }
  const std::string file = join_path(kDirectory, kHistoryFileName);
};

TEST_F(Retries, CleanClose_KeepsCountsDelaysAndWhoAcked) {
  open();
  log->commit(4);
  const auto leases = take(4);
  ASSERT_EQ(ack(leases[0]), SettleStatus::done);
  nack(leases[1], seconds(60));
  nack(leases[2], seconds(0));
  ASSERT_TRUE(close());
  world.advance(seconds(50));
  open();
  EXPECT_TRUE(delivery->was_acked(Offset(0)));
  const auto again = take(4);
  ASSERT_EQ(again.size(), 1u);
  EXPECT_EQ(again[0].deliveries, 2u);
  EXPECT_EQ(ack(leases[3]), SettleStatus::done);
  world.advance(seconds(9));
  EXPECT_TRUE(take().empty());
  world.advance(milliseconds(1100));
  const Lease due = one();
  EXPECT_EQ(due.offset, Offset(1));
  EXPECT_EQ(due.deliveries, 2u);
}

TEST_F(Retries, Crash_NeverCountsALeaseThatWasReleased) {
  open();
  log->commit(2);
  const auto leases = take(2);
  nack(leases[0], seconds(0));
  world.advance(2 * kHistoryInterval);  // stored while the second lease is live
  ASSERT_EQ(delivery->settle_many(SettleMode::release, {leases[1]}, options.visibility).at(0),
            SettleStatus::done);
  crash();
  world.advance(options.visibility);  // the journal still has the lease
  const auto again = take(2);
  EXPECT_EQ(again.at(0).deliveries, 2u);
  EXPECT_EQ(again.at(1).deliveries, 1u);
}

TEST_F(Retries, EveryFailedWrite_LowersCountsAtMost) {
  log->commit(1);
  std::uint32_t delivered = 0;
  for (const auto call : {sim::FsCall::pwrite, sim::FsCall::rename}) {
    for (const bool power_cut : {false, true}) {
      open();
      const Lease lease = one();
      EXPECT_LE(lease.deliveries, ++delivered);
      world.disk.fail_call(call, 1, true, EIO, kHistoryFileName);
      nack(lease, seconds(0));
      world.advance(3 * kHistoryInterval);
      world.disk.clear_failures();
      world.advance(2 * kHistoryInterval);
      if (power_cut) world.disk.freeze();
      (void)close();
      if (power_cut) world.disk.power_cycle();
    }
  }
  open();
  EXPECT_EQ(one().deliveries, delivered + 1) << "each failed write was repeated";
}

TEST_F(Retries, ReadError_FailsTheOpeningAndKeepsTheCounts) {
  open();
  log->commit(1);
  nack(one(), seconds(0));
  EXPECT_TRUE(close());
  world.disk.fail_call(sim::FsCall::pread, 1, false, EIO, kHistoryFileName);
  EXPECT_FALSE(world.run(Delivery::open(world.env, config, log)));
  open();
  EXPECT_EQ(one().deliveries, 2U);
}

TEST_F(Retries, DamagedFile_CostsCountsOnlyAndIsReplaced) {
  open();
  log->commit(2);
  const auto leases = take(2);
  ASSERT_EQ(ack(leases[0]), SettleStatus::done);
  nack(leases[1], seconds(60));
  ASSERT_TRUE(close());
  ASSERT_TRUE(world.disk.corrupt(file, kConsumerHeaderBytes + 2, std::byte{1}));
  open();
  EXPECT_EQ(world.warnings(), 1u);
  EXPECT_FALSE(delivery->was_acked(Offset(0)));
  const auto again = take(2);
  ASSERT_EQ(again.size(), 1u);
  EXPECT_EQ(again[0].offset, Offset(1));
  EXPECT_EQ(again[0].deliveries, 1u);
  reopen();
  EXPECT_EQ(world.warnings(), 1u);
}

TEST_F(Retries, FileOfThisOpeningIsDamaged_RewriteRepairsIt) {
  open();
  log->commit(1);
  nack(one(), seconds(60));
  ASSERT_TRUE(world.run(delivery->flush_history()));
  ASSERT_TRUE(world.disk.corrupt(file, kConsumerHeaderBytes + 2, std::byte{1}));
  delivery->rewrite();
  world.advance(2 * kHistoryInterval);
  crash();
  EXPECT_EQ(delivery->stats().state_unreadable_total, 0u);
  EXPECT_EQ(delivery->stats().delayed, 1u);
}

TEST_F(Retries, JournalOfAcksIsDamaged_RewriteRepairsIt) {
  open();
  log->commit(3);
  for (int i = 0; i < 3; ++i) {
    ack(one());
    world.advance(seconds(1));
  }
  ASSERT_TRUE(world.disk.corrupt(join_path(config.directory, kJournalFileName),
                                 kConsumerHeaderBytes + 4, std::byte{1}));
  delivery->rewrite();
  world.advance(seconds(1));
  ConsumerStateReport report;
  const auto stored = ConsumerFiles::read(world.disk, config.directory, config.identity, report);
  EXPECT_EQ(stored.value().frontier, Offset(3));
  EXPECT_TRUE(report.unreadable.empty());
}

TEST_F(Retries, LogLostItsEnd_NewRecordsDoNotInheritCounts) {
  open();
  log->commit(2);
  for (const Lease& lease : take(2)) nack(lease, seconds(0));
  ASSERT_TRUE(close());
  log->go_back_to(1);
  open();
  log->commit(1);
  crash();
  const auto again = take(2);
  EXPECT_EQ(again.at(0).deliveries, 2u);
  EXPECT_EQ(again.at(1).deliveries, 1u);
}

TEST_F(Retries, EndOfADelay_WakesALongPoll) {
  open();
  log->commit(1);
  const Lease lease = one();
  Poll poll;
  start(poll);
  const Nanos began = world.env.clock.mono();
  nack(lease, seconds(3));
  world.run_until([&] { return poll.done; });
  EXPECT_TRUE(poll.found);
  EXPECT_EQ(poll.at - began, seconds(3));
}

TEST_F(Retries, DelayedRecords_AreNeverEarlyEvenIfNoDueTimeWasStored) {
  open();
  commit_delayed(1000, seconds(60));
  log->commit(1);
  for (int life = 0; life < 2; ++life) {
    EXPECT_EQ(offsets(1), std::vector<std::uint64_t>{1000});
    EXPECT_EQ(delivery->stats().delayed, 1000u);
    crash();
  }
  ASSERT_EQ(ack(one()), SettleStatus::done);
  Poll poll;
  const Nanos began = world.env.clock.mono();
  start(poll, seconds(90));
  world.run_until([&] { return poll.done; });
  EXPECT_NEAR((poll.at - began) / milliseconds(1), 60'000, 1);
  EXPECT_EQ(one().deliveries, 1u);
}

TEST_F(Retries, DueTimesAndRejections_AreStoredButLeftOutOfABasicHistory) {
  open();
  delivery->set_retry_rules({5});
  log->commit(1);
  commit_delayed(1, std::chrono::days(7));
  delivery->note_due_time(Offset(1),
                          *due_time(data.special[1].attributes, data.special[1].commit_time));
  Settlement reject(SettleMode::reject);
  reject.reason = "no such account";
  ASSERT_EQ(delivery->settle_many(reject, {one()}, Nanos(0)).at(0), SettleStatus::done);
  const DeliveryHistory basic = delivery->history(HistoryScope::basic);
  EXPECT_EQ(basic.counts.size(), 1u);
  EXPECT_TRUE(basic.rejections.empty());
  reopen();
  delivery->set_retry_rules({5});
  EXPECT_EQ(delivery->stats().delayed, 1u);
  EXPECT_EQ(delivery->stats().exhausted, 1u);
  options.exhausted = true;
  EXPECT_EQ(try_consume().value().records.at(0).rejection, "no such account");
}

TEST_F(Retries, PeekForDelayedRecords_FindsThoseWhoseDueTimesTheTableHasLost) {
  log->commit(3000);
  commit_delayed(1, std::chrono::days(1));
  log->commit(5);
  open();
  ASSERT_EQ(delivery->stats().delayed, 0u);
  data.latency = milliseconds(400);  // so that the backlog takes several pages
  PeekRange range;
  range.state = MessageState::delayed;
  std::vector<Offset> found;
  int pages = 0;
  for (std::optional<Offset> next = Offset(0); next && pages < 10; ++pages) {
    range.from = *next;
    const PeekPage page = world.run(delivery->peek(range)).value();
    for (const PeekedRecord& each : page.records) found.push_back(each.record.offset);
    next = page.next;
  }
  EXPECT_EQ(found, std::vector{Offset(3000)});
  EXPECT_GT(pages, 1);
  EXPECT_LT(pages, 10);
  EXPECT_EQ(delivery->stats().delayed, 1u);

  range.from = Offset(0);
  const PeekPage again = world.run(delivery->peek(range)).value();
  EXPECT_EQ(again.records.size(), 1u) << "the backlog is read only once";
}

TEST_F(Retries, Purge_SurvivesACrashOnceFlushed) {
  open();
  log->commit(10);
  const auto leases = take(3);
  ASSERT_EQ(ack(leases[1]), SettleStatus::done);
  ASSERT_TRUE(world.run(delivery->flush()));
  EXPECT_EQ(delivery->purge(Offset(8)).value(), 7u);
  EXPECT_EQ(ack(leases[0]), SettleStatus::stale);
  ASSERT_TRUE(world.run(delivery->flush()));
  crash();
  EXPECT_EQ(offsets(10), (std::vector<std::uint64_t>{8, 9}));
}

TEST_F(Retries, LeasesThatNoConsumerSaw_AreNoDeliveries) {
  open();
  delivery->set_retry_rules({1, {60'000}});
  log->commit(1);
  data.fail_in = 1;
  ASSERT_FALSE(try_consume());
  data.latency = seconds(2);
  options.visibility = seconds(1);  // the first lease expires during the read
  EXPECT_EQ(one().deliveries, 1u);
}

TEST_F(Retries, RetentionDeletesWaitingRecords_TheyAreNoLongerCounted) {
  open();
  delivery->set_retry_rules({1});
  log->commit(3);
  options.holder = std::make_shared<const Holder>();
  (void)one();
  const Lease snoozed = one(), failed = one();
  (void)delivery->settle_many({SettleMode::release, seconds(600)}, {snoozed}, Nanos(0));
  (void)delivery->settle_many(SettleMode::nack, {failed}, Nanos(0));
  ASSERT_EQ(delivery->stats().delayed + delivery->stats().exhausted, 2U);
  log->delete_below(3);
  EXPECT_EQ(delivery->stats().delayed + delivery->stats().exhausted, 0U);
  for (const SeenConsumer& holder : delivery->holders()) EXPECT_EQ(holder.load.in_flight, 0U);
}

TEST_F(Retries, LastLeaseExpires_TheRecordIsOfferedUntilItIsConfirmed) {
  int announced = 0;
  config.on_exhausted = [&announced] { ++announced; };
  open();
  delivery->set_retry_rules({1});
  log->commit(1);
  (void)one();
  world.advance(options.visibility + seconds(1));
  EXPECT_EQ(announced, 1);
  EXPECT_TRUE(take().empty());
  options.exhausted = true;
  EXPECT_EQ(one().deliveries, 1u);
  EXPECT_TRUE(take().empty());
  world.advance(options.visibility);
  EXPECT_EQ(one().offset, Offset(0));
  EXPECT_EQ(announced, 1);
  EXPECT_EQ(delivery->stats().frontier, Offset(0));
  ASSERT_TRUE(close());
}

TEST_F(Retries, DeadLetteredRecord_IsSettledButNeverAlreadyAcked) {
  open();
  delivery->set_retry_rules({1});
  log->commit(2);
  const auto leases = take(2);
  nack(leases[0], seconds(0));
  ASSERT_EQ(ack(leases[1]), SettleStatus::done);
  options.exhausted = true;
  (void)one();
  reopen();  // the offer was not confirmed
  delivery->set_retry_rules({1});
  ASSERT_EQ(ack(one()), SettleStatus::done);
  EXPECT_EQ(delivery->stats().dead_lettered_total, 1u);
  EXPECT_EQ(delivery->stats().acked_total, 0u);
  EXPECT_FALSE(delivery->was_acked(Offset(0)));
  ASSERT_TRUE(world.run(delivery->flush()));
  crash();
  EXPECT_EQ(delivery->stats().frontier, Offset(2));
  EXPECT_FALSE(delivery->was_acked(Offset(0)));
  EXPECT_TRUE(delivery->was_acked(Offset(1)));
}

}  // namespace
}  // namespace narad::delivery
