#include "internal/storage/delivery/ordered/key_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "internal/storage/delivery/table_for_test.h"
#include "pkg/sim/rng.h"

namespace narad::delivery {
namespace {

using namespace std::chrono_literals;

// A log whose record at each offset has that letter of `log` as its key.
struct KeyBench : Bench {
  explicit KeyBench(std::string keys_of_log) : Bench(keys_of_log.size()), log(keys_of_log) {
    table.report_to(changes);
    for (std::size_t i = 0; i < log.size(); ++i) keys.add(Offset(i), hash_at(i));
  }
  std::uint64_t hash_at(std::size_t i) const { return static_cast<unsigned char>(log[i]); }
  void follow() {
    table.follow(now, bounds);
    for (const TableChange& change : std::exchange(changes, {})) keys.follow(change);
  }
  Offsets lease(std::size_t count) {
    follow();
    std::vector<Lease> out;
    keys.reserve(now + kVisibility, count, out);
    table.check_invariants();
    Offsets offsets;
    for (const Lease& one : out) {
      offsets.push_back(one.offset.value());
      held[one.offset.value()] = one;
    }
    return offsets;
  }
  Lease end(std::uint64_t offset) { return held.extract(offset).mapped(); }

  std::string log;
  std::vector<TableChange> changes;
  KeyTable keys{table};
  std::map<std::uint64_t, Lease> held;
};

TEST(KeyTable, Batch_IsAPrefixOfEachKeyAndEndsBeforeAWaitingRecord) {
  KeyBench b("abaaab");
  b.table.delay(Offset(3), 1s);
  EXPECT_EQ(b.lease(10), (Offsets{0, 2, 1, 5}));
  for (const std::uint64_t offset : {0, 2}) b.ack(b.end(offset));
  EXPECT_EQ(b.lease(10), Offsets());
  b.now = 1s;
  EXPECT_EQ(b.lease(2), (Offsets{3, 4}));
}

TEST(KeyTable, MessageThatAlwaysFails_GetsEverySecondTurn) {
  KeyBench b("abcd");
  Offsets order;
  for (int n = 0; n < 7; ++n) {
    order.push_back(b.lease(1).at(0));
    if (order.back() == 0) (void)b.table.nack(b.now, b.end(0));
  }
  EXPECT_EQ(order, (Offsets{0, 0, 1, 0, 2, 0, 3}));
}

TEST(KeyTable, Retention_UnlocksTheKeysOfDeletedRecords) {
  KeyBench b("aaa");
  ASSERT_EQ(b.lease(1), Offsets{0});
  b.bounds.oldest = Offset(2);
  EXPECT_EQ(b.lease(5), Offsets{2});
}

TEST(KeyTable, RecordsWithoutAKey_ShareNoLock) {
  StoredRecord first, second;
  second.offset = Offset(1);
  EXPECT_NE(key_hash(first), key_hash(second));
  first.key = second.key = "k";
  EXPECT_EQ(key_hash(first), key_hash(second));
}

// Checks order and progress against a plain list of the unsettled records.
TEST(KeyTable, RandomSettlements_NeverPassAnEarlierRecordAndLeaveNoKeyIdle) {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    sim::Rng random(seed);
    std::string log;
    std::set<std::uint64_t> open;
    for (std::uint64_t i = 0; i < 200; ++i) {
      log += static_cast<char>('a' + random.below(6));
      open.insert(i);
    }
    KeyBench b(log);
    while (!open.empty()) {
      std::set<char> locked;
      for (const auto& [offset, lease] : b.held) locked.insert(log[offset]);
      const Offsets batch = b.lease(random.range(1, 4));
      for (const std::uint64_t offset : batch) ASSERT_FALSE(locked.contains(log[offset]));
      for (const std::uint64_t earlier : open) {
        ASSERT_TRUE(!batch.empty() || locked.contains(log[earlier]));
        for (const std::uint64_t offset : batch) {
          ASSERT_TRUE(earlier >= offset || log[earlier] != log[offset] ||
                      std::ranges::count(batch, earlier) == 1);
        }
      }
      for (std::uint64_t n = random.below(4); n > 0 && !b.held.empty(); --n) {
        const auto pick = static_cast<std::ptrdiff_t>(random.below(b.held.size()));
        const Lease lease = b.end(std::next(b.held.begin(), pick)->first);
        const std::uint64_t dice = random.below(5);
        if (dice == 0) (void)b.table.nack(b.now, lease);
        if (dice == 1) (void)b.table.release(b.now, lease);
        if (dice == 2) (void)b.table.discard(b.now, lease.offset);
        if (dice > 2) b.ack(lease);
        if (dice >= 2) open.erase(lease.offset.value());
      }
    }
    b.follow();
    EXPECT_EQ(b.keys.bytes(), 0u);
  }
}

}  // namespace
}  // namespace narad::delivery
