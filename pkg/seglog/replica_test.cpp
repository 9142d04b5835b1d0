#include "pkg/seglog/replica.h"

#include <gtest/gtest.h>

#include <cerrno>

#include "pkg/seglog/full_disk.h"
#include "pkg/seglog/hwm.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/sums.h"
#include "pkg/seglog/test_log.h"

namespace narad::seglog {
namespace {

struct ReplicaLog {
  explicit ReplicaLog(std::unique_ptr<sim::SimFs> disk = testing::new_disk())
      : fs(std::move(disk)) {}

  Result<void> open() {
    log.reset();
    SegmentedLog::OpenOptions how = testing::options(testing::small());
    how.replicated = true;
    NARAD_TRY(log, SegmentedLog::open(*fs, how));
    log->check_invariants();
    return ok();
  }

  // Copies what `owner` has and this log lacks.
  Result<void> copy_from(const ReplicaLog& owner) {
    const LogViewPtr view = owner.log->view();
    if (!log) {
      NARAD_TRY(const Chunk first, read_chunk(*owner.fs, testing::kDir, *view, view->start(), 200));
      NARAD_TRY(create_replica(*fs, testing::kDir, view->log, first));
      NARAD_TRY(open());
    }
    while (log->view()->end() < view->end()) {
      NARAD_TRY(const Chunk next,
                read_chunk(*owner.fs, testing::kDir, *view, log->view()->end(), 700));
      NARAD_TRY(log->append_chunk(next));
    }
    return ok();
  }

  std::map<std::string, Bytes> files(std::string_view suffix = kSegmentSuffix) const {
    std::map<std::string, Bytes> found;
    for (const std::string& path : fs->all_paths()) {
      if (path.ends_with(suffix)) found[path] = fs->durable_bytes(path).value_or(Bytes());
    }
    return found;
  }

  std::unique_ptr<sim::SimFs> fs;
  std::unique_ptr<SegmentedLog> log;
};

// An owner with three segments and two epochs, of which the second begins in the last segment.
class ReplicatedLog : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(owner.open());
    ASSERT_TRUE(owner.log->append_marker(RaftIndex(5)));
    records = testing::fill(*owner.log, 3);
    ASSERT_TRUE(owner.log->append_marker(RaftIndex(9)));
    second_epoch = owner.log->view()->markers->back().at;
    ASSERT_TRUE(testing::append(*owner.log, testing::recs(2, 1, 3)));
    ASSERT_TRUE(testing::append(*owner.log, testing::recs(2, 4, 6)));
  }

  void store_committed(Offset end) {
    owner.log->set_committed(end);
    ASSERT_TRUE(owner.log->persist_hwm());
  }

  void damage(std::uint64_t byte) {
    ASSERT_TRUE(owner.fs->corrupt(testing::file_path(second_epoch.segment), byte, std::byte{1}));
  }

  ReplicaLog owner;
  std::vector<testing::Rec> records;  // of the first epoch
  Position second_epoch;
};

TEST_F(ReplicatedLog, LogReachesAnOffsetThatWasCommittedBefore_StoresItsWatermarkAgain) {
  const std::uint64_t end = owner.log->view()->hwm.value();
  owner.log->set_committed(Offset(end + 3));
  ASSERT_TRUE(owner.log->persist_hwm());
  EXPECT_TRUE(owner.log->hwm_persisted());
  ASSERT_TRUE(testing::append(*owner.log, testing::recs(9, 1, 3, 200)));
  ASSERT_EQ(owner.log->view()->hwm, Offset(end + 3));
  ASSERT_TRUE(owner.log->persist_hwm());
  const Bytes file = read_file(*owner.fs, join_path(testing::kDir, kHwmName), 4096).value();
  EXPECT_EQ(decode_hwm_file(file).value.value().hwm, Offset(end + 3));
}

TEST_F(ReplicatedLog, DamagedMarkerAfterTheLastRecord_LeavesItsBlockWithoutADigest) {
  const std::uint64_t marker_at = owner.log->view()->active.bytes;
  ASSERT_TRUE(owner.log->append_marker(RaftIndex(12)));
  const SegmentInfo active = owner.log->view()->active;
  const auto has_digest = [&] {
    return reread_digests(*owner.fs, testing::kDir, owner.log->view()->log, active)
        .value()
        .blocks.back()
        .has_value();
  };
  EXPECT_TRUE(has_digest());
  for (const std::uint64_t byte : {marker_at, active.bytes - 1}) {
    ASSERT_TRUE(owner.fs->corrupt(testing::file_path(active.base), byte, std::byte{1}));
    EXPECT_FALSE(has_digest()) << "byte " << byte;
    ASSERT_TRUE(owner.fs->corrupt(testing::file_path(active.base), byte, std::byte{1}));
  }
}

TEST_F(ReplicatedLog, Copy_HasTheSameBytesMarkersAndOrigins) {
  ReplicaLog follower;
  ASSERT_TRUE(follower.copy_from(owner));
  EXPECT_EQ(follower.files(), owner.files());
  for (int opening = 0; opening < 2; ++opening) {
    EXPECT_EQ(*follower.log->view()->markers, *owner.log->view()->markers);
    EXPECT_EQ(follower.log->origins().entries(), owner.log->origins().entries());
    ASSERT_TRUE(follower.open());
  }
}

TEST_F(ReplicatedLog, PowerCutAtAnyStepOfACopy_CopyContinuesToTheSameBytes) {
  for (std::uint64_t n = 1;; ++n) {
    ReplicaLog follower(testing::new_disk(n));
    follower.fs->cut_power_at(follower.fs->ops() + n, {}, sim::SimFs::Cut::during_call);
    if (follower.copy_from(owner) && !follower.fs->frozen()) break;
    follower.log.reset();
    follower.fs->power_cycle();
    if (!follower.files().empty()) ASSERT_TRUE(follower.open()) << n;
    ASSERT_TRUE(follower.copy_from(owner)) << n;
    ASSERT_EQ(follower.files(), owner.files()) << n;
  }
}

TEST_F(ReplicatedLog, ChunkThatIsDamagedOrOutOfPlace_IsRefused) {
  ReplicaLog follower;
  ASSERT_TRUE(follower.copy_from(owner));
  ASSERT_TRUE(testing::append(*owner.log, testing::recs(2, 7, 8)));
  const Chunk chunk = owner.log->take_published();
  Chunk damaged = chunk;
  damaged.bytes.back() ^= std::byte{1};
  EXPECT_EQ(follower.log->append_chunk(damaged).error().code(), Errc::invalid_argument);
  EXPECT_TRUE(follower.log->append_chunk(chunk));
  EXPECT_EQ(follower.log->append_chunk(chunk).error().code(), Errc::conflict);
}

TEST_F(ReplicatedLog, MarkerOfAnEarlierEpoch_IsRefused) {
  EXPECT_EQ(owner.log->append_marker(RaftIndex(9)).error().code(), Errc::conflict);
}

TEST_F(ReplicatedLog, Opening_CommitsNothing) {
  store_committed(Offset(5));
  ASSERT_TRUE(owner.log->close());
  ASSERT_TRUE(owner.open());
  EXPECT_EQ(owner.log->committed(), Offset(5));
  EXPECT_EQ(owner.log->hwm(), Offset(records.size() + 6));
}

TEST_F(ReplicatedLog, Cut_InASegmentThatIsGone_ChangesNothing) {
  const Position first = owner.log->view()->markers->front().at;
  ASSERT_TRUE(owner.log->close());
  ASSERT_TRUE(owner.fs->remove(join_path(testing::kDir, segment_name(first.segment))));
  const auto before = owner.files();
  ASSERT_FALSE(before.empty());
  EXPECT_FALSE(cut_log(*owner.fs, testing::kDir, first));
  EXPECT_TRUE(owner.files() == before);
}

TEST_F(ReplicatedLog, Cut_RollsBackOriginsAndMarkersAndKeepsTheBytes) {
  store_committed(owner.log->hwm());
  const Position first = owner.log->view()->markers->front().at;
  const Chunk kept = read_chunk(*owner.fs, testing::kDir, *owner.log->view(), first, 300).value();
  const auto size_of = [](const std::map<std::string, Bytes>& files) {
    std::size_t bytes = 0;
    for (const auto& [path, content] : files) bytes += content.size();
    return bytes;
  };
  const std::size_t before = size_of(owner.files());
  ASSERT_TRUE(owner.log->close());
  ASSERT_TRUE(cut_log(*owner.fs, testing::kDir, kept.to()));
  ASSERT_TRUE(owner.open());
  EXPECT_EQ(owner.log->view()->end(), kept.to());
  EXPECT_EQ(owner.log->committed(), kept.end);
  EXPECT_EQ(owner.log->view()->markers->size(), 1u);
  EXPECT_FALSE(owner.log->origins().known(OriginId(2), Sequence(1)));
  EXPECT_EQ(size_of(owner.files()) + size_of(owner.files(kCutSuffix)), before);
}

TEST_F(ReplicatedLog, Withdrawal_TakesOnlyWhatIsUncommittedAndLeavesACleanLog) {
  const Position before = owner.log->view()->end();
  store_committed(before.offset);
  ASSERT_TRUE(testing::append(*owner.log, testing::recs(3, 1, 3)));
  const Position committed = owner.log->view()->end();
  store_committed(committed.offset);
  ASSERT_TRUE(testing::append(*owner.log, testing::recs(4, 1, 3)));
  ASSERT_TRUE(owner.log->seal());
  ASSERT_TRUE(testing::append(*owner.log, testing::recs(4, 4, 6)));
  const Result<void> refused = withdraw_tail(*owner.fs, testing::kDir, *owner.log, before);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code(), Errc::conflict);
  ASSERT_TRUE(withdraw_tail(*owner.fs, testing::kDir, *owner.log, committed));
  ASSERT_TRUE(owner.open());
  EXPECT_TRUE(owner.log->open_report().clean);
  EXPECT_EQ(owner.log->view()->end(), committed);
  EXPECT_FALSE(owner.log->origins().known(OriginId(4), Sequence(1)));
}

TEST_F(ReplicatedLog, Withdrawal_LeavesASegmentOfCommittedRecordsSealed) {
  const Position committed = owner.log->view()->end();
  store_committed(committed.offset);
  ASSERT_TRUE(owner.log->seal());
  const Position sealed = owner.log->view()->end();
  ASSERT_TRUE(testing::append(*owner.log, testing::recs(4, 1, 3)));
  ASSERT_TRUE(withdraw_tail(*owner.fs, testing::kDir, *owner.log, committed));
  ASSERT_TRUE(owner.open());
  EXPECT_EQ(owner.log->view()->end(), sealed);
}

TEST_F(ReplicatedLog, Withdrawal_TakesTheMarkersThatFollowAndCommitsNothing) {
  const Offset committed = owner.log->view()->end().offset;
  store_committed(committed);
  ASSERT_TRUE(testing::append(*owner.log, testing::recs(3, 1, 3)));
  const Position kept = owner.log->view()->end();
  const Markers markers = *owner.log->view()->markers;
  ASSERT_TRUE(testing::append(*owner.log, testing::recs(4, 1, 3)));
  ASSERT_TRUE(owner.log->append_marker(RaftIndex(99)));
  ASSERT_TRUE(withdraw_tail(*owner.fs, testing::kDir, *owner.log, kept));
  ASSERT_TRUE(owner.open());
  EXPECT_EQ(owner.log->view()->end(), kept);
  EXPECT_EQ(*owner.log->view()->markers, markers);
  EXPECT_EQ(owner.log->committed(), committed);
}

TEST_F(ReplicatedLog, DamageAboveTheWatermark_IsCutAlthoughASyncHeadFollows) {
  store_committed(second_epoch.offset);
  damage(second_epoch.byte + 70);
  ASSERT_TRUE(owner.open());
  EXPECT_EQ(owner.log->view()->end(), second_epoch);
}

TEST_F(ReplicatedLog, DamagedMarkerBelowTheWatermark_StaysInPlaceAndIsReported) {
  store_committed(owner.log->hwm());
  const Position end = owner.log->view()->end();
  damage(second_epoch.byte + 70);
  ASSERT_TRUE(owner.open());
  EXPECT_EQ(owner.log->view()->end(), end);
  EXPECT_TRUE(owner.log->view()->may_lack_markers);
}

TEST_F(ReplicatedLog, DamagedEndBelowTheWatermark_IsCutAndRememberedAsMissing) {
  const Position end = owner.log->view()->end();
  store_committed(end.offset);
  damage(end.byte - 1);
  for (int opening = 0; opening < 2; ++opening) {
    ASSERT_TRUE(owner.open());
    EXPECT_EQ(owner.log->hwm().plus(3), end.offset);
    EXPECT_EQ(owner.log->committed(), end.offset);
    EXPECT_EQ(owner.log->view()->segments(), 3u);
  }
}

TEST_F(ReplicatedLog, Retention_KeepsUncommittedRecords) {
  RetentionRule rule{UnixMillis(4'000'000'000'000), 1, true, false, true};
  store_committed(Offset(1));
  EXPECT_EQ(owner.log->retain(rule).value().segments, 0u);
  EXPECT_EQ(retain_cold(*owner.fs, testing::kDir, rule).value().segments, 0u);
  store_committed(owner.log->hwm());
  EXPECT_EQ(owner.log->retain(rule).value().segments, 2u);
}

TEST_F(ReplicatedLog, BatchThatKeepsTheMark_SkipsDuplicatesAndHidesNoEarlierRecord) {
  const std::vector<testing::Rec> later{testing::rec(2, 6), testing::rec(2, 9)};
  AppendBatch batch = testing::batch_of(later);
  batch.keeps_mark = true;
  EXPECT_EQ(owner.log->stage({batch}, UnixMillis(0)).value().front().appended, 1u);
  owner.log->publish();
  EXPECT_EQ(testing::append(*owner.log, testing::recs(2, 7, 8)).value().appended, 2u);
}

// A replica whose disk has less room than its active segment takes.
class ReplicaWithoutRoom : public ::testing::Test {
 protected:
  void SetUp() override { begin(1); }

  // Stores 40 as the high watermark, and appends three more records.
  void begin(std::uint64_t seed) {
    replica.log.reset();
    replica.fs = testing::new_disk(seed);
    ASSERT_TRUE(open());
    ASSERT_TRUE(replica.log->append_marker(RaftIndex(5)));
    ASSERT_TRUE(testing::append(*replica.log, testing::recs(1, 1, 40, 200)));
    replica.log->set_committed(Offset(40));
    ASSERT_TRUE(replica.log->persist_hwm());
    committed = replica.log->view()->end();
    ASSERT_TRUE(testing::append(*replica.log, testing::recs(1, 41, 43, 200)));
    replica.fs->faults.capacity_bytes = replica.fs->used_bytes() + 6000;
  }

  Result<void> open() {
    replica.log.reset();
    SegmentedLog::OpenOptions how = testing::options();
    how.replicated = true;
    NARAD_TRY(replica.log, SegmentedLog::open(*replica.fs, how));
    return ok();
  }

  // Leaves records 44 to 46 in the page cache, where no later sync may find them.
  void kill_after_failed_sync() {
    replica.fs->fail_call(sim::FsCall::sync, 1, false, EIO, ".log");
    replica.fs->fail_call(sim::FsCall::truncate, 1);
    ASSERT_FALSE(testing::append(*replica.log, testing::recs(1, 44, 46, 200)));
    replica.log.reset();
    replica.fs->clear_failures();
    replica.fs->process_restart();
  }

  // Opens the log, which must then have `records` durable records, and take a marker and a seal.
  void expect_writable(std::uint64_t records) {
    ASSERT_TRUE(open());
    ASSERT_FALSE(replica.log->latched()) << replica.log->latched()->text();
    EXPECT_TRUE(replica.fs->durable_bytes(segment) == replica.fs->seen_bytes(segment));
    EXPECT_EQ(replica.fs->unsynced_names(), 0u);
    testing::expect_content(*replica.fs, *replica.log, testing::recs(1, 1, records, 200));
    EXPECT_TRUE(replica.log->append_marker(RaftIndex(20)));
    EXPECT_TRUE(replica.log->seal());
  }

  const std::string segment = testing::file_path(Offset(0));
  ReplicaLog replica;
  Position committed;
};

TEST_F(ReplicaWithoutRoom, ClosedWithAnUncommittedTail_OpensWritableAndKeepsItsAge) {
  ASSERT_TRUE(replica.log->close());
  const UnixMillis written = replica.fs->stat(segment).value().mtime;
  expect_writable(43);
  EXPECT_EQ(replica.log->committed(), Offset(40));
  EXPECT_EQ(replica.fs->stat(segment).value().mtime, written);
}

TEST_F(ReplicaWithoutRoom, ClosedWhileBehind_OpensWritable) {
  replica.log->set_committed(Offset(50));
  ASSERT_TRUE(replica.log->close());
  expect_writable(43);
  EXPECT_EQ(replica.log->committed(), Offset(50));
}

TEST_F(ReplicaWithoutRoom, Cut_OpensWritable) {
  ASSERT_TRUE(replica.log->close());
  ASSERT_TRUE(cut_log(*replica.fs, testing::kDir, committed));
  expect_writable(40);
}

TEST_F(ReplicaWithoutRoom, WithdrawnAboveTheWatermark_OpensWritable) {
  const Position kept = replica.log->view()->end();
  ASSERT_TRUE(testing::append(*replica.log, testing::recs(1, 44, 46, 200)));
  ASSERT_TRUE(withdraw_tail(*replica.fs, testing::kDir, *replica.log, kept));
  expect_writable(43);
}

TEST_F(ReplicaWithoutRoom, TornTail_IsKeptInTheCutFile) {
  const std::uint64_t bytes = replica.log->view()->active.bytes;
  ASSERT_TRUE(replica.fs->corrupt(segment, bytes - 1, std::byte{1}));
  expect_writable(40);
  EXPECT_EQ(replica.fs->seen_size(testing::file_path(Offset(0), kReplicaCutSuffix)),
            bytes - committed.byte);
}

TEST_F(ReplicaWithoutRoom, KilledAfterAFailedSync_MakesWhatItShowsDurable) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    begin(seed);
    kill_after_failed_sync();
    expect_writable(46);
  }
}

TEST_F(ReplicaWithoutRoom, AnyCallOfTheOpeningFails_TheNextMakesEverythingDurable) {
  for (const int error : {EIO, ENOSPC}) {
    for (std::uint64_t n = 1;; ++n) {
      SCOPED_TRACE(cat("error ", error, " at call ", n));
      begin(n);
      kill_after_failed_sync();
      replica.fs->fail_call(sim::FsCall::any, n, false, error);
      (void)open();
      if (!replica.fs->failure_fired()) break;
      replica.fs->clear_failures();
      expect_writable(46);
    }
  }
}

TEST_F(ReplicaWithoutRoom, NoRoomEvenToOverwrite_StoresNoWatermarkOverTheTail) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    begin(seed);
    kill_after_failed_sync();
    replica.fs->fail_call(sim::FsCall::pwrite, 1, true, ENOSPC, ".log");
    ASSERT_TRUE(open());
    ASSERT_TRUE(replica.log->latched());
    replica.log->set_committed(Offset(46));
    ASSERT_TRUE(replica.log->persist_hwm());
    ASSERT_FALSE(replica.log->close());
    replica.fs->clear_failures();
    expect_writable(46);
    EXPECT_EQ(replica.log->committed(), Offset(46));
  }
}

// A disk that garbles a sector while it is overwritten can cost the tail, but nothing before it.
TEST_F(ReplicaWithoutRoom, PowerCutAtAnyStepOfTheOpening_LosesOnlyWhatTheDiskGarbles) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    const bool garbles = seed % 2 == 0;
    for (std::uint64_t n = 1;; ++n) {
      SCOPED_TRACE(cat("seed ", seed, ", step ", n));
      begin(seed * 100 + n);
      replica.fs->faults.cut_garbage = garbles ? 1 : 0;
      replica.fs->cut_power_at(replica.fs->ops() + n, {}, sim::SimFs::Cut::during_call);
      if (open() && !replica.fs->frozen()) break;
      replica.log.reset();
      replica.fs->power_cycle();
      ASSERT_TRUE(open());
      expect_writable(garbles && replica.log->hwm() == Offset(40) ? 40 : 43);
    }
  }
}

}  // namespace
}  // namespace narad::seglog
