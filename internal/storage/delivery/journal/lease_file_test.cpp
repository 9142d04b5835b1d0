#include "internal/storage/delivery/journal/lease_file.h"

#include <gtest/gtest.h>

#include <fstream>
#include <sstream>

#include "pkg/sim/solo.h"

namespace narad::delivery {
namespace {

constexpr std::uint64_t kLeasesIdentity = 7;

LeaseState some_leases() {
  return {{Offset(2), {{Offset(5), Offset(7)}}},
          {{Offset(5), Offset(6)}},
          {{Offset(2), 11, 21, 1, 30'000}, {Offset(9), 12, 22, 3, 1, 77}}};
}

// Acks record 2, ends the lease of 9, and leases 4.
Bytes second_entry(std::uint64_t sequence) {
  LeaseEntry entry;
  entry.settled({Offset(2), Offset(3)}, true);
  entry.ended(Offset(9));
  entry.held({Offset(4), 13, 23, 1, 500});
  return entry.take({kLeasesIdentity, sequence});
}

Bytes joined(Bytes file, const Bytes& entry) {
  file.insert(file.end(), entry.begin(), entry.end());
  return file;
}

TEST(LeaseFormat, Entries_ApplyToTheFirstState) {
  const Bytes first = encode_leases(kLeasesIdentity, {3, 10}, some_leases());
  EXPECT_EQ(decode_leases(first, kLeasesIdentity).state, some_leases());
  EXPECT_EQ(reach_of(some_leases()), Offset(10));
  const DecodedLeases later = decode_leases(joined(first, second_entry(11)), kLeasesIdentity);
  EXPECT_EQ(later.version, (LeaseVersion{3, 11}));
  EXPECT_EQ(later.state, (LeaseState{{Offset(3), {{Offset(5), Offset(7)}}},
                                     {{Offset(2), Offset(3)}, {Offset(5), Offset(6)}},
                                     {{Offset(4), 13, 23, 1, 500}}}));
}

TEST(LeaseFormat, TornLastEntry_IsNormalAndAnyEarlierDamageIsReported) {
  const Bytes first = encode_leases(kLeasesIdentity, {3, 10}, some_leases());
  const Bytes two = joined(first, second_entry(11));
  for (std::size_t size = 0; size < two.size(); ++size) {
    const DecodedLeases torn = decode_leases(ByteView(two).first(size), kLeasesIdentity);
    EXPECT_EQ(torn.readability == Readability::intact, size >= first.size()) << size;
    EXPECT_EQ(torn.state, size >= first.size() ? some_leases() : LeaseState()) << size;
  }
  for (std::size_t at = 0; at < two.size(); ++at) {
    Bytes three = joined(two, second_entry(12));
    three[at] ^= std::byte{4};
    EXPECT_NE(decode_leases(three, kLeasesIdentity).readability, Readability::intact) << at;
  }
  EXPECT_EQ(decode_leases(first, kLeasesIdentity + 1).readability, Readability::damaged);
}

// The file has some_leases(), and then an entry that acks record 2 and leases 4.
TEST(LeaseFormat, FirstVersion_IsReadAndLosesNothingWhenItIsWrittenAgain) {
  std::ostringstream file;
  file << std::ifstream("testdata/golden/consumer_state/v1.consumer.leases", std::ios::binary)
              .rdbuf();
  const DecodedLeases read = decode_leases(to_bytes(file.str()), kLeasesIdentity);
  EXPECT_FALSE(read.is_suspect({3, 11}));
  // That version does not say whether an attempt was repeated.
  const LeaseState state{
      {Offset(3), {{Offset(5), Offset(7)}}},
      {{Offset(2), Offset(3)}, {Offset(5), Offset(6)}},
      {{Offset(4), 13, 23, 1, 500}, {Offset(9), 12, 22, 3, 1, 77, kIrrevocable}}};
  EXPECT_EQ(read.state, state);
  EXPECT_EQ(decode_leases(encode_again(kLeasesIdentity, read), kLeasesIdentity).state, state);
}

TEST(LeaseFormat, SecondVersion_KeepsEveryFieldAndIsFinalOnlyAtItsEnd) {
  LeaseState state = some_leases();
  state.is_final = true;
  state.leases[0] = {Offset(2), 0, 21, 2, 30'000, 0, 99, 4, true, UnixMillis(5)};
  state.dues = {{{Offset(12), 1, 700, true, 2}, UnixMillis(6)}};
  state.blocked_ms = 8;
  for (StoredLease& lease : state.leases)
    lease.holder.who = std::make_shared<const Holder>(Holder{"ann", "sdk/1", "10.0.0.7", true});
  state.reasons = {{Offset(3), "timeout"}, {Offset(4), "busy"}, {Offset(8), "timeout"}};
  const Bytes file = encode_leases(kLeasesIdentity, {3, 10}, state);
  EXPECT_EQ(decode_leases(file, 0).state, state);
  EXPECT_EQ(reach_of(state), Offset(13));
  EXPECT_FALSE(
      decode_leases(joined(file, LeaseEntry().take({kLeasesIdentity, 11})), 0).state.is_final);
}

class LeaseFiles : public ::testing::Test {
 protected:
  LeaseFiles() { EXPECT_TRUE(make_directories(fs, "/p")); }
  static LeaseUpdate whole(LeaseVersion version) {
    return {version, 0,
            std::string(to_text(encode_leases(kLeasesIdentity, version, some_leases())))};
  }
  LeaseVersion stored() { return read_leases(fs, "/p", kLeasesIdentity).value().version; }

  sim::Solo solo;
  FileSystem& fs = solo.env().fs;
};

TEST_F(LeaseFiles, Follower_IgnoresLateAndRepeatedCalls) {
  const LeaseUpdate next{{3, 11}, 10, std::string(to_text(second_entry(11)))};
  LeaseFile file(fs, "/p", kLeasesIdentity);
  for (const LeaseUpdate& update : {next, whole({3, 10}), next, next, whole({3, 10})})
    ASSERT_TRUE(file.follow(update));
  EXPECT_EQ(file.written(), (LeaseVersion{3, 11}));
  LeaseFile reopened(fs, "/p", kLeasesIdentity);
  ASSERT_TRUE(reopened.follow(whole({2, 50})));
  EXPECT_EQ(stored(), (LeaseVersion{3, 11}));
  ASSERT_TRUE(reopened.follow(whole({4, 1})));
  EXPECT_EQ(stored(), (LeaseVersion{4, 1}));
}

TEST_F(LeaseFiles, DamagedFileIsClamped_ItStaysSuspect) {
  LeaseUpdate with_gap = whole({3, 10});
  with_gap.bytes += to_text(second_entry(12));
  ASSERT_TRUE(LeaseFile(fs, "/p", kLeasesIdentity).write(with_gap));
  ASSERT_TRUE(load_leases(fs, "/p", kLeasesIdentity, Offset(6)));
  EXPECT_TRUE(read_leases(fs, "/p", kLeasesIdentity).value().is_suspect({}));
}

TEST_F(LeaseFiles, LogIsShorterThanTheLeases_ItsOffsetsAreRemovedFromTheFile) {
  ASSERT_TRUE(LeaseFile(fs, "/p", kLeasesIdentity).write(whole({3, 10})));
  const LeaseState loaded = load_leases(fs, "/p", kLeasesIdentity, Offset(6)).value().state;
  EXPECT_EQ(reach_of(loaded), Offset(6));
  EXPECT_EQ(loaded.leases.size(), 1u);
  EXPECT_EQ(read_leases(fs, "/p", kLeasesIdentity).value().state, loaded);
}

class PaddedLeaseFile : public LeaseFiles {
 protected:
  PaddedLeaseFile() {
    EXPECT_TRUE(file.write(whole({3, 10})));
    append(1);
  }
  // Writes that many entries at once.
  void append(std::uint64_t entries) {
    LeaseUpdate update{file.written(), file.written().sequence};
    while (update.version.sequence < update.after + entries)
      update.bytes += to_text(second_entry(++update.version.sequence));
    EXPECT_TRUE(file.follow(update));
  }
  Bytes bytes() { return read_file(fs, "/p/consumer.leases", UINT32_MAX).value(); }
  // Decodes the file as if that entry had not reached the disk.
  DecodedLeases without_entry(std::uint64_t sequence) {
    Bytes torn = bytes();
    const std::size_t size = second_entry(1).size();
    std::ranges::fill(
        std::span(torn).subspan(whole({3, 10}).bytes.size() + (sequence - 11) * size, size),
        std::byte{0});
    return decode_leases(torn, kLeasesIdentity);
  }

  std::shared_ptr<PaddingBudget> budget =
      std::make_shared<PaddingBudget>(solo.env().clock, PaddingRules{.busy_writes = 1});
  LeaseFile file{fs, "/p", kLeasesIdentity, budget};
};

TEST_F(PaddedLeaseFile, Zeros_AreIgnoredAndCanBeRemoved) {
  const std::size_t padded = bytes().size();
  append(3);
  EXPECT_EQ(bytes().size(), padded);
  EXPECT_FALSE(read_leases(fs, "/p", kLeasesIdentity).value().is_suspect({3, 14}));
  file.remove_padding();
  EXPECT_EQ(bytes().size(), whole({3, 10}).bytes.size() + 4 * second_entry(1).size());
  EXPECT_EQ(budget->used(), 0U);
}

TEST_F(PaddedLeaseFile, GapInAWrite_IsDamageOnlyIfAnotherWriteFollows) {
  append(3);
  EXPECT_EQ(without_entry(12).readability, Readability::intact);
  EXPECT_EQ(without_entry(12).version, (LeaseVersion{3, 11}));
  EXPECT_EQ(without_entry(11).readability, Readability::damaged);
  append(1);
  EXPECT_EQ(without_entry(13).readability, Readability::damaged);
}

TEST(WindowMarksInJournal, AreStoredAndClampedWithTheLog) {
  LeaseState state{.positions = {}};
  state.window = {Offset(3),
                  {{Offset(4), Offset(7), UnixMillis(50)}, {Offset(8), Offset(9), UnixMillis(70)}}};
  EXPECT_EQ(decode_leases(encode_leases(1, {1, 1}, state), 1).state, state);
  EXPECT_EQ(reach_of(state), Offset(9));
  EXPECT_EQ(state.window.committed_at(Offset(6), UnixMillis(10)), UnixMillis(50));
  EXPECT_EQ(state.window.committed_at(Offset(7), UnixMillis(10)), UnixMillis(10));
  clamp_leases(state, Offset(5));
  EXPECT_EQ(state.window, (WindowMarks{Offset(3), {{Offset(4), Offset(5), UnixMillis(50)}}}));
}

}  // namespace
}  // namespace narad::delivery
