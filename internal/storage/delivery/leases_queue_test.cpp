// LeaseTable: waiting records, late settlements, rejects and purges.
#include <algorithm>
#include <array>

#include "internal/storage/delivery/consumer_state.h"
#include "internal/storage/delivery/table_for_test.h"
#include "pkg/sim/rng.h"

namespace narad::delivery {
namespace {

using namespace std::chrono_literals;

void reopen_table(Bench& b) {
  const Bytes file = encode_history(1, UnixMillis(0), b.table.history(b.now, HistoryScope::full));
  const RetryRules rules = b.table.rules();
  b.table = LeaseTable(b.table.positions(), LeaseNonce(50'000));
  b.table.restore(b.now, decode_history(file).history);
  b.table.set_rules(rules);
  b.table.check_invariants();
}

void ack_records(Bench& b, int count) {
  for (int n = 0; n < count; ++n) ASSERT_EQ(b.ack(b.one()), SettleStatus::done);
}

TEST(LeaseTable, WaitingRecord_NeverStopsThoseBehindIt) {
  Bench b(100);
  b.caps = {4, 4};
  (void)b.table.nack(b.now, b.one(), 60s);
  ack_records(b, 50);
  b.now = 60s;
  EXPECT_EQ(b.one().offset, Offset(0));
  // Once it is leased again, the limit counts the acks from there on.
  int acked = 0;
  for (; b.table.ready(b.now, b.bounds, b.caps) > 0; ++acked) ack_records(b, 1);
  EXPECT_EQ(acked, 3) << "and the last of the 50";
}

TEST(LeaseTable, AcksBehindAWaitThatEndedWhileClosed_DoNotStopThePartition) {
  Bench b(100, {Offset(0), {{Offset(2), Offset(50)}}});
  b.caps = {4, 4};
  EXPECT_EQ(b.offsets(4), (Offsets{0, 1, 50, 51}));
}

TEST(LeaseTable, OneLease_KeepsOrderThroughABackoffButNotBehindADelay) {
  Bench b(3);
  b.caps.in_flight_max = 1;
  b.table.set_rules({0, {1000}});
  b.table.delay(Offset(0), 60s);
  (void)b.table.nack(b.now, b.one());
  EXPECT_TRUE(b.take(1).empty());
  EXPECT_EQ(b.last, ReserveOutcome::keeping_order);
  b.now = 1s;
  EXPECT_EQ(b.offsets(1), Offsets{1});
}

TEST(LeaseTable, Backoff_GrowsUpToItsMaximum) {
  Bench b(1);
  b.table.set_rules({0, {1000, 250, 10'000}});
  for (const Nanos wait : {1000ms, 2500ms, 6250ms, 10'000ms, 10'000ms}) {
    (void)b.table.nack(b.now, b.one());
    ASSERT_EQ(b.table.next_expiry(), b.now + wait);
    b.now += wait;
  }
}

TEST(LeaseTable, LateExtend_NeedsAFreeRecordAndLateAckDoesNot) {
  Bench b(1);
  const Lease first = b.one();
  b.now += kVisibility;
  ASSERT_EQ(b.table.extend_late(b.now, first, 5s), SettleStatus::done);
  EXPECT_TRUE(b.take(1).empty());
  b.now += 5s;
  const Lease second = b.one();
  EXPECT_EQ(second.deliveries, 2u);
  EXPECT_EQ(b.table.extend_late(b.now, first, 5s), SettleStatus::stale);
  EXPECT_EQ(b.table.ack_late(b.now, first.offset), SettleStatus::done);
  EXPECT_EQ(b.ack(second), SettleStatus::stale);
  EXPECT_EQ(b.table.ack_late(b.now, first.offset), SettleStatus::stale);
  EXPECT_TRUE(b.table.was_acked(first.offset));
}

TEST(LeaseTable, LateExtend_UndoesAnExpiryButNeverANack) {
  Bench b(1);
  b.table.set_rules({2, {60'000}});
  const Lease lease = b.one();
  b.now += kVisibility;
  ASSERT_EQ(b.table.extend_late(b.now, lease, 5s), SettleStatus::done) << "during its backoff";
  ASSERT_EQ(b.table.nack(b.now, lease), SettleStatus::done);
  EXPECT_EQ(b.table.extend_late(b.now, lease, 5s), SettleStatus::stale);
  b.now += 60s;
  ASSERT_EQ(b.table.extend_late(b.now, lease, 5s), SettleStatus::done);
  ASSERT_EQ(b.table.nack(b.now, lease), SettleStatus::done);
  ASSERT_EQ(b.table.exhausted(), 0u) << "it was delivered once";
  b.now += 60s;
  ASSERT_EQ(b.table.nack(b.now, b.one()), SettleStatus::done);
  EXPECT_EQ(b.table.exhausted(), 1u);
  EXPECT_EQ(b.table.extend_late(b.now, lease, 5s), SettleStatus::stale);
}

TEST(LeaseTable, LateExtend_UndoesNoReleaseAndNoReschedule) {
  Bench b(2);
  const std::vector<Lease> leases = b.take(2);
  b.now += kVisibility;
  ASSERT_EQ(b.table.extend_late(b.now, leases[0], 5s), SettleStatus::done);
  ASSERT_EQ(b.table.pass(b.now, leases[0]), SettleStatus::done);
  ASSERT_EQ(b.table.reschedule(b.now, leases[1].offset, b.now), RescheduleStatus::done);
  for (const Lease& lease : leases)
    EXPECT_EQ(b.table.extend_late(b.now, lease, 5s), SettleStatus::stale);
  const std::vector<Lease> later = b.take(2);
  b.now += kVisibility;
  for (const Lease& lease : leases)
    EXPECT_EQ(b.table.extend_late(b.now, lease, 5s), SettleStatus::stale);
  for (const Lease& lease : later)
    EXPECT_EQ(b.table.extend_late(b.now, lease, 5s), SettleStatus::done);
}

TEST(LeaseTable, LateAck_IsRefusedOnlyWhileTheDeadLetterIsBeingStored) {
  Bench b(3);
  b.table.set_rules({1});
  const std::vector<Lease> leases = b.take(3);
  b.now += kVisibility;
  std::vector<Lease> storing;
  (void)b.table.reserve_exhausted(b.now, {Offset(0), Offset(3)}, 30s, 2, storing);
  EXPECT_EQ(b.table.ack_late(b.now, leases[0].offset), SettleStatus::stale);
  EXPECT_EQ(b.ack(storing.at(0)), SettleStatus::done);
  EXPECT_TRUE(b.table.discard(b.now, leases[1].offset));
  EXPECT_EQ(b.table.ack_late(b.now, leases[2].offset), SettleStatus::done);
}

TEST(LeaseTable, RevocationWhileTheDeadLetterIsStored_TakesEffectOnlyIfThatFails) {
  Bench b(2);
  b.table.set_rules({1});
  const std::vector<Lease> unseen = b.take(2);
  b.now += 24h;
  std::vector<Lease> storing;
  (void)b.table.reserve_exhausted(b.now, {Offset(0), Offset(2)}, 30s, 2, storing);
  b.table.revoke(b.now, {{}, unseen});
  EXPECT_TRUE(b.take(2).empty());
  EXPECT_EQ(b.ack(storing.at(0)), SettleStatus::done);
  EXPECT_EQ(b.table.release(b.now, storing.at(1)), SettleStatus::done);
  const std::vector<Lease> again = b.take(2);
  ASSERT_EQ(again.size(), 1U);
  EXPECT_EQ(again[0].offset, Offset(1));
  EXPECT_EQ(again[0].deliveries, 1U);
}

TEST(LeaseTable, Rejects_AreLimitedAndEndWithTheDeadLetterTopic) {
  Bench b(kRejectionsMax + 1);
  b.caps.in_flight_max = kRejectionsMax + 1;
  b.table.set_rules({5});
  const std::vector<Lease> leases = b.take(kRejectionsMax + 1);
  for (const Lease& lease : leases) {
    ASSERT_EQ(b.table.reject(b.now, lease, "bad"),
              lease == leases.back() ? SettleStatus::refused : SettleStatus::done);
  }
  EXPECT_EQ(b.ack(leases.back()), SettleStatus::done);
  EXPECT_EQ(b.table.extend_late(b.now, leases[0], 1s), SettleStatus::stale);
  b.table.set_rules({});
  EXPECT_EQ(b.one().deliveries, 2u);
  EXPECT_EQ(b.table.rejection(Offset(0)), nullptr);
}

TEST(LeaseTable, TooManyWait_StopsFirstDeliveriesUntilOneIsDue) {
  Bench b(kWaitingMessagesMax + 5);
  for (std::uint64_t at = 0; at <= kWaitingMessagesMax; ++at) {
    b.table.delay(Offset(at), at == 7 ? 1s : 1h);
  }
  EXPECT_EQ(b.table.delayed(), kWaitingMessagesMax);
  std::vector<Lease> out;
  EXPECT_EQ(b.table.reserve(b.now, b.bounds, b.caps, 1s, 1, out), ReserveOutcome::too_many_wait);
  EXPECT_EQ(b.table.reserve(1s, b.bounds, b.caps, 1s, 2, out), ReserveOutcome::leased);
  EXPECT_EQ(out.size(), 2u);
}

TEST(LeaseTable, RescheduledRecords_KeepTheirCountsAndTheirMarksUntilTheyAreSettled) {
  Bench b(4);
  const std::vector<Lease> held = b.take(2);
  b.table.nack(b.now, held[0], 1h);
  b.table.delay(Offset(2), 1h);
  EXPECT_EQ(b.table.reschedule(b.now, Offset(1), 0s), RescheduleStatus::leased);
  for (const std::uint64_t at : {0, 2})
    EXPECT_EQ(b.table.reschedule(b.now, Offset(at), b.now), RescheduleStatus::done);
  EXPECT_EQ(b.table.reschedule(b.now, Offset(3), 9600h), RescheduleStatus::done);
  b.table.delay(Offset(2), 1h);
  EXPECT_EQ(b.offsets(9).size(), 2u);
  const std::vector<DeliveryCount> counts{
      {Offset(0), 1, 0, true}, {Offset(2), 0, 0, true}, {Offset(3), 0, 31'536'000'000, true}};
  EXPECT_EQ(b.table.history(b.now, HistoryScope::full).counts, counts);

  for (const std::uint64_t at : {2, 3}) EXPECT_TRUE(b.table.discard(b.now, Offset(at)));
  EXPECT_FALSE(b.table.discard(b.now, Offset(2)) || b.table.was_acked(Offset(2)));
  EXPECT_EQ(b.table.reschedule(b.now, Offset(3), 0s), RescheduleStatus::settled);
  EXPECT_EQ(b.table.history(b.now, HistoryScope::full).counts.size(), 1u);
  b.table.check_invariants();
}

// Every operation, against one cell for each record.
class QueueModel {
 public:
  explicit QueueModel(std::uint64_t seed) : random_(seed) { b_.table.set_rules({1000}); }

  void step() {
    b_.now += std::chrono::milliseconds(random_.below(400));
    // A restored record counts as fresh, unless the table has passed it while it was delayed.
    for (std::uint64_t i = 0; i < b_.table.fresh().value(); ++i) {
      if (cells_[i].delayed) cells_[i].restored = false;
    }
    for (Cell& each : cells_) each.delayed = each.due > b_.now;
    const Offset at(random_.below(cells_.size()));
    Cell& cell = cells_[at.value()];
    const bool live = b_.now < cell.leased_until;
    const std::uint64_t dice = random_.below(100);
    if (dice < 30) {
      take();
    } else if (dice < 45) {
      ASSERT_EQ(b_.table.nack(b_.now, cell.lease, 3s) == SettleStatus::done, live);
      if (live) cell.leased_until = 0s, cell.due = b_.now + 3s;
    } else if (dice < 55) {
      ASSERT_EQ(b_.table.reject(b_.now, cell.lease, "") == SettleStatus::done, live);
      if (live) cell.leased_until = 0s, cell.rejected = true;
    } else if (dice < 62) {
      ASSERT_EQ(b_.table.ack_late(b_.now, at) == SettleStatus::done, !cell.settled);
      cell = {.settled = true};
    } else if (dice < 90) {
      const bool may = !cell.settled && !live && !cell.rejected && cell.due <= b_.now;
      const Lease lease{at, LeaseNonce(++late_nonces_)};
      ASSERT_EQ(b_.table.extend_late(b_.now, lease, 2s) == SettleStatus::done, may);
      if (may) cell = {lease, b_.now + 2s, std::max<std::uint32_t>(cell.deliveries, 1)};
    } else if (dice < 98) {
      b_.table.expire(b_.now);
      reopen_table(b_);
      for (Cell& each : cells_) {
        // A lease that is lost with the table does not count.
        if (b_.now < std::exchange(each.leased_until, 0s)) --each.deliveries;
        each.restored = true;
      }
      turns_ = {};
    } else {
      purge(Offset(at.value() / 4));
    }
    b_.table.check_invariants();
  }

 private:
  struct Cell {
    Lease lease{Offset(1000)};
    Nanos leased_until{0};
    std::uint32_t deliveries = 0;
    Nanos due{0};
    bool rejected = false;
    bool settled = false;
    bool restored = false;  // by the last reopening, and not delivered since
    bool delayed = false;   // during the last step
  };

  void take() {
    TurnModel::Free free;
    for (std::uint64_t at = 0; at < cells_.size(); ++at) {
      const Cell& cell = cells_[at];
      if (!cell.settled && !cell.rejected && std::max(cell.leased_until, cell.due) <= b_.now)
        free[at] = cell.restored ? 0 : cell.deliveries;
    }
    Offsets expected;
    while (!free.empty() && expected.size() < 3) {
      expected.push_back(turns_.next(free));
      turns_.take(free, expected.back());
      free.erase(expected.back());
    }
    Offsets taken;
    for (const Lease& lease : b_.take(3, 2s)) {
      taken.push_back(lease.offset.value());
      Cell& cell = cells_[taken.back()];
      cell = {lease, b_.now + 2s, cell.deliveries + 1};
    }
    ASSERT_EQ(taken, expected);
  }

  void purge(Offset end) {
    std::uint64_t unsettled = 0;
    for (std::uint64_t at = 0; at < end.value(); ++at) {
      unsettled += std::exchange(cells_[at], {.settled = true}).settled ? 0 : 1;
    }
    ASSERT_EQ(b_.table.purge(end), unsettled);
  }

  sim::Rng random_;
  std::array<Cell, 40> cells_{};
  Bench b_{40};
  TurnModel turns_;
  std::uint64_t late_nonces_ = 0;
};

TEST(LeaseTable, RandomQueueOperations_AgreeWithAModel) {
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    QueueModel model(seed);
    for (int step = 0; step < 300; ++step) ASSERT_NO_FATAL_FAILURE(model.step()) << "seed " << seed;
  }
}

}  // namespace
}  // namespace narad::delivery
