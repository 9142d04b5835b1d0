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
    table.report_to(&changes);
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

TEST(KeyTable, OneWorker_ServesTheReadyKeysInTurn) {
  KeyBench b("aaaabbc");
  Offsets order;
  for (int n = 0; n < 7; ++n) {
    order.push_back(b.lease(1).at(0));
    b.ack(b.end(order.back()));
  }
  EXPECT_EQ(order, (Offsets{0, 4, 6, 1, 5, 2, 3}));
}

TEST(KeyTable, LeaseThatNoConsumerHasSeen_KeepsItsTurn) {
  KeyBench b("ab");
  ASSERT_EQ(b.lease(1), Offsets{0});
  (void)b.table.release(b.now, b.end(0));
  EXPECT_EQ(b.lease(1), Offsets{0});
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

// Makes one change of any kind to the records below `end`.
void change_at_random(KeyBench& b, sim::Rng& random, std::uint64_t end) {
  const Offset offset(random.below(end));
  const Nanos wait = std::chrono::seconds(random.below(3) * 10);
  const std::optional<LeaseTable::HeldLease> held = b.table.held(offset);
  const std::uint64_t dice = random.below(12);
  std::vector<Lease> dead;
  if (dice < 2) {
    b.lease(random.range(1, 6));
  } else if (dice < 7 && held) {
    (void)(dice < 5 ? b.table.ack(b.now, held->lease) : b.table.nack(b.now, held->lease, wait));
  } else if (dice == 2) {
    (void)b.table.discard(b.now, offset);
  } else if (dice == 3) {
    b.table.mark_lost({offset, offset.plus(3)}, b.bounds.hwm);
  } else if (dice == 4) {
    b.table.purge(b.table.frontier().next());
  } else if (dice == 5) {
    (void)b.table.reserve_exhausted(b.now, b.bounds, kVisibility, 2, dead);
    for (const Lease& lease : dead) b.ack(lease);
  } else if (dice == 7 || dice == 8) {
    (void)b.table.reschedule(b.now, offset, b.now + wait);
  } else if (dice == 9) {
    b.table.delay(offset, b.now + 10s);
  } else {
    b.now += 3s;
  }
}

TEST(KeyTable, RandomChanges_TheCountOfRecordsBehindTheirKeysStaysExact) {
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    sim::Rng random(seed);
    KeyBench b("");
    b.table.set_rules({.deliveries_max = 2});
    for (int step = 0; step < 200; ++step) {
      b.follow();
      b.log += static_cast<char>('a' + random.below(5));
      b.bounds.hwm = Offset(b.log.size());
      if (random.below(100) == 0) b.keys.scan_again();
      for (std::size_t i = 0; i < b.log.size(); ++i) b.keys.add(Offset(i), b.hash_at(i));
      for (auto n = random.below(4); n > 0 && b.table.frontier() < b.bounds.hwm; --n)
        change_at_random(b, random, b.log.size());
      if (random.below(3) == 0) continue;
      b.follow();
      std::uint64_t behind = 0;
      for (Offset at(0); at < b.bounds.hwm; at = at.next()) {
        if (!b.table.is_settled(at) && !b.table.is_waiting(at) && !b.table.held(at) &&
            b.keys.is_held_back(b.hash_at(at.value())))
          ++behind;
      }
      ASSERT_EQ(b.keys.count_held_back(), behind) << "seed " << seed << ", step " << step;
    }
  }
}

}  // namespace
}  // namespace narad::delivery
