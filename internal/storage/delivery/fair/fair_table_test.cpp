#include "internal/storage/delivery/fair/fair_table.h"

#include <gtest/gtest.h>

#include <deque>
#include <map>

#include "internal/storage/delivery/table_for_test.h"
#include "pkg/sim/rng.h"

namespace narad::delivery {
namespace {

using namespace std::chrono_literals;

TEST(OffsetQueue, RandomPushesAndPops_MatchAPlainQueue) {
  sim::Rng random(1);
  OffsetQueue queue;
  std::deque<Offset> plain;
  Offset end(0);
  for (int step = 0; step < 20'000; ++step) {
    if (random.below(100) < (step / 2'000 % 2 == 0 ? 80u : 30u)) {
      const Offset begin =
          end.plus(random.below(3) == 0 ? 0 : random.below(1U << random.below(20)));
      end = begin.plus(random.below(4) == 0 ? random.range(2, 5) : 1);
      queue.push({begin, end});
      for (Offset at = begin; at < end; at = at.next()) plain.push_back(at);
    } else if (!plain.empty()) {
      const Offset below = plain[random.below(std::min<std::size_t>(plain.size(), 4))].next();
      queue.pop_below(below);
      while (!plain.empty() && plain.front() < below) plain.pop_front();
    }
    ASSERT_EQ(queue.size(), plain.size());
    ASSERT_TRUE(plain.empty() || (queue.front() == plain.front() && queue.back() == plain.back()));
    ASSERT_TRUE(!plain.empty() || queue.heap_bytes() == 0);
  }
}

TEST(OffsetQueue, Memory_IsNoneForAFloodAndAFewBytesForAScatteredOffset) {
  OffsetQueue flood, scattered;
  for (std::uint64_t i = 0; i < 100'000; ++i) {
    flood.push({Offset(i), Offset(i + 1)});
    scattered.push({Offset(i * 10'000), Offset(i * 10'000 + 1)});
  }
  EXPECT_EQ(flood.heap_bytes(), 0u);
  EXPECT_LT(scattered.heap_bytes(), 4 * scattered.size());
}

// A log whose records have letters as keys. "-" is a record without a key, and "?" an unread one.
struct FairBench : Bench {
  explicit FairBench(FairRules rules = {true}) : Bench(0), keys(table, rules, {}) {
    table.report_to(&changes);
    now = 1h;
  }
  static Tenant tenant_of(char key, std::uint8_t priority = kDefaultPriority) {
    if (key == '?') return {Tenant::kUnread};
    return {key == '-' ? Tenant::kNoKey : static_cast<std::uint64_t>(key), priority};
  }
  void commit(std::string_view records, std::uint8_t priority = kDefaultPriority) {
    follow();
    KeyScan scan(bounds.hwm);
    for (const char key : records) scan.extend_to(scan.end().next(), tenant_of(key, priority));
    log += records;
    bounds.hwm = scan.end();
    keys.add(scan);
  }
  void follow() {
    table.follow(now, bounds);
    keys.advance(now);
    keys.follow(std::exchange(changes, {}));
    table.check_invariants();
    keys.check_invariants();
  }
  std::optional<FairTable::Choice> best() {
    std::optional<FairTable::Choice> choice;
    for (std::uint8_t priority = kFirstPriority; !choice && priority <= kLastPriority; ++priority)
      choice = keys.leader(priority);
    return choice;
  }
  std::optional<Lease> lease() {
    follow();
    return take(best(), {});
  }
  // A spare turn, which leases nothing unless a key is due.
  std::optional<Lease> spare() {
    follow();
    keys.count_spare_turn(kDefaultPriority);
    return take(keys.due(kDefaultPriority), {.key = true});
  }
  std::optional<Lease> take(const std::optional<FairTable::Choice>& choice,
                            FairTable::Overtaken overtaken) {
    if (!choice) return std::nullopt;
    std::vector<Lease> out;
    keys.lease(*choice, overtaken, now + kVisibility, out);
    return out.at(0);
  }
  // Returns the keys of that many spare turns, with a dot for each in which none is due.
  std::string spares(int count, std::string_view holders = "") {
    std::string served;
    while (count-- > 0) {
      const std::optional<Lease> one = spare();
      served += one ? log[one->offset.value()] : '.';
      if (one && holders.find(served.back()) == std::string_view::npos) ack(*one);
    }
    return served;
  }
  // Returns the keys of the next leases, and acks each before the next unless it `holds` them.
  std::string serve(int count, bool holds = false) {
    std::string served;
    for (std::optional<Lease> one; count-- > 0 && (one = lease());) {
      served += log[one->offset.value()];
      if (!holds) ack(*one);
    }
    return served;
  }

  std::string log;
  std::vector<TableChange> changes;
  FairTable keys;
};

TEST(FairTable, OneWorker_ServesTheKeysInRounds) {
  FairBench b;
  b.commit("aaaaab-b-c");
  EXPECT_EQ(b.serve(20), "ab-cab-aaa");
}

TEST(FairTable, KeyWithSlowJobs_YieldsToThoseWithFewerLeases) {
  FairBench b;
  b.commit("aaaaaaaa");
  ASSERT_EQ(b.serve(3, true), "aaa");
  b.commit("bbbbbb");
  EXPECT_EQ(b.serve(7), "bbbbbba");
}

TEST(FairTable, Priorities_GoBeforeLeasesAndWithinOneKey) {
  FairBench b;
  b.commit("ab", 5);
  b.commit("cc", 3);
  b.commit("aa", 1);
  EXPECT_EQ(b.serve(6, true), "aaccba");
}

TEST(FairTable, KeyAtItsLimit_GivesItsLowerPrioritiesTurnsOfItsOwn) {
  FairBench b({true, 1});
  b.commit("aaaaa", 5);
  b.commit("aaaaa", 3);
  b.commit(std::string(50, 'a'), 1);
  std::string priorities;
  for (int i = 0; i < 22; ++i) {
    const Lease one = b.lease().value();
    priorities += one.offset < Offset(5) ? '5' : one.offset < Offset(10) ? '3' : '1';
    b.ack(one);
  }
  EXPECT_EQ(priorities, "1111111113111111111531");
}

TEST(FairTable, KeyThatReachesItsLimitInEachBatch_GivesATenthToALowerPriority) {
  FairBench b({true, 50});
  b.commit(std::string(50, 'a'), 3);
  b.commit(std::string(300, 'a'), 1);
  std::vector<int> normal;
  for (int round = 0; round < 4; ++round) {
    std::vector<Lease> batch;
    while (const auto one = b.lease()) batch.push_back(*one);
    normal.push_back(0);
    for (const Lease& lease : batch) {
      normal.back() += lease.offset < Offset(50) ? 1 : 0;
      b.ack(lease);
    }
  }
  EXPECT_EQ(normal, (std::vector{0, 5, 5, 5}));
}

TEST(FairTable, EndlessJobsOfAKeyAtItsLimit_GainWorkersEverMoreSlowly) {
  FairBench b({true, 5});
  b.commit("aaaaa", 5);
  b.commit(std::string(400, 'a'), 1);
  std::deque<Lease> urgent;
  std::vector<int> gained;
  for (int lease = 1; lease <= 400; ++lease) {
    if (urgent.size() + gained.size() == 5) {
      b.ack(urgent.front());
      urgent.pop_front();
    }
    const Lease one = b.lease().value();
    one.offset < Offset(5) ? gained.push_back(lease) : urgent.push_back(one);
  }
  EXPECT_EQ(gained, (std::vector{10, 90, 360}));
}

TEST(FairTable, LeasesThatNoConsumerHasSeen_EarnALowerPriorityNoTurn) {
  FairBench b({true, 1});
  b.commit("a", 5);
  b.commit("a", 1);
  for (int n = 0; n < 20; ++n) {
    const Lease one = b.lease().value();
    ASSERT_EQ(one.offset, Offset(1));
    (void)b.table.release(b.now, one);
  }
}

TEST(FairTable, KeyWithItsShareOfThePartition_IsAtItsLimit) {
  FairBench b;
  b.keys.set_partition_limit(10);
  b.commit(std::string(12, 'a'));
  ASSERT_EQ(b.serve(8, true).size(), 8U);
  EXPECT_FALSE(b.keys.is_at_lease_limit('a'));
  ASSERT_EQ(b.serve(8, true), "a");
  EXPECT_TRUE(b.keys.is_at_lease_limit('a'));
}

TEST(FairTable, SpareTurns_GoRoundTheKeysWhateverLeasesTheyHold) {
  FairBench b;
  b.commit("aaaaaaaa");
  ASSERT_EQ(b.serve(3, true), "aaa");
  b.commit("bbbccc");
  EXPECT_EQ(b.spares(6), "abcabc");
}

TEST(FairTable, SpareTurns_ComeByTheCubeOfTheDebtAndAtOnceWhenItEnds) {
  FairBench b;
  b.commit("aaaaaa");
  EXPECT_EQ(b.spares(38, "a"), "a.......a" + std::string(26, '.') + "a..");
  for (const std::uint64_t offset : {0U, 1U, 2U}) b.ack(b.table.held(Offset(offset))->lease);
  EXPECT_EQ(b.spares(1), "a");
}

TEST(FairTable, SpareTurns_AreNotTakenByKeysThatKeepArriving) {
  FairBench b;
  b.commit("aaaa");
  std::string served;
  for (const char* key : {"b", "c", "d", "e", "f", "g"}) {
    b.commit(key);
    served += b.spares(1);
  }
  EXPECT_EQ(served, "abacda");
}

TEST(FairTable, SpareTurn_ThatNoConsumerHasSeen_IsNoDebtAndComesAgain) {
  FairBench b;
  b.commit("aabb");
  (void)b.table.release(b.now, b.spare().value());
  EXPECT_EQ(b.spares(2), "ab");
  b.follow();
  EXPECT_FALSE(b.keys.has_debt());
}

TEST(FairTable, MessageThatFailsAgainAtOnce_LosesItsHighPriority) {
  FairBench b;
  b.commit("hhhh");
  b.commit("p", 1);
  std::string served;
  for (int n = 0; n < 8; ++n) {
    const Lease one = *b.lease();
    served += b.log[one.offset.value()];
    (void)(served.back() == 'p' ? b.table.nack(b.now, one) : b.ack(one));
  }
  EXPECT_EQ(served, "pphphphp");
}

TEST(FairTable, MessageThatAlwaysFails_GetsEverySecondDeliveryOfItsKey) {
  FairBench b;
  b.commit("aaaa");
  Offsets order;
  for (int n = 0; n < 6; ++n) {
    const Lease one = *b.lease();
    order.push_back(one.offset.value());
    (void)(one.offset == Offset(0) ? b.table.nack(b.now, one) : b.ack(one));
  }
  EXPECT_EQ(order, (Offsets{0, 0, 1, 0, 2, 0}));
}

TEST(FairTable, LeaseLimit_HoldsBackOnlyItsKeyAndNoRecordWithoutAKey) {
  FairBench b({true, 2});
  b.commit("aaaa---b");
  EXPECT_EQ(b.keys.ready(), 6u);
  EXPECT_EQ(b.serve(9, true), "a-ba--");
  EXPECT_EQ(b.keys.limits(), static_cast<DeliveryLimits>(DeliveryLimit::key_in_flight));
  b.ack(b.table.held(Offset(1))->lease);
  EXPECT_EQ(b.serve(9, true), "a");
}

TEST(FairTable, RateLimit_AllowsOneSecondAtOnceAndOutlastsAnEmptyKey) {
  FairBench b({true, 0, 250ms});
  b.commit("aaaa");
  ASSERT_EQ(b.serve(9), "aaaa");
  b.commit("aab");
  EXPECT_EQ(b.serve(9), "b");
  EXPECT_EQ(b.keys.limits(), static_cast<DeliveryLimits>(DeliveryLimit::key_rate));
  EXPECT_EQ(b.keys.next_timer(), b.now + 250ms);
  b.now += 250ms;
  EXPECT_EQ(b.serve(9), "a");
  b.now += 250ms;
  EXPECT_EQ(b.serve(9), "a");
  b.now += 1s;
  b.follow();
  EXPECT_EQ(b.keys.bytes(), 0u);
}

TEST(FairTable, LeaseThatNoConsumerHasSeen_GivesItsTokenBack) {
  FairBench b({true, 0, 1h});
  b.commit("aa");
  (void)b.table.release(b.now, *b.lease());
  (void)b.table.nack(b.now, b.lease().value());
  EXPECT_FALSE(b.lease());
}

TEST(FairTable, LeaseThatNoConsumerHasSeen_GivesItsTurnBack) {
  FairBench b;
  b.commit("aaaabbbbcccc");
  (void)b.table.release(b.now, *b.lease());
  ASSERT_EQ(b.serve(3), "abc");
  const std::vector<Lease> batch{*b.lease(), *b.lease(), *b.lease(), *b.lease()};
  b.ack(batch[1]);
  for (const std::size_t n : {0U, 2U, 3U}) (void)b.table.release(b.now, batch[n]);
  EXPECT_EQ(b.serve(3), "acb");
}

TEST(FairTable, HigherRate_EndsTheWaitOfALowerOne) {
  FairBench b({true, 0, 1h});
  b.commit("aa");
  ASSERT_EQ(b.serve(2), "a");
  b.keys.set_rules({true, 0, 1s}, {});
  b.now += 1s;
  EXPECT_EQ(b.serve(2), "a");
}

TEST(FairTable, ChangeOfTheRate_KeepsTheTokensOfKeysWithAndWithoutRecords) {
  FairBench b({true, 0, 100s});
  b.commit("aab");
  ASSERT_EQ(b.serve(3), "ab");
  b.now += 50s;
  b.follow();
  b.keys.set_rules({true, 0, 1000s}, {});
  b.commit("bc");
  EXPECT_EQ(b.serve(3), "c");
  b.now += 499s;
  EXPECT_EQ(b.serve(3), "");
  b.now += 1s;
  EXPECT_EQ(b.serve(3).size(), 2U);
}

TEST(FairTable, UnreadRecords_AreOneKeyAndWaitToBeIdentifiedUnderALimit) {
  FairBench b;
  b.commit("????aa");
  ASSERT_EQ(b.serve(2, true), "?a");
  b.keys.set_rules({true, 1}, {});
  EXPECT_EQ(b.serve(2), "");
  EXPECT_EQ(b.keys.unidentified_leases(), std::vector{Offset(0)});
  ASSERT_EQ(b.keys.next_to_identify(), Offset(1));
  KeyScan read(Offset(0));
  for (const char key : std::string_view("bbca"))
    read.extend_to(read.end().next(), b.tenant_of(key));
  b.keys.identify(read);
  EXPECT_EQ(b.lease()->offset, Offset(2));
  EXPECT_FALSE(b.lease());
}

TEST(FairTable, List_HasTheBusiestKeysWithoutTheirDeletedRecords) {
  FairBench b({true, 1});
  b.commit("abbbbccc");
  (void)b.serve(2, true);
  b.table.discard(b.now, Offset(3));
  (void)b.table.reschedule(b.now, Offset(4), b.now + 1s);
  b.follow();
  const FairTable::Listing list = b.keys.list(2, KeyOrder::waiting);
  EXPECT_EQ(list.total, 3u);
  ASSERT_EQ(list.keys.size(), 2u);
  EXPECT_EQ(list.keys[0].load, (KeyLoad{"", 3, 0, 0}));
  EXPECT_EQ(list.keys[1].load,
            (KeyLoad{"", 1, 1, 1, static_cast<DeliveryLimits>(DeliveryLimit::key_in_flight)}));
  EXPECT_EQ(b.log[list.keys[1].sample->value()], 'b');
}

// Makes one change of any kind, apart from a new lease.
void disturb(FairBench& b, sim::Rng& random) {
  const Offset offset(random.below(b.log.size()));
  const Nanos wait = std::chrono::seconds(random.below(3) * 10);
  const auto held = b.table.held(offset);
  const std::uint64_t dice = random.below(14);
  std::vector<Lease> dead;
  if (held && dice < 10) {
    if (dice < 6) b.ack(held->lease);
    if (dice == 6) (void)b.table.release(b.now, held->lease);
    if (dice == 7) (void)b.table.pass(b.now, held->lease);
    if (dice > 7) (void)b.table.nack(b.now, held->lease, wait);
  } else if (dice == 0) {
    (void)b.table.discard(b.now, offset);
  } else if (dice == 1) {
    b.table.mark_lost({offset, offset.plus(2)}, b.bounds.hwm);
  } else if (dice == 2) {
    b.table.purge(std::min(b.table.frontier().plus(random.below(3)), b.bounds.hwm));
  } else if (dice == 3) {
    (void)b.table.reserve_exhausted(b.now, b.bounds, kVisibility, 2, dead);
    for (const Lease& lease : dead) b.ack(lease);
  } else if (dice == 4) {
    (void)b.table.reschedule(b.now, offset, b.now + wait);
  } else if (dice == 5) {
    b.table.delay(offset, b.now + 10s);
  } else if (dice == 6) {
    (void)b.table.extend_late(b.now, {offset, LeaseNonce(7)}, kVisibility);
  } else if (dice == 7) {
    (void)b.table.adopt({Offset(0), {{offset, offset.plus(2)}}}, b.bounds.hwm);
  } else if (dice > 11) {
    b.now += 3s;
  }
}

TEST(FairTable, RandomChanges_LeaseOnlyFreeRecordsAndLeaveNoneBehind) {
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    SCOPED_TRACE(seed);
    sim::Rng random(seed);
    FairBench b({true, seed % 3, seed % 4 == 0 ? Nanos(2s) : Nanos(0)});
    b.table.set_rules({.deliveries_max = 3});
    for (int step = 0; step < 120; ++step) {
      b.commit(std::string(random.range(1, 2), "abcd-"[random.below(5)]),
               static_cast<std::uint8_t>(random.range(2, 4)));
      for (auto n = random.below(5); n > 0; --n) disturb(b, random);
      b.follow();
      const auto choice = step % 7 == 0 ? b.keys.lowest() : b.best();
      if (!choice) continue;
      ASSERT_FALSE(b.table.is_settled(choice->offset) || b.table.is_waiting(choice->offset) ||
                   b.table.held(choice->offset));
      (void)(step % 7 == 3 ? b.spare() : b.take(choice, {.priority = step % 2 == 0}));
    }
    b.table.set_rules({});
    for (int round = 0; round < 200 && b.table.frontier() < b.bounds.hwm; ++round) {
      b.now += 10s;
      (void)b.serve(100);
    }
    ASSERT_EQ(b.table.frontier(), b.bounds.hwm);
    b.now += 10s;
    b.follow();
    EXPECT_EQ(b.keys.bytes(), 0u);
    EXPECT_FALSE(b.keys.has_debt());
  }
}

TEST(FairTable, Token_ReturnsOnlyIfNoConsumerHasSeenTheLease) {
  FairBench b({true, 0, 1s});
  // The table counts the releases of no further records.
  for (std::uint64_t i = 0; i < 262'144; ++i) b.table.set_uncounted(Offset(10 + i), 1);
  b.commit("aa");
  ASSERT_EQ(b.table.release(b.now, b.lease().value()), SettleStatus::done);
  ASSERT_EQ(b.table.snooze(b.now, b.lease().value(), b.now + 1h), SettleStatus::done);
  EXPECT_EQ(b.serve(1), "");
}

}  // namespace
}  // namespace narad::delivery
