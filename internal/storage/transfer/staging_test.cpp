// Staging: resuming, cutting and verifying copies, with a real log as the source.
#include "internal/storage/transfer/staging.h"

#include "internal/storage/transfer/staging_for_test.h"

namespace narad::transfer {
namespace {

using namespace testing;
using sim::FsCall;

TEST_F(StagingTest, CPY_2_EachPassCopiesWhatAppearedSinceTheOneBefore) {
  source.append(50);
  reopen();
  const std::uint64_t first = pass().value();
  EXPECT_EQ(first, staging->listed_bytes());
  EXPECT_EQ(pass().value(), 0u);
  const std::uint64_t before = staging->listed_bytes();
  source.append(40);
  EXPECT_EQ(pass().value(), staging->listed_bytes() - before);
}

TEST_F(StagingTest, CPY_10_RestartedDestination_FetchesOnlyWhatItLacks) {
  source.append(150);
  reopen();
  ASSERT_TRUE(pass());
  const std::uint64_t staged = staging->bytes();
  disk.power_cycle();
  reopen();
  EXPECT_EQ(staging->bytes(), staged);
  EXPECT_TRUE(staging->reached_source());
  EXPECT_EQ(staging->highest_hwm(), Offset(150));
  source.append(10);
  const std::uint64_t copied = pass().value();
  EXPECT_EQ(copied, staging->listed_bytes() - staged);
  ASSERT_TRUE(drain());
  EXPECT_EQ(problem(), "");
}

TEST_F(StagingTest, OnlyWhatIsRecordedAsSynced_CountsAfterARestart) {
  source.append(100);
  reopen();
  ASSERT_TRUE(list());
  const auto ranges = pieces(*staging, 600);
  ASSERT_GT(ranges.size(), 3u);
  ASSERT_TRUE(staging->append(ranges[0], source.chunk(ranges[0].base, 0, 600).value()));
  ASSERT_TRUE(staging->sync());
  ASSERT_TRUE(staging->append(ranges[1], source.chunk(ranges[1].base, 600, 600).value()));
  // The process ends, the machine does not: the page cache shows more than the disk holds.
  staging.reset();
  disk.process_restart();
  reopen();
  EXPECT_EQ(staging->bytes(), 600u);
  EXPECT_EQ(disk.seen_bytes(file(Offset(0)))->size(), 1200u) << "the source may have lost them";
  ASSERT_TRUE(list());
  EXPECT_EQ(disk.seen_bytes(file(Offset(0)))->size(), 600u);
  ASSERT_TRUE(drain());
  EXPECT_EQ(problem(), "");
}

TEST_F(StagingTest, RecordedFile_ThatIsNotThereAnyMore_IsFetchedAgain) {
  source.append(100);
  reopen();
  ASSERT_TRUE(pass());
  ASSERT_TRUE(disk.remove(file(Offset(0))));
  ASSERT_TRUE(staging->rescan());  // sizes come from the files
  EXPECT_FALSE(pieces(*staging, 100000).empty());
  ASSERT_TRUE(drain());
  EXPECT_EQ(problem(), "");
}

TEST_F(StagingTest, CMT_5_NoMoreIsStagedThanWasListed) {
  source.append(20);
  reopen();
  ASSERT_TRUE(list());
  const std::uint64_t listed = staging->listed_bytes();
  source.append(40);  // after the listing
  for (const SegmentRange& r : pieces(*staging, 1000)) {
    ASSERT_TRUE(staging->append(r, source.chunk(r.base, r.from, r.bytes).value()));
  }
  EXPECT_EQ(staging->bytes(), listed);
  EXPECT_EQ(problem(false), "");
}

TEST_F(StagingTest, SourceThatComesBackWithLess_ChangesNothing) {
  source.append(120);
  reopen();
  ASSERT_TRUE(drain());
  const std::uint64_t before = disk.digest();
  const Listing good = source.listing();

  std::vector<Listing> bad(6, good);
  bad[0].hwm = Offset(119);
  bad[1].log = LogId(5);
  bad[2].segments.erase(bad[2].segments.begin() + 1);
  bad[3].segments.clear();
  bad[3].hwm = Offset(500);
  bad[4].segments.insert(bad[4].segments.begin() + 1, {Offset(1), 10, true, kNow});
  bad[5].segments[0].bytes -= 1;
  for (const Listing& listing : bad) {
    auto taken = staging->accept(listing, kNow);
    ASSERT_FALSE(taken);
    EXPECT_EQ(taken.error().code(), Errc::conflict);
  }
  EXPECT_EQ(disk.digest(), before);
  ASSERT_TRUE(staging->accept(good, kNow));
  EXPECT_EQ(problem(), "");
}

TEST_F(StagingTest, SourceThatComesBackWithLess_IsKnownAfterARestart) {
  source.append(50);
  reopen();
  ASSERT_TRUE(list());  // nothing fetched yet: the HWM was named
  disk.power_cycle();
  reopen();
  Listing less = source.listing();
  less.hwm = Offset(49);
  auto taken = staging->accept(less, kNow);
  ASSERT_FALSE(taken);
  EXPECT_NE(taken.error().text().find("49"), std::string::npos);
}

TEST_F(StagingTest, OfTwoBadReadings_TheOneWithMoreIntactFramesStays) {
  source.append(20);
  reopen();
  ASSERT_TRUE(list());
  const SegmentRange r = pieces(*staging, 1 << 20).front();
  const std::string right = source.chunk(r.base, r.from, r.bytes).value();
  const auto spoil = [&](std::string bytes, std::initializer_list<std::size_t> at) {
    for (std::size_t i : at) bytes[i] = static_cast<char>(bytes[i] ^ 1);
    return bytes;
  };
  const std::size_t n = right.size();
  ASSERT_TRUE(staging->append(r, spoil(right, {n / 4, n / 2, n * 3 / 4})));
  const auto again = staging->compare(r.base, source.digests(r.base));
  ASSERT_EQ(again.size(), 1u);
  const std::string better = spoil(right, {n / 2});
  ASSERT_TRUE(staging->replace(again[0], better));
  EXPECT_EQ(to_text(*disk.seen_bytes(file(Offset(0)))), better);
  EXPECT_EQ(staging->damaged_blocks(), 1u);
}

TEST_F(StagingTest, BlockOnceConfirmed_StaysThoughTheSourceDisagreesLater) {
  source.append(20);
  reopen();
  ASSERT_TRUE(drain());
  SegmentDigests other = source.digests(Offset(0));
  other.blocks[0] = *other.blocks[0] ^ 1;  // read off a rotten disk after a restart
  EXPECT_TRUE(staging->compare(Offset(0), other).empty());
  EXPECT_EQ(problem(), "");
}

TEST_F(StagingTest, VER_1_CopyThatIsShortOrLong_IsNamed) {
  source.append(100);
  reopen();
  ASSERT_TRUE(drain());
  const Offset last = source.listing().segments.back().base;
  const std::uint64_t size = disk.seen_bytes(file(last))->size();
  {
    auto f = disk.open(file(last), OpenMode::read_write);
    ASSERT_TRUE(f.value()->truncate(size - 1));
  }
  EXPECT_NE(problem().find("bytes, not"), std::string::npos);
  ASSERT_TRUE(staging->rescan());
  EXPECT_NE(problem().find("is missing"), std::string::npos);
  ASSERT_TRUE(drain());
  EXPECT_EQ(problem(), "");

  Listing ahead = source.listing();
  ahead.hwm = Offset(101);
  ASSERT_TRUE(staging->accept(ahead, kNow));
  EXPECT_NE(problem().find("before the high watermark 101"), std::string::npos);
}

TEST_F(StagingTest, Verify_ReadsNoPayload) {
  seglog::Knobs knobs;
  knobs.segment_bytes = 256u << 10;
  knobs.frame_raw_bytes = 64u << 10;
  SourceLog large(knobs, 5);
  for (int i = 0; i < 12; ++i) large.append(5, 20'000);
  reopen();
  ASSERT_TRUE(staging->accept(large.listing(), kNow));
  for (const SegmentRange& r : pieces(*staging, 1 << 20)) {
    ASSERT_TRUE(staging->append(r, large.chunk(r.base, r.from, r.bytes).value()));
  }
  for (const Offset base : staging->undigested(true)) {
    ASSERT_TRUE(staging->compare(base, large.digests(base)).empty());
  }
  const std::uint64_t before = disk.digest();
  const std::uint64_t writes = disk.ops();
  const std::uint64_t reads = disk.calls(FsCall::pread);
  EXPECT_EQ(problem(), "");
  EXPECT_EQ(disk.ops(), writes) << "read-only";
  EXPECT_EQ(disk.digest(), before);
  EXPECT_LE(disk.calls(FsCall::pread) - reads, 16u) << "headers of the last segment alone";
}

TEST_F(StagingTest, WalkedAhead_HeadersAreNotReadAgainUnderTheFreeze) {
  seglog::Knobs knobs;
  knobs.segment_bytes = 4u << 20;
  knobs.frame_raw_bytes = 64u << 10;
  SourceLog large(knobs, 5);
  for (int i = 0; i < 30; ++i) large.append(5, 20'000);
  reopen();
  ASSERT_TRUE(staging->accept(large.listing(), kNow));
  for (const SegmentRange& r : pieces(*staging, 1 << 20)) {
    ASSERT_TRUE(staging->append(r, large.chunk(r.base, r.from, r.bytes).value()));
  }
  for (const Offset base : staging->undigested(true)) {
    ASSERT_TRUE(staging->compare(base, large.digests(base)).empty());
  }
  const auto reads_of_verify = [&] {
    const std::uint64_t before = disk.calls(FsCall::pread);
    EXPECT_EQ(problem(), "");
    EXPECT_EQ(staging->end().value(), large.log->hwm());
    return disk.calls(FsCall::pread) - before;
  };
  EXPECT_GT(reads_of_verify(), 20u);
  ASSERT_TRUE(staging->walk_ahead());
  EXPECT_EQ(reads_of_verify(), 0u);
}

TEST_F(StagingTest, WalkedAhead_TheBeginningOfAFrameIsLookedAtAgain) {
  source.append(20);
  reopen();
  ASSERT_TRUE(list());
  // Piece by piece, most of which end within a frame.
  for (const SegmentRange& r : pieces(*staging, 37)) {
    ASSERT_TRUE(staging->append(r, source.chunk(r.base, r.from, r.bytes).value()));
    ASSERT_TRUE(staging->walk_ahead());
  }
  ASSERT_TRUE(drain());
  EXPECT_EQ(problem(), "");
}

TEST_F(StagingTest, AGE_5_AGE_6_TimesInTheFutureAndTimesUnsaid_AreNotTaken) {
  const ListedSegment s{Offset(0), 10, true, kNow};
  const UnixMillis earlier(kNow.value() - 3'600'000);
  EXPECT_EQ(copied_mtime(s, earlier, kNow, kNow), UnixMillis(kNow.value() + 3'600'000));
  EXPECT_EQ(copied_mtime(s, UnixMillis(earlier.value() - 1), kNow, kNow), std::nullopt);
  EXPECT_EQ(copied_mtime(s, std::nullopt, kNow, kNow), std::nullopt);
  EXPECT_EQ(copied_mtime({Offset(0), 10, true, std::nullopt}, kNow, kNow, kNow), std::nullopt);
}

TEST_F(StagingTest, DUR_2_SealedSegment_IsDurableAsItsLastChunkLands) {
  source.append(200);
  reopen();
  ASSERT_TRUE(list());
  const Offset second = source.listing().segments[1].base;
  for (const SegmentRange& r : pieces(*staging, 1000)) {
    if (r.base == second) break;
    ASSERT_TRUE(staging->append(r, source.chunk(r.base, r.from, r.bytes).value()));
    ASSERT_TRUE(sync_sealed(disk, *staging, r.base));
  }
  ASSERT_TRUE(disk.sync_dir(staged_path()));
  EXPECT_EQ(disk.durable_bytes(file(Offset(0))), disk.seen_bytes(file(Offset(0))));
}

TEST_F(StagingTest, EmptySegment_IsStagedToo) {
  Listing l;
  l.incarnation = kIncarnation;
  l.log = kLog;
  l.hwm = Offset(0);
  l.segments = {{Offset(0), 0, false, kNow}};
  reopen();
  ASSERT_TRUE(staging->accept(l, kNow));
  EXPECT_TRUE(disk.seen_bytes(file(Offset(0))));
  EXPECT_EQ(problem(), "");
  ASSERT_TRUE(staging->sync());
  reopen();
  EXPECT_EQ(problem(), "") << "also after a restart";
}

TEST_F(StagingTest, NamesNearTheLimit_AreHashedAndDistinct) {
  EXPECT_EQ(staging_name({"a-b", PartitionId(12)}), "a-b-12");
  const std::string a(255, 'a');
  const std::string b = std::string(254, 'a') + "b";
  const std::string name = staging_name({a, PartitionId(107)});
  EXPECT_LE(name.size() + std::string(".quarantine.999").size(), 255u);
  EXPECT_NE(name, staging_name({b, PartitionId(107)}));
  EXPECT_TRUE(name.ends_with("-107"));
  EXPECT_NE(name.find('~'), std::string::npos);
}

TEST_F(StagingTest, Record_SurvivesWordForWord) {
  source.append(30);
  source.frontier = Offset(4);
  StagingRecord record;
  record.partition = kPartition;
  record.incarnation = kIncarnation;
  record.move_id = RaftIndex(40);
  record.source = "s";
  record.highest_hwm = Offset(30);
  record.synced = {{Offset(0), 4000}, {Offset(20), 0}};
  record.newest = TakenListing{source.listing(), kNow};
  const std::string text = encode_staging_record(record);
  EXPECT_EQ(decode_staging_record(text), record);
  for (std::size_t i = 0; i < text.size(); i += 7) {
    std::string damaged = text;
    damaged[i] = static_cast<char>(damaged[i] ^ 4);
    EXPECT_EQ(decode_staging_record(damaged), std::nullopt) << i;
    EXPECT_EQ(decode_staging_record(text.substr(0, i)), std::nullopt) << i;
  }
}

}  // namespace
}  // namespace narad::transfer
