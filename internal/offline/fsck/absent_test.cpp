// Backups that lack files, and directories that lack the same files for a good reason.
#include <gmock/gmock.h>

#include "internal/offline/fsck/store_testing.h"
#include "pkg/seglog/retention.h"

namespace narad::fsck {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class AbsentData : public ::testing::Test {
 protected:
  static constexpr std::int64_t kHourMs = 3'600'000;
  static constexpr std::int64_t kCommittedAt = 1'700'000'000'000;

  void keep_for(std::int64_t retention_ms) {
    testing::History history = testing::sound_history();
    std::get<metastore::CreateTopic>(history[2]).retention_ms = retention_ms;
    testing::write_metastore(*fs, "n1", history);
  }
  // Removes the n-th of the files with this suffix.
  void remove(std::string_view suffix, std::size_t n = 0) {
    std::vector<std::string> names = fs->list(testing::kPartition).value();
    std::erase_if(names, [&](const std::string& name) { return !name.ends_with(suffix); });
    testing::must(fs->remove(join_path(testing::kPartition, names.at(n))));
  }
  void remove_oldest() {
    remove(seglog::kSegmentSuffix);
    remove(seglog::kSumSuffix);
  }
  void ack_all() {
    const auto opened = delivery::ConsumerFiles::open(*fs, testing::kPartition,
                                                      testing::kIncarnation.value(), Offset(60));
    testing::must(opened.value().files->snapshot({Offset(60), {}}));
  }
  void expire_sealed_segments() {
    const seglog::RetentionRule rule{UnixMillis(kCommittedAt * 2), kHourMs, true, true};
    ASSERT_GT(seglog::retain_cold(*fs, testing::kPartition, rule).value().segments, 0u);
  }
  Report check_after(std::int64_t elapsed_ms, const std::string& path = testing::kData) {
    Report report;
    check_path(*fs, path, report,
               {.now = UnixMillis(kCommittedAt + elapsed_ms), .require_data = true});
    return report;
  }
  static std::vector<std::string> problems(const Report& report) {
    return testing::codes(report, Kind::problem);
  }

  std::unique_ptr<sim::SimFs> fs = testing::sound_store();
};

TEST_F(AbsentData, OldestSegment_IsAProblemUntilItWouldHaveExpired) {
  keep_for(24 * kHourMs);
  remove_oldest();
  const Report report = check_after(24 * kHourMs);
  ASSERT_THAT(problems(report), ElementsAre("segments_missing"));
  EXPECT_EQ(report.findings().front().offsets->from, 0u);
  EXPECT_THAT(check_after(24 * kHourMs + 1).findings(), IsEmpty());
  keep_for(0);
  EXPECT_THAT(problems(check_after(1000 * kHourMs)), ElementsAre("segments_missing"));
}

TEST_F(AbsentData, OldestSegmentWasAcked_IsAProblemOnlyIfItsDigestsAreLeft) {
  ack_all();
  remove(seglog::kSegmentSuffix);
  EXPECT_THAT(problems(check_after(0)), ElementsAre("segments_missing"));
  remove(seglog::kSumSuffix);
  EXPECT_EQ(check_after(0).result(), kClean);
  EXPECT_THAT(testing::codes(check_after(0), Kind::note), ElementsAre("segments_missing"));
}

TEST_F(AbsentData, OldestSegmentOfALonePartition_IsJudgedByTheShortestRetention) {
  remove_oldest();
  EXPECT_THAT(problems(check_after(kHourMs, testing::kPartition)), ElementsAre("segments_missing"));
  EXPECT_EQ(check_after(kHourMs + 1, testing::kPartition).result(), kClean);
}

TEST_F(AbsentData, RetentionRanAndWasThenSwitchedOff_IsClean) {
  expire_sealed_segments();
  EXPECT_THAT(check_after(0).findings(), IsEmpty()) << check_after(0).text();
  EXPECT_THAT(check_after(0, testing::kPartition).findings(), IsEmpty());
}

TEST_F(AbsentData, OldestSegmentAfterRetention_IsAProblemFromWhereRetentionStopped) {
  expire_sealed_segments();
  testing::fill_partition(*fs);
  remove_oldest();
  const Report report = check_after(0);
  ASSERT_THAT(problems(report), ElementsAre("segments_missing"));
  EXPECT_GT(report.findings().front().offsets->from, 0u);
}

TEST_F(AbsentData, NewestSegmentAndTheWatermark_IsAProblem) {
  remove(seglog::kHwmName);
  EXPECT_EQ(check_after(0).result(), kClean);
  remove(seglog::kSegmentSuffix, 2);
  EXPECT_THAT(problems(check_after(0)), ElementsAre("segments_missing"));
}

TEST_F(AbsentData, WalOrMetastoreOfANodeWithoutPartitions_IsAProblem) {
  testing::History history = testing::sound_history();
  history.pop_back();
  testing::write_metastore(*fs, "n1", history);
  testing::must(remove_tree(*fs, "/data/topics/orders"));
  ASSERT_EQ(check_after(0).result(), kClean);
  testing::must(remove_tree(*fs, testing::kIngress));
  EXPECT_THAT(problems(check_after(0)), ElementsAre("wal_missing"));
  testing::must(remove_tree(*fs, "/data/metastore"));
  EXPECT_THAT(problems(check_after(0)), ElementsAre("metastore_empty"));
}

TEST_F(AbsentData, NothingToCheck_IsNotClean) {
  for (const char* directory : {"/lock", "/disk/topics", "/topic", "/p00000", "/dirs/ingress"}) {
    testing::must(make_directories(*fs, directory));
  }
  testing::put(*fs, "/lock/LOCK", "");
  testing::put(*fs, "/disk/disk.id", testing::kDisk1);
  testing::put(*fs, "/topic/topic.incarnation", "0000000000000abc\n");
  for (const char* path : {"/lock", "/disk", "/topic", "/p00000", "/dirs"}) {
    EXPECT_THAT(testing::codes(check_after(0, path), Kind::unchecked),
                ElementsAre("nothing_checked"))
        << path;
  }
}

}  // namespace
}  // namespace narad::fsck
