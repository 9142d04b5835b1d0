// The directories of tiered partitions, checked without their object store.
#include <gmock/gmock.h>

#include "internal/offline/fsck/tiered_for_test.h"
#include "internal/storage/datadir/quarantine_note.h"

namespace narad::fsck {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class TieredFiles : public testing::TieredNode {
 protected:
  // Returns the codes of the notes, and expects no other finding.
  std::vector<std::string> notes(const std::string& path = testing::kData) {
    const Report report = check(path);
    EXPECT_EQ(report.result(), kClean) << report.text();
    EXPECT_FALSE(report.damaged());
    return testing::codes(report, Kind::note);
  }
  std::vector<std::string> problems() { return testing::codes(check(), Kind::problem); }
  void remove_segment(std::uint64_t base) {
    testing::must(fs->remove(segment_path(base)));
    (void)fs->remove(
        join_path(testing::kPartition, seglog::log_file_name(Offset(base), seglog::kSumSuffix)));
  }
  // Replaces the partition with a log of five records.
  void restore_older_log() {
    testing::must(remove_tree(*fs, testing::kPartition));
    testing::must(make_directories(*fs, testing::kPartition));
    const auto log = testing::open_log(*fs);
    testing::append_records(*log, 5);
    testing::must(log->close());
  }
  void quarantine_a_copy(std::string_view why) {
    copy_partition_to(quarantined);
    testing::put(*fs, join_path(quarantined, datadir::kQuarantineNoteName), why);
  }

  const std::string list = testing::kPartition + "/remote.list";
  const std::string quarantined = testing::kPartition + ".quarantine";
};

TEST_F(TieredFiles, UploadedSegmentsAreGone_IsCleanAndCountsThem) {
  remove_below(Offset(50));
  for (const std::string& path : {testing::kData, testing::kPartition}) {
    const Report report = check(path);
    EXPECT_THAT(report.findings(), IsEmpty()) << report.text();
    EXPECT_EQ(report.counters.remote_bytes, objects[0].size() + objects[1].size());
    EXPECT_THAT(report.text(), HasSubstr("1 partition with 1 segment and 2 remote segments ("));
  }
  const Report report = check(testing::kPartition);
  EXPECT_THAT(report.text(), HasSubstr("remote:       2 segments, offsets 0 to 49, "));
  EXPECT_THAT(report.json(),
              HasSubstr(R"("remote":{"first_offset":0,"end_offset":50,"segments":2)"));
}

TEST_F(TieredFiles, OldestSegmentsWithoutARecordOfTheirRemoval_AreMissingOnlyIfNotUploaded) {
  remove_segment(0);
  remove_segment(25);
  EXPECT_THAT(notes(), IsEmpty());
  EXPECT_THAT(notes(testing::kPartition), IsEmpty());
  record(1);
  write_list(1);
  const Report report = check();
  ASSERT_THAT(testing::codes(report, Kind::problem), ElementsAre("segments_missing"));
  EXPECT_EQ(report.findings().back().offsets, (Span{25, 50}));
}

TEST_F(TieredFiles, ListIsAbsentBehindOrAhead_IsANote) {
  testing::must(fs->remove(list));
  EXPECT_THAT(notes(), ElementsAre("remote_list_differs"));
  write_list(1);
  EXPECT_THAT(notes(), ElementsAre("remote_list_differs"));
  write_list(2);
  record(1);
  testing::put(*fs, list + ".tmp", "narad rem");
  EXPECT_THAT(notes(), ElementsAre("temporary_file", "remote_list_differs"));
}

TEST_F(TieredFiles, ListIsDamaged_SaysThatTheNodeRebuildsIt) {
  ASSERT_TRUE(fs->corrupt(list, 40, std::byte{1}));
  EXPECT_THAT(notes(), ElementsAre("remote_list_damaged", "remote_list_differs"));
  EXPECT_THAT(check().text(), HasSubstr("has 1 damaged line\n    what to do: none needed: the file "
                                        "is a cache, which the node rebuilds"));
}

TEST_F(TieredFiles, MetastoreIsOlderThanTheRemoval_NotesTheGap) {
  remove_below(Offset(50));
  record(1);
  write_list(1);
  ASSERT_THAT(notes(), ElementsAre("remote_gap"));
  EXPECT_EQ(check().findings().front().offsets, (Span{25, 50}));
}

TEST_F(TieredFiles, LogEndsBelowTheRemoteLog_IsCleanAtEveryStepOfTheSkip) {
  restore_older_log();
  EXPECT_THAT(notes(), Contains("remote_ahead_of_log"));
  // The state after a crash between the new segment and the removal of the old one.
  const Bytes old_segment = fs->seen_bytes(segment_path(0)).value();
  testing::must(testing::open_log(*fs)->skip_to(Offset(50), Offset(0)));
  EXPECT_THAT(notes(), ElementsAre("remote_list_differs"));
  testing::must(replace_file(*fs, segment_path(0), old_segment));
  EXPECT_THAT(notes(), Contains("segment_short"));
  record(1);
  EXPECT_THAT(problems(), ElementsAre("segment_short"));
}

TEST_F(TieredFiles, AcksBeyondTheLog_AreAProblemOnlyBeyondTheRemoteLog) {
  restore_older_log();
  testing::fill_consumer_state(*fs);  // up to offset 30
  EXPECT_THAT(notes(), Contains("acked_records_lost"));
  record(1);
  EXPECT_THAT(problems(), Contains("acked_records_lost"));
}

TEST_F(TieredFiles, UploadedSegmentIsCorrupt_IsAProblemThatNamesTheStore) {
  ASSERT_TRUE(fs->corrupt(segment_path(0), 300, std::byte{1}));
  EXPECT_THAT(problems(), ElementsAre("segment_corrupt"));
  EXPECT_THAT(check().text(), HasSubstr("reads these records from the object store"));
}

TEST_F(TieredFiles, LostDirectory_AdvisesAResetFromTheStore) {
  for (const std::uint64_t base : {0, 25, 50}) remove_segment(base);
  EXPECT_THAT(check().text(), HasSubstr("reset-partition TOPIC PARTITION --from-store"));
  testing::must(remove_tree(*fs, testing::kPartition));
  EXPECT_THAT(check().text(), HasSubstr("reset-partition orders 0 --from-store"));
}

TEST_F(TieredFiles, QuarantinedCopyOfUploadedRecords_IsUnprovenWithoutTheStore) {
  remove_below(Offset(25));
  quarantine_a_copy("the owner holds no records");
  remove_below(Offset(50));
  EXPECT_THAT(problems(), ElementsAre("copy_unproven"));
  EXPECT_FALSE(check().damaged());
}

TEST_F(TieredFiles, CopyIsAheadOfARestoredOwner_HasOnlyItsLocalRecordsStranded) {
  quarantine_a_copy("it was restored");
  restore_older_log();
  const Report report = check();
  ASSERT_THAT(testing::codes(report, Kind::problem), ElementsAre("copy_stranded"));
  EXPECT_THAT(report.copies.at(0).stranded->offsets, ElementsAre(Span{50, 60}));
}

}  // namespace
}  // namespace narad::fsck
