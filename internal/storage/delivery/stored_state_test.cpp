#include "internal/storage/delivery/stored_state.h"

#include <gtest/gtest.h>

#include "internal/storage/delivery/consumer_files.h"
#include "pkg/sim/solo.h"

namespace narad::delivery {
namespace {

class StoredFiles : public ::testing::Test {
 protected:
  static constexpr std::uint64_t kTopic = 7;
  static constexpr UnixMillis kWritten{1'000'000};

  void SetUp() override { ASSERT_TRUE(make_directories(fs, directory)); }
  void put(const char* name, ByteView bytes) {
    ASSERT_TRUE(replace_file(fs, join_path(directory, name), bytes));
  }
  void put_journal(const LeaseState& state) {
    put(kLeasesFileName, encode_leases(kTopic, {1, 1}, state));
  }
  StoredState read(Offset settled_below = Offset(0)) {
    return read_stored_state(fs, directory, {kTopic, settled_below, kWritten.plus(1000)}).value();
  }

  sim::Solo solo;
  FileSystem& fs = solo.env().fs;
  const std::string directory = "/partition";
};

TEST_F(StoredFiles, Positions_JoinTheAcksTheJournalAndTheMarkOfFreedRecords) {
  put(kSnapshotFileName, encode_snapshot({kTopic, 1}, {Offset(2), {{Offset(5), Offset(6)}}}));
  put_journal({.positions = {Offset(0), {{Offset(8), Offset(9)}}}});
  EXPECT_EQ(read().positions,
            (ConsumerPositions{Offset(2), {{Offset(5), Offset(6)}, {Offset(8), Offset(9)}}}));
  EXPECT_EQ(read(Offset(5)).positions, (ConsumerPositions{Offset(6), {{Offset(8), Offset(9)}}}));
  EXPECT_EQ(read().reach(), Offset(9));
}

TEST_F(StoredFiles, DueTimeInTheJournal_ReplacesThatOfTheHistory) {
  put(kHistoryFileName, encode_history(kTopic, kWritten, {{{Offset(0), 0, 86'400'000}}, {}}));
  put_journal({.positions = {}, .dues = {{{Offset(0), 0, 0, true}, kWritten.plus(400)}}});
  const LoadedHistory history = read().history;
  EXPECT_EQ(history.history.counts, (std::vector<DeliveryCount>{{Offset(0), 0, 0, true}}));
  EXPECT_EQ(history.ended_ms_ago.at(0).second, 600U);
}

TEST_F(StoredFiles, Lease_CountsUntilItIsSettledOrCountedAsEnded) {
  put_journal(
      {.positions = {}, .leases = {{.offset = Offset(3), .length_ms = 5000, .since = kWritten}}});
  EXPECT_TRUE(read().has_leases());
  EXPECT_FALSE(read(Offset(4)).has_leases());
  put(kHistoryFileName, encode_history(kTopic, kWritten, {{{Offset(3), 1, 0}}, {}}));
  EXPECT_FALSE(read().has_leases());
}

TEST_F(StoredFiles, DamagedFiles_AreNamedOneByOne) {
  EXPECT_TRUE(read().problems().empty());
  for (const char* name : {kSnapshotFileName, kHistoryFileName, kLeasesFileName})
    put(name, Bytes(100));
  EXPECT_EQ(read().problems().size(), 3U);
}

}  // namespace
}  // namespace narad::delivery
