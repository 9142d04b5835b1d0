// The formats, the rules and the store. internal/testing/nodetest/mirror_test.cpp tests whole
// nodes.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>

#include "internal/replication/mirror/format.h"
#include "internal/replication/mirror/rules.h"
#include "internal/replication/mirror/store.h"
#include "pkg/sim/solo.h"

namespace narad::mirror {
namespace {

using namespace std::chrono_literals;
using Numbers = std::vector<std::uint64_t>;
constexpr OriginId kOrigin{0x0123456789abcdef};

// Records with an odd sequence go to partition 1, and the others to partition 0.
std::string write_of(const Numbers& sequences) {
  std::string body;
  for (const std::uint64_t s : sequences) {
    add_to_write(body, kOrigin, Sequence(s),
                 {Incarnation(7), "orders", PartitionId(s % 2), "k", UnixMillis(5), "body"});
  }
  return body;
}

Numbers sequences_in(ByteView bytes) {
  Numbers found;
  scan_records(kOrigin, bytes,
               [&](const ingress::Frame& f, ByteView) { found.push_back(f.sequence.value()); });
  return found;
}

// Partition 1 is stalled from record 3 on, and everything else below 10 is dispatched.
ingress::Claim stalled_claim() {
  ingress::Claim claim{Sequence(10), Sequence(3), {Sequence(10), {}}};
  claim.backlog.homes[{Incarnation(7), PartitionId(1), "orders"}] = {Sequence(3), 0, 0, true};
  return claim;
}

Contents::Verdict verdict_on(const Numbers& sequences, const ingress::Claim& claim) {
  Contents contents;
  EXPECT_TRUE(decode_write(write_of(sequences),
                           [&](const ingress::Frame& f, ByteView) { contents.add(f); }));
  return contents.judge(decode_claim(encode_claim(claim)).value());
}

TEST(MirrorFormat, FileOfVersion1_IsReadAndWrittenTheSame) {
  const std::string made =
      to_text(encode_file_header(kOrigin, "n1")) + write_of({9, 4, 300}).substr(1);
  const std::string path = "testdata/ingress/mirror/" + file_name({kOrigin, 1});
  if (std::getenv("NARAD_WRITE_GOLDEN") != nullptr) std::ofstream(path, std::ios::binary) << made;
  std::ifstream in(path, std::ios::binary);
  const std::string file(std::istreambuf_iterator<char>(in), {});
  EXPECT_EQ(file, made);
  EXPECT_EQ(decode_file_header(kOrigin, as_bytes(file)).value().source, "n1");
  EXPECT_EQ(sequences_in(as_bytes(file)), (Numbers{9, 4, 300}));
}

TEST(MirrorFormat, AnyDamagedByte_CostsOneStoredRecordAndRefusesAWrite) {
  const std::string intact = write_of({1, 2, 3});
  for (std::size_t i = 1; i < intact.size(); ++i) {
    std::string body = intact;
    body[i] ^= 0x10;
    EXPECT_EQ(sequences_in(as_bytes(body)).size(), 2u) << i;
    EXPECT_FALSE(decode_write(body, [](const ingress::Frame&, ByteView) {})) << i;
  }
}

TEST(MirrorRules, Report_CoversOnlyDispatchedRecordsThatTheSourceHad) {
  using enum Contents::Verdict;
  EXPECT_EQ(verdict_on({1, 2, 8}, stalled_claim()), drop);
  EXPECT_EQ(verdict_on({2, 3}, stalled_claim()), keep);
  EXPECT_EQ(verdict_on({2, 3, 4}, stalled_claim()), compact);
  EXPECT_EQ(verdict_on({1}, {}), keep);
  // Another origin has used the sequences from 5 on.
  EXPECT_EQ(verdict_on({5}, {Sequence(5), Sequence(9), {Sequence(9), {}}}), keep);
}

TEST(MirrorRules, ClaimsThatNeverReachARecord_CountAsNone) {
  const auto below = [](std::uint64_t end) {
    return ingress::Claim{Sequence(end), Sequence(0), {}};
  };
  ClaimWatch watch(0s);
  // The newest record is always ahead of the claim, as under load.
  for (std::uint64_t i = 1; i <= 9; ++i) {
    EXPECT_FALSE(watch.abandoned(below(i), Sequence(i), std::chrono::seconds(i)));
  }
  EXPECT_FALSE(watch.abandoned(below(9), Sequence(9), 11s));
  EXPECT_TRUE(watch.abandoned(below(9), Sequence(9), 12s));
  EXPECT_FALSE(watch.abandoned(below(10), Sequence(9), 13s));
}

TEST(MirrorRules, Order_BeginsAfterTheSourceAndEndsWithTrouble) {
  EXPECT_EQ(
      order_mirrors({{"a"}, {"b"}, {"c", true}, {"d", false, 2s}, {"e", false, 1s}, {"f"}}, "b"),
      (std::vector<std::string>{"f", "a", "e", "d", "c"}));
}

TEST(MirrorRules, Order_PrefersZonesWithoutACopyButNotTrouble) {
  const auto in = [](const char* node, const char* zone, bool unfit = false) {
    return Candidate{node, unfit, {}, zone};
  };
  EXPECT_EQ(order_mirrors({in("a", "1"), in("b", "1"), in("c", "2"), in("d", "2"), in("e", "3"),
                           in("f", "4", true)},
                          "a"),
            (std::vector<std::string>{"c", "e", "b", "d", "f"}));
}

class MirrorStore : public ::testing::Test {
 protected:
  void open(std::uint64_t bytes_max = 1u << 20) {
    store = std::make_unique<Store>(solo.env(), StoreOptions{"/mirror", bytes_max},
                                    [this](Store::Stream& s) { stream = &s; });
    ASSERT_TRUE(solo.run([&](Env&) { return store->open(); }));
  }
  Result<void> write(const Numbers& sequences) {
    return solo.run([&](Env&) { return store->write("n1", write_of(sequences)); });
  }
  Numbers after_power_cut() {
    solo.run([&](Env&) { return store->stop(); });
    store.reset();
    solo.machine.kill(sim::Machine::Kill::power_cut);
    open();
    Numbers found;
    for (const StoredFilePtr& file : stream->files) {
      EXPECT_TRUE(solo.run([&](Env&) { return store->index(*stream, file); }));
      const Numbers more = sequences_in(read_stored(solo.machine.disk(), file->path).value());
      found.insert(found.end(), more.begin(), more.end());
    }
    EXPECT_EQ(stream->source, "n1");
    EXPECT_EQ(store->records(), found.size());
    return found;
  }
  sim::Solo solo;
  std::unique_ptr<Store> store;
  Store::Stream* stream = nullptr;
};

TEST_F(MirrorStore, AnyDiskCallFails_EveryConfirmedRecordSurvivesAPowerCut) {
  std::set<std::uint64_t> confirmed;
  bool fired = true;
  for (std::uint64_t n = 1; fired; ++n) {
    open(64u << 20);
    solo.machine.disk().fail_call(sim::FsCall::any, n);
    for (std::uint64_t s = 10 * n; s < 10 * n + 3; ++s) {
      if (write({s})) confirmed.insert(s);
      solo.sim.run_for(2s);
    }
    fired = solo.machine.disk().failure_fired();
    solo.machine.disk().clear_failures();
    const Numbers found = after_power_cut();
    ASSERT_TRUE(std::ranges::includes(found, confirmed)) << n;
    EXPECT_TRUE(confirmed.contains(10 * n + 1) || confirmed.contains(10 * n + 2)) << n;
  }
}

TEST_F(MirrorStore, AtItsLimit_RefusesUntilAFileIsCompacted) {
  open(400u << 10);
  ASSERT_TRUE(write({2, 3, 4}));
  EXPECT_NE(write({5}).error().text().find("mirror_max_bytes"), std::string::npos);
  const StoredFilePtr file = stream->files.front();
  ASSERT_TRUE(file->seal());
  const auto claim = std::make_shared<const ingress::Claim>(stalled_claim());
  ASSERT_TRUE(solo.run([&](Env&) { return store->compact(*stream, file, claim); }));
  EXPECT_TRUE(write({5}));
  EXPECT_EQ(after_power_cut(), (Numbers{3, 5}));
}

TEST(Outliving, Event_IsOutlivedOnceTheOlderRecordsOfTheWalAndTheMirrorAreDispatched) {
  Outliving watch;
  const RaftIndex event(9);
  EXPECT_EQ(watch.outlived(event, {Sequence(3), Sequence(5), 1, 2}), RaftIndex(0));
  EXPECT_EQ(watch.outlived(event, {Sequence(4), Sequence(8), 3, 4}), RaftIndex(0));
  EXPECT_EQ(watch.outlived(event, {Sequence(5), Sequence(8), 2, 4}), RaftIndex(0));
  EXPECT_EQ(watch.outlived(event, {Sequence(5), Sequence(9), 3, 4}), event);
  EXPECT_EQ(watch.outlived(RaftIndex(12), {Sequence(6), Sequence(9), 5, 4}), event);
}

TEST(Outliving, AwaitedWriteFails_IsNotWaitedFor) {
  Outliving watch;
  EXPECT_EQ(watch.outlived(RaftIndex(9), {Sequence(3), Sequence(5)}), RaftIndex(0));
  EXPECT_EQ(watch.outlived(RaftIndex(9), {Sequence(3), Sequence(3)}), RaftIndex(9));
}

TEST(DamageWatch, Damage_IsRememberedUntilItsSourceHasDispatchedPastIt) {
  DamageWatch watch;
  watch.on_damage("n1");
  watch.on_claim("n1", {});
  watch.on_claim("n1", {Sequence(9), Sequence(7), {}});
  watch.on_claim("n2", {Sequence(9), Sequence(9), {}});
  EXPECT_EQ(watch.sources(), std::vector<std::string>{"n1"});
  watch.on_claim("n1", {Sequence(12), Sequence(9), {}});
  EXPECT_TRUE(watch.sources().empty());
}

TEST(SendWindow, Writes_ShrinkItToTheRateOfASlowLinkAndDoubleItOnAFastOne) {
  SendWindow window;
  window.adapt(1'000'000, std::chrono::seconds(5));
  EXPECT_EQ(window.bytes(), 200'000u);
  window.adapt(100, {});
  EXPECT_EQ(window.bytes(), 200'000u);
  window.adapt(200'000, {});
  EXPECT_EQ(window.bytes(), 400'000u);
}

}  // namespace
}  // namespace narad::mirror
