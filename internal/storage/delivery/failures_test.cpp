// What a partition knows about failing jobs: holders, reasons, snoozes and the ends of waits.
#include "internal/storage/delivery/nack_reasons.h"
#include "internal/storage/delivery/table_for_test.h"
#include "pkg/base/text.h"

namespace narad::delivery {
namespace {

using namespace std::chrono_literals;

HolderPtr holder_named(std::string client) {
  return std::make_shared<const Holder>(Holder{"ann", std::move(client), "10.0.0.7"});
}

TEST(Holders, EachEndOfALease_CountsForItsHolderForAMinute) {
  Bench b(10);
  b.table.lease_for(1, holder_named("a"));
  const std::vector<Lease> leases = b.take(4, 8s);
  b.table.lease_for(2, holder_named("b"));
  const Lease other = b.one();
  b.ack(leases[0]);
  b.ack(leases[1]);
  (void)b.table.nack(b.now, leases[2], 1h);
  (void)b.table.expire(10s);
  const std::vector<SeenConsumer> seen = b.table.holders().list(10s);
  ASSERT_EQ(seen.size(), 2U);
  EXPECT_EQ(seen[0].load, (HolderLoad{0, 200, 100, 100}));
  EXPECT_EQ(seen[1].load, (HolderLoad{1, 0, 0, 0}));
  EXPECT_EQ(b.table.describe(10s, other.offset).holder->client, "b");
  EXPECT_EQ(b.table.failures_total(), 2U);
  EXPECT_EQ(b.table.holders().list(61s).size(), 1U);
}

TEST(Holders, LateExtend_ResumesTheLeaseForItsHolder) {
  Bench b(1);
  b.table.lease_for(1, holder_named("a"));
  const Lease lease = b.one();
  ASSERT_EQ(b.table.extend_late(31s, lease, 30s), SettleStatus::done);
  EXPECT_EQ(b.table.describe(31s, lease.offset).holder->client, "a");
}

TEST(Holders, BeyondTheLimit_ALeaseHasNoHolderAndNoneGetsAnotherOne) {
  Bench b(2000);
  std::vector<Lease> leases;
  for (std::size_t i = 0; i < Holders::kHoldersMax + 2; ++i) {
    if (i > Holders::kHoldersMax) b.ack(leases[5]);
    b.table.lease_for(i + 1, holder_named(cat(i)));
    leases.push_back(b.one());
  }
  for (std::size_t i = 0; i < leases.size(); ++i) {
    if (i == 5) continue;
    const HolderPtr who = b.table.describe(b.now, leases[i].offset).holder;
    EXPECT_EQ(who ? who->client : "", i == Holders::kHoldersMax ? "" : cat(i));
  }
}

TEST(NackReasons, EqualTextsTakeLittleRoom_AndBeyondTheLimitsTheOldestAreForgotten) {
  constexpr std::uint64_t kJobs = 30'000;
  const auto budget = std::make_shared<MemoryBudget>(MemoryBudget{1});
  NackReasons equal(nullptr), distinct(nullptr), limited(budget);
  const std::string text(240, 'x');
  for (std::uint64_t i = 0; i < kJobs; ++i) {
    equal.put(Offset(i), text);
    distinct.put(Offset(i), cat(text, i));
    limited.put(Offset(i), text);
  }
  EXPECT_EQ(equal.all().size(), kJobs);
  EXPECT_EQ(distinct.find(Offset(0)), "");
  EXPECT_EQ(distinct.find(Offset(10'000)), text + "10000");
  EXPECT_EQ(limited.all().size(), NackReasons::kOwnReasons);
  limited.put(Offset(kJobs - 1), "again");
  EXPECT_EQ(limited.find(Offset(kJobs - 1)), "again");
  limited.erase({Offset(0), Offset(UINT64_MAX)});
  EXPECT_EQ(budget->used, 0U);
}

TEST(LeaseTable, Snooze_UsesNoDeliveryAndKeepsTheOrderOfOneLeaseAtATime) {
  Bench b(2);
  b.caps.in_flight_max = 1;
  b.table.set_rules({1, {}});
  for (int n = 0; n < 3; ++n) {
    const Lease lease = b.one();
    EXPECT_EQ(lease.offset, Offset(0));
    EXPECT_EQ(lease.deliveries, 1U);
    ASSERT_EQ(b.table.snooze(b.now, lease, b.now + 5s), SettleStatus::done);
    EXPECT_EQ(b.table.snooze(b.now, lease, b.now + 1h), SettleStatus::stale);
    b.now += 4s;
    EXPECT_TRUE(b.take(1).empty());
    b.now += 1s;
  }
  EXPECT_EQ(b.table.failures_total(), 0U);
}

TEST(LeaseTable, RecordThatHasWaited_IsDueOnlySinceTheEndOfItsWait) {
  Bench b(2);
  (void)b.table.nack(b.now, b.one(), 60s);
  (void)b.table.expire(70s);
  const LongestDue due = b.table.longest_due(b.bounds, true);
  EXPECT_EQ(due.since, 60s);
  EXPECT_EQ(due.record, Offset(1));
}

}  // namespace
}  // namespace narad::delivery
