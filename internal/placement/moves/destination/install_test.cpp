// Finishing, installing and disposing of staged copies, with a real log as the source.
#include "internal/placement/moves/destination/install.h"

#include "internal/placement/moves/destination/copy_rules.h"
#include "internal/placement/moves/destination/staging_directories.h"
#include "internal/storage/delivery/consumer_files.h"
#include "internal/storage/fanout_cursors/link_files.h"
#include "internal/storage/transfer/staging_for_test.h"

namespace narad::moves {
namespace {

namespace fixture = transfer::testing;
using sim::FsCall;

class InstallTest : public fixture::StagingTest {
 protected:
  static FinishPlan plan(std::uint64_t epoch = 3) {
    FinishPlan p;
    p.self = "d";
    p.epoch = epoch;
    p.fresh_log = LogId(77);
    p.now = fixture::kNow;
    return p;
  }
  // Finishes, puts the copy to its place and opens it there.
  std::unique_ptr<seglog::SegmentedLog> install() {
    auto finished = finish(disk, *staging, plan());
    EXPECT_TRUE(finished) << finished.error().text();
    EXPECT_TRUE(disk.rename(fixture::staged_path(), kPlace));
    EXPECT_TRUE(sync_install(disk, kPlace, fixture::staged_path()));
    disk.power_cycle();
    return open_copy();
  }
  std::unique_ptr<seglog::SegmentedLog> open_copy() {
    seglog::SegmentedLog::OpenOptions o;
    o.directory = kPlace;
    o.knobs = fixture::small_segments();
    auto opened = seglog::SegmentedLog::open(disk, std::move(o));
    EXPECT_TRUE(opened) << opened.error().text();
    return opened ? std::move(opened.value()) : nullptr;
  }
  static constexpr const char* kPlace = "/d/p00003";
};

TEST_F(InstallTest, CPY_11_CPY_12_InstalledCopy_OpensAsTheSourceIs) {
  source.append(200);
  reopen();
  ASSERT_TRUE(drain());
  ASSERT_GT(source.log->view()->segments(), 3u);
  EXPECT_EQ(problem(), "");
  auto copy = install();
  ASSERT_NE(copy, nullptr);
  EXPECT_TRUE(copy->open_report().clean) << "a move leaves nothing to recover";
  EXPECT_EQ(copy->hwm(), source.log->hwm());
  EXPECT_EQ(copy->id(), source.log->id());
  EXPECT_EQ(copy->origins().entries(), source.log->origins().entries());
  EXPECT_EQ(fixture::SourceLog::records(disk, kPlace, *copy->view()), source.records());
  for (const auto& s : source.listing().segments) {
    auto theirs = source.chunk(s.base, 0, s.bytes);
    auto ours = disk.seen_bytes(join_path(kPlace, seglog::segment_name(s.base)));
    ASSERT_TRUE(ours);
    EXPECT_EQ(to_text(*ours), theirs.value());
  }
}

TEST_F(InstallTest, CPY_12_CMT_9_WhatTheSourceNeverCommitted_IsNotInTheCopy) {
  source.append(20);
  seglog::AppendBatch batch;
  batch.origin = OriginId(9);
  batch.records.push_back({Sequence(500), {"k", "never committed"}});
  ASSERT_TRUE(source.log->stage({batch}, fixture::kNow));  // written, not published
  reopen();
  ASSERT_TRUE(drain());
  EXPECT_EQ(problem(), "");
  auto copy = install();
  ASSERT_NE(copy, nullptr);
  EXPECT_EQ(copy->hwm(), Offset(20));
  const auto records = fixture::SourceLog::records(disk, kPlace, *copy->view());
  EXPECT_EQ(records.size(), 20u);
  EXPECT_EQ(records.back().find("never"), std::string::npos);
}

TEST_F(InstallTest, TinyChunks_GiveAnIdenticalCopy) {
  source.append(60);
  reopen();
  while (true) {
    auto copied = pass(7);
    ASSERT_TRUE(copied) << copied.error().text();
    if (copied.value() == 0) break;
  }
  for (const Offset base : staging->undigested(true)) ASSERT_TRUE(digest(base));
  EXPECT_EQ(problem(), "");
  auto copy = install();
  ASSERT_NE(copy, nullptr);
  EXPECT_EQ(fixture::SourceLog::records(disk, kPlace, *copy->view()), source.records());
}

TEST_F(InstallTest, FileWhoseSyncFailed_IsUnlinkedAndFetchedAnew) {
  source.append(100);
  reopen();
  ASSERT_TRUE(list());
  disk.fail_call(FsCall::sync, 1, false, 5, seglog::segment_name(Offset(0)));
  auto first = pass();
  ASSERT_FALSE(first);
  EXPECT_FALSE(disk.seen_bytes(file(Offset(0))));
  ASSERT_TRUE(drain());
  EXPECT_EQ(problem(), "");
  auto copy = install();
  ASSERT_NE(copy, nullptr);
  EXPECT_EQ(fixture::SourceLog::records(disk, kPlace, *copy->view()), source.records());
}

TEST_F(InstallTest, CMT_6_SegmentListedShorterLater_IsCutBack) {
  source.opening = 0;  // a listing that names an opening may never shrink
  source.append(10);
  reopen();
  Listing longer = source.listing();
  const std::uint64_t committed = longer.segments.back().bytes;
  // The listing has the whole file, in which a failing commit stands.
  seglog::AppendBatch batch;
  batch.origin = OriginId(9);
  batch.records.push_back({Sequence(500), {"k", "fails"}});
  ASSERT_TRUE(source.log->stage({batch}, fixture::kNow));
  longer.segments.back().bytes = source.disk.seen_bytes(source_file(Offset(0)))->size();
  ASSERT_GT(longer.segments.back().bytes, committed);
  ASSERT_TRUE(staging->accept(longer, fixture::kNow));
  for (const transfer::SegmentRange& r : fixture::pieces(*staging, 1000)) {
    ASSERT_TRUE(staging->append(r, source.chunk(r.base, r.from, r.bytes).value()));
  }
  source.log->abandon();
  ASSERT_TRUE(list());
  EXPECT_EQ(disk.seen_bytes(file(Offset(0)))->size(), committed);
  source.append(3);
  ASSERT_TRUE(list());
  ASSERT_TRUE(drain());
  EXPECT_EQ(problem(), "");
  auto copy = install();
  ASSERT_NE(copy, nullptr);
  EXPECT_EQ(fixture::SourceLog::records(disk, kPlace, *copy->view()), source.records());
}

TEST_F(InstallTest, CMT_7_CMT_8_CopyPastTheHwm_IsCutBackBeforeTheVerify) {
  source.append(10);
  Listing older = source.listing();
  older.log = LogId(0);
  older.listed_at.reset();
  for (auto& s : older.segments) s.mtime.reset();
  source.append(5);  // uncommitted, as far as this listing goes
  older.segments.back().bytes = source.listing().segments.back().bytes;
  reopen();
  ASSERT_TRUE(staging->accept(older, fixture::kNow));
  for (const transfer::SegmentRange& r : fixture::pieces(*staging, 1000)) {
    ASSERT_TRUE(staging->append(r, source.chunk(r.base, r.from, r.bytes).value()));
  }
  EXPECT_NE(problem(false).find("past the high watermark 10"), std::string::npos);
  ASSERT_TRUE(staging->cut_uncommitted_frames());
  EXPECT_EQ(problem(false), "");
  auto copy = install();
  ASSERT_NE(copy, nullptr);
  EXPECT_TRUE(copy->open_report().clean);
  EXPECT_EQ(copy->hwm(), Offset(10));
  EXPECT_EQ(copy->id(), fixture::kLog) << "from the control frame";
}

TEST_F(InstallTest, SegmentsThatRetentionTook_LeaveTheCopyToo) {
  source.append(200);
  reopen();
  ASSERT_TRUE(pass());
  seglog::RetentionRule rule{UnixMillis(fixture::kNow.value() + 1'000'000'000'000), 1, true};
  ASSERT_GT(source.log->retain(rule).value().segments, 0u);
  source.append(10);
  ASSERT_TRUE(drain());
  EXPECT_FALSE(disk.seen_bytes(file(Offset(0))));
  EXPECT_EQ(problem(), "");
  auto copy = install();
  ASSERT_NE(copy, nullptr);
  EXPECT_EQ(copy->view()->oldest(), source.log->view()->oldest());
  EXPECT_EQ(fixture::SourceLog::records(disk, kPlace, *copy->view()), source.records());
}

TEST_F(InstallTest, SegmentsThatRetentionTook_AreNotInstalledAfterAFailedRemoval) {
  source.append(200);
  reopen();
  ASSERT_TRUE(pass());
  seglog::RetentionRule rule{UnixMillis(fixture::kNow.value() + 1'000'000'000'000), 1, true};
  ASSERT_GT(source.log->retain(rule).value().segments, 0u);
  disk.fail_call(FsCall::remove, 1, false, 5, seglog::segment_name(Offset(0)));
  ASSERT_FALSE(pass());
  ASSERT_TRUE(drain());
  auto copy = install();
  ASSERT_NE(copy, nullptr);
  EXPECT_EQ(copy->view()->oldest(), source.log->view()->oldest());
}

TEST_F(InstallTest, QuarantinedCopy_KeepsItsUnsyncedBytesThroughAPowerCut) {
  source.append(20);
  reopen();
  ASSERT_TRUE(list());
  const transfer::SegmentRange r = fixture::pieces(*staging, 1 << 20).front();
  const std::string bytes = source.chunk(r.base, r.from, r.bytes).value();
  ASSERT_TRUE(staging->append(r, bytes));
  staging.reset();
  const std::string path = quarantine_staging(disk, fixture::staged_path()).value();
  disk.faults.cut_keep = 0;
  disk.power_cycle();
  const auto kept = disk.seen_bytes(join_path(path, seglog::segment_name(r.base)));
  EXPECT_EQ(to_text(kept.value_or(Bytes())), bytes);
}

TEST_F(InstallTest, BlockThatArrivedOtherwise_IsFetchedOnceMore) {
  source.append(20);
  reopen();
  ASSERT_TRUE(list());
  const transfer::SegmentRange r = fixture::pieces(*staging, 1 << 20).front();
  std::string bytes = source.chunk(r.base, r.from, r.bytes).value();
  bytes[bytes.size() / 2] = static_cast<char>(bytes[bytes.size() / 2] ^ 0x40);
  ASSERT_TRUE(staging->append(r, bytes));
  EXPECT_FALSE(problem().empty()) << "it was not held against the source's digests yet";
  const auto again = staging->compare(r.base, source.digests(r.base));
  ASSERT_EQ(again.size(), 1u);
  ASSERT_TRUE(
      staging->replace(again[0], source.chunk(r.base, again[0].from, again[0].bytes).value()));
  EXPECT_EQ(staging->damaged_blocks(), 0u);
  EXPECT_EQ(problem(), "");
  auto copy = install();
  EXPECT_EQ(fixture::SourceLog::records(disk, kPlace, *copy->view()), source.records());
}

TEST_F(InstallTest, VER_8_RotAtTheSource_TravelsAsItIs) {
  source.append(200);
  ASSERT_GT(source.log->view()->segments(), 3u);
  const auto flipped = source.disk.seen_bytes(source_file(Offset(0)))->size() / 2;
  ASSERT_TRUE(source.disk.corrupt(source_file(Offset(0)), flipped, std::byte{0x10}));
  const auto theirs = source.records();
  reopen();
  ASSERT_TRUE(drain());
  EXPECT_EQ(staging->damaged_blocks(), 1u);
  EXPECT_EQ(problem(), "") << "a sealed segment is not proven";
  auto copy = install();
  ASSERT_NE(copy, nullptr);
  EXPECT_EQ(fixture::SourceLog::records(disk, kPlace, *copy->view()), theirs);
  EXPECT_EQ(read_marker(disk, kPlace).value()->receipt.damaged_blocks, 1u);
  EXPECT_FALSE(disk.seen_bytes(join_path(kPlace, seglog::log_file_name(Offset(0), ".sum"))))
      << "digests of rotten bytes would hide the rot from the next move";
}

TEST_F(InstallTest, AGE_3_AGE_4_SegmentsAreAsOldHereAsTheyWereThere) {
  source.append(200);
  source.listed_at = UnixMillis(fixture::kNow.value() + 50'000'000);  // its clock is hours ahead
  Listing l = source.listing();
  for (auto& s : l.segments) s.mtime = UnixMillis(source.listed_at.value() - 7'200'000);
  reopen();
  ASSERT_TRUE(drain());
  ASSERT_TRUE(staging->accept(l, fixture::kNow));
  ASSERT_TRUE(finish(disk, *staging, plan()));
  for (const auto& s : l.segments) {
    EXPECT_EQ(disk.stat(file(s.base)).value().mtime, UnixMillis(fixture::kNow.value() - 7'200'000));
  }
}

TEST_F(InstallTest, CON_4_CON_5_CON_7_PositionsPastTheHwm_AreCapped) {
  source.append(40);
  source.frontier = Offset(10);
  source.acked_ahead = {{Offset(12), Offset(15)}, {Offset(30), Offset(60)}};
  reopen();
  ASSERT_TRUE(drain());
  auto copy = install();
  auto opened =
      delivery::ConsumerFiles::open(disk, kPlace, fixture::kIncarnation.value(), copy->hwm());
  ASSERT_TRUE(opened) << opened.error().text();
  EXPECT_FALSE(opened.value().report.clamped);
  EXPECT_TRUE(opened.value().report.unreadable.empty());
  EXPECT_EQ(opened.value().positions.frontier, Offset(10));
  const std::vector<delivery::OffsetRun> ahead{{Offset(12), Offset(15)}, {Offset(30), Offset(40)}};
  EXPECT_EQ(opened.value().positions.acked_ahead, ahead);

  Listing past = source.listing();
  past.frontier = Offset(41);
  const CopiedPositions capped = copied_positions(past, Offset(40));
  EXPECT_TRUE(capped.capped);
  EXPECT_EQ(capped.positions.frontier, Offset(40));
  EXPECT_TRUE(capped.positions.acked_ahead.empty());
}

TEST_F(InstallTest, PartialCopy_StoresNoPositionBeyondItsEnd) {
  source.append(200);
  source.frontier = Offset(200);
  reopen();
  ASSERT_TRUE(drain());
  ASSERT_TRUE(disk.remove(file(source.listing().segments.back().base)));
  reopen();
  transfer::PartialCopy copy;
  while (staging->survey_one(copy).value()) {
  }
  ASSERT_LT(copy.contents.end, Offset(200));
  ASSERT_TRUE(staging->cut_after(copy));
  FinishPlan partial = plan(0);
  partial.partial = copy.contents;
  ASSERT_TRUE(finish(disk, *staging, partial));
  // Opening with the source's high watermark shows the stored position, because nothing caps it.
  auto opened = delivery::ConsumerFiles::open(disk, fixture::staged_path(),
                                              fixture::kIncarnation.value(), Offset(200));
  ASSERT_TRUE(opened) << opened.error().text();
  EXPECT_EQ(opened.value().positions.frontier, copy.contents.end);
}

TEST_F(InstallTest, CUR_2_CUR_5_CUR_6_CursorsThatVerify_AreLoweredToTheHwm) {
  source.append(20);
  const auto cursor = [](std::string child, std::uint64_t next) {
    const Bytes file =
        fanout::encode_cursor_file({2, 0xab, Offset(next), child}, fixture::kIncarnation);
    return Sidecar{child, to_text(file)};
  };
  source.cursors = {cursor("child-a", 5), cursor("child-b", 900), cursor("child-c", 3)};
  source.cursors[2].bytes[20] ^= 1;
  reopen();
  ASSERT_TRUE(pass());
  const auto is_there = [&](const std::string& child) {
    return disk.seen_bytes(join_path(fixture::staged_path(), fanout::cursor_file_name(child)))
        .has_value();
  };
  EXPECT_FALSE(is_there("child-a")) << "only at the very end";
  ASSERT_TRUE(drain());
  auto finished = finish(disk, *staging, plan());
  ASSERT_TRUE(finished);
  EXPECT_EQ(finished.value().cursors_dropped, 1u);
  const auto next = [&](const std::string& child) {
    auto file = disk.seen_bytes(join_path(fixture::staged_path(), fanout::cursor_file_name(child)));
    return fanout::decode_cursor_file(*file, fixture::kIncarnation)->next;
  };
  EXPECT_EQ(next("child-a"), Offset(5));
  EXPECT_EQ(next("child-b"), Offset(20));
  EXPECT_FALSE(is_there("child-c"));
}

TEST_F(InstallTest, MRK_2_MRK_3_MRK_5_MarkerSaysWhatWasPromotedFromWhom) {
  source.append(30);
  source.links = {{"child-a", "00000000000000ab"}};
  reopen();
  ASSERT_TRUE(drain());
  auto finished = finish(disk, *staging, plan(6));
  ASSERT_TRUE(finished);
  const auto marker = read_marker(disk, fixture::staged_path()).value();
  ASSERT_TRUE(marker);
  EXPECT_EQ(*marker, finished.value().marker);
  EXPECT_EQ(marker->move_id, RaftIndex(40));
  EXPECT_EQ(marker->epoch, 6u);
  EXPECT_FALSE(marker->force_promoted);
  EXPECT_EQ(marker->promoted_hwm, Offset(30));
  EXPECT_EQ(marker->source, "s");
  EXPECT_EQ(marker->self, "d");
  EXPECT_EQ(marker->links, source.links);
  EXPECT_EQ(marker->receipt.records, 30u);
  EXPECT_EQ(marker->receipt.bytes, staging->bytes());
  EXPECT_NE(marker->receipt.digest, 0u);
}

TEST_F(InstallTest, CUR_8_MarkerNamesTheLinksOfThatMoment) {
  source.append(10);
  source.links = {{"child-a", "00000000000000ab"}};
  reopen();
  ASSERT_TRUE(drain());
  ASSERT_TRUE(finish(disk, *staging, plan(6)));
  source.links.push_back({"child-b", "00000000000000cd"});
  ASSERT_TRUE(list());
  ASSERT_TRUE(finish(disk, *staging, plan(8)));  // after a freeze that lapsed
  EXPECT_EQ(read_marker(disk, fixture::staged_path()).value()->links, source.links);
}

TEST_F(InstallTest, CUR_8_CUR_9_LinkThatAnOlderSourceDoesNotName_IsNamedByTheDestination) {
  source.append(10);
  source.links = {{"child-b", "00000000000000cd"}};
  reopen();
  ASSERT_TRUE(drain());
  FinishPlan p = plan(6);
  p.links = {{"child-a", "00000000000000ab"}, {"child-b", "00000000000000cd"}};
  ASSERT_TRUE(finish(disk, *staging, p));
  const fanout::LinkFiles copy =
      fanout::read_link_files(disk, fixture::staged_path(), fixture::kIncarnation).value();
  ASSERT_EQ(copy.records.installed.size(), 2u);
  EXPECT_EQ(copy.records.installed, copy.marker->links);
  for (const ChildLink& link : p.links) {
    EXPECT_EQ(fanout::cursor_start(copy.records, {link}, Offset(4), Offset(10)),
              (fanout::CursorStart{fanout::CursorStart::From::oldest, Offset(4)}));
  }
}

TEST_F(InstallTest, AGE_7_PowerLossMayUndoTheAges_AndNothingElse) {
  source.append(100);
  Listing l = source.listing();
  for (auto& s : l.segments) s.mtime = UnixMillis(fixture::kNow.value() - 9'000'000);
  reopen();
  ASSERT_TRUE(drain());
  ASSERT_TRUE(staging->accept(l, fixture::kNow));
  ASSERT_TRUE(finish(disk, *staging, plan()));
  for (std::uint64_t seed = 1; seed < 20; ++seed) {
    auto fs = disk.clone();
    fs->reseed(seed);
    fs->power_cycle();
    for (const auto& s : l.segments) EXPECT_GE(fs->stat(file(s.base)).value().mtime, *s.mtime);
    seglog::SegmentedLog::OpenOptions o;
    o.directory = fixture::staged_path();
    auto log = seglog::SegmentedLog::open(*fs, std::move(o));
    ASSERT_TRUE(log);
    EXPECT_EQ(fixture::SourceLog::records(*fs, fixture::staged_path(), *log.value()->view()),
              source.records());
  }
}

TEST(Disposal, FLP_21_QUA_4_QUA_5_OnlyWhatIsElsewhereIsRemoved) {
  DisposalCase c;
  c.row_exists = true;
  EXPECT_EQ(decide_disposal(c), Disposal::remove) << "no record";
  c.holds_records = true;
  c.log = LogId(7);
  c.end = Offset(90);
  EXPECT_EQ(decide_disposal(c), Disposal::ask_owner);
  c.owner = DisposalCase::Owner{LogId(7), Offset(90), {}};
  EXPECT_EQ(decide_disposal(c), Disposal::remove);
  c.owner->divergence = "its records are others";
  EXPECT_EQ(decide_disposal(c), Disposal::quarantine) << "it was set back";
  c.owner->divergence.clear();
  c.owner->hwm = Offset(89);
  EXPECT_EQ(decide_disposal(c), Disposal::quarantine) << "the owner does not have all of it";
  c.owner->hwm = Offset(500);
  c.owner->log = LogId(8);
  EXPECT_EQ(decide_disposal(c), Disposal::quarantine) << "another log";
  c.owner->log = LogId(7);
  c.source_gone = true;
  EXPECT_EQ(decide_disposal(c), Disposal::quarantine) << "the source is dead";
  c.source_gone = false;
  c.row_exists = false;
  EXPECT_EQ(decide_disposal(c), Disposal::quarantine) << "a topic that is merely unknown";
  c.topic_deleted = true;
  EXPECT_EQ(decide_disposal(c), Disposal::remove);
  c.topic_deleted = false;
  c.row_exists = c.owned_here = true;
  EXPECT_EQ(decide_disposal(c), Disposal::keep) << "nothing from the source is at the path";
}

TEST(Disposal, QUA_6_FLP_16_CopyOfAnEarlierAttemptAtThePath_MakesTheStagingRedundant) {
  DisposalCase c;
  c.row_exists = c.holds_records = c.owned_here = true;
  c.installed_from_source = true;
  EXPECT_EQ(decide_disposal(c), Disposal::remove);
  c.uninstalled = true;
  EXPECT_EQ(decide_disposal(c), Disposal::keep) << "this move removed its own install";
}

TEST_F(InstallTest, DUR_1_DUR_3_DUR_4_NoMarkerIsOnTheDiskBeforeTheCopyIs) {
  source.append(100);
  reopen();
  ASSERT_TRUE(drain());
  // The power goes before each disk call up to the end of the install: whenever the marker is
  // there, all of it is.
  std::uint64_t with_marker = 0, cuts = 0;
  for (std::uint64_t n = 1;; ++n) {
    auto fs = disk.clone();
    fs->reseed(n);
    auto reopened = transfer::Staging::open(*fs, fixture::staged_path(), fixture::owner());
    ASSERT_TRUE(reopened);
    while (reopened.value()->read_back_one().value()) {
    }
    ASSERT_TRUE(reopened.value()->accept(source.listing(), fixture::kNow));
    fs->cut_power_at(fs->ops() + n);
    const bool installed = finish(*fs, *reopened.value(), plan()) &&
                           fs->rename(fixture::staged_path(), kPlace) &&
                           sync_install(*fs, kPlace, fixture::staged_path());
    reopened.value().reset();
    fs->cancel_cut();
    if (installed) {  // nothing is left to luck
      const std::vector<std::string> names = fs->list(kPlace).value();
      for (const std::string& name : names) {
        if (name.ends_with(seglog::kSumSuffix)) continue;  // computed again if need be
        const std::string path = join_path(kPlace, name);
        EXPECT_EQ(fs->durable_bytes(path), fs->seen_bytes(path)) << name;
      }
    }
    fs->power_cycle();
    const std::string at =
        exists(*fs, kPlace).value() ? std::string(kPlace) : fixture::staged_path();
    const auto marker = read_marker(*fs, at);
    EXPECT_TRUE(!installed || marker.value());
    if (marker && marker.value()) {
      ++with_marker;
      EXPECT_TRUE(marker.value()->durable_at);
      seglog::SegmentedLog::OpenOptions o;
      o.directory = at;
      auto log = seglog::SegmentedLog::open(*fs, std::move(o));
      ASSERT_TRUE(log) << "cut " << n << ": " << log.error().text();
      EXPECT_TRUE(log.value()->open_report().clean) << "cut " << n;
      EXPECT_EQ(fixture::SourceLog::records(*fs, at, *log.value()->view()), source.records());
    }
    if (installed) break;
    ++cuts;
  }
  EXPECT_GT(cuts, 10u);
  EXPECT_GT(with_marker, 0u);
}

TEST_F(InstallTest, NeverUsedPartition_BecomesAnEmptyLog) {
  Listing nothing;
  nothing.incarnation = fixture::kIncarnation;
  reopen();
  ASSERT_TRUE(staging->accept(nothing, fixture::kNow));
  EXPECT_TRUE(fixture::pieces(*staging, 1000).empty());
  EXPECT_EQ(problem(), "");
  auto copy = install();
  ASSERT_NE(copy, nullptr);
  EXPECT_EQ(copy->hwm(), Offset(0));
}

TEST_F(InstallTest, NeverUsedPartition_ThatIsUsedAfterAll_IsCopied) {
  Listing nothing;
  nothing.incarnation = fixture::kIncarnation;
  reopen();
  ASSERT_TRUE(staging->accept(nothing, fixture::kNow));
  ASSERT_TRUE(finish(disk, *staging, plan()));  // the freeze lapses then
  source.append(12);
  ASSERT_TRUE(drain());
  EXPECT_EQ(problem(), "");
  auto copy = install();
  ASSERT_NE(copy, nullptr);
  EXPECT_EQ(copy->id(), fixture::kLog);
  EXPECT_EQ(fixture::SourceLog::records(disk, kPlace, *copy->view()), source.records());
}

TEST_F(InstallTest, StartOver_KeepsThatTheSourceWasReached) {
  source.append(50);
  reopen();
  ASSERT_TRUE(drain());
  ASSERT_TRUE(finish(disk, *staging, plan()));
  ASSERT_TRUE(staging->start_over());
  EXPECT_EQ(staging->bytes(), 0u);
  reopen();
  EXPECT_EQ(staging->bytes(), 0u);
  EXPECT_EQ(staging->highest_hwm(), Offset(50));
  ASSERT_TRUE(drain());
  EXPECT_EQ(problem(), "");
}

TEST_F(InstallTest, StagingOfAnotherMove_IsNotTouched) {
  source.append(50);
  reopen();
  ASSERT_TRUE(pass());
  staging.reset();
  const std::uint64_t before = disk.digest();
  auto other = transfer::Staging::open(disk, fixture::staged_path(), fixture::owner(RaftIndex(41)));
  ASSERT_FALSE(other);
  EXPECT_EQ(other.error().code(), Errc::conflict);
  EXPECT_EQ(disk.digest(), before);

  const StagingFound found = inspect_staging(disk, fixture::staged_path()).value();
  EXPECT_TRUE(found.present);
  EXPECT_TRUE(found.holds_records);
  EXPECT_EQ(found.end, Offset(50));
  EXPECT_EQ(found.log, fixture::kLog);
  ASSERT_TRUE(found.record);
  EXPECT_EQ(found.record->move_id, RaftIndex(40));
}

TEST_F(InstallTest, QuarantinesOfOneName_NeverOverwrite) {
  source.append(10);
  for (const char* name :
       {"orders-3.quarantine", "orders-3.quarantine.2", "orders-3.quarantine.3"}) {
    reopen();
    ASSERT_TRUE(pass());
    staging.reset();
    EXPECT_EQ(quarantine_staging(disk, fixture::staged_path()).value(),
              join_path(fixture::kMoves, name));
  }
}

// Every disk call of copying and finishing, lost in every way a power cut loses things: what is
// found afterwards is resumed, and ends as the source's log.
TEST_F(InstallTest, PowerCutAtEveryDiskCall_ResumesToTheSameCopy) {
  source.append(90);
  for (const auto how : {sim::SimFs::Cut::before_call, sim::SimFs::Cut::during_call}) {
    for (std::uint64_t n = 1;; ++n) {
      sim::SimFs fs(n * 31);
      ASSERT_TRUE(make_directories(fs, fixture::kMoves));
      fs.cut_power_at(fs.ops() + n, {}, how);
      bool whole = false;
      for (int boot = 0; boot < 2 && !whole; ++boot) {
        whole = [&]() -> bool {
          auto opened = transfer::Staging::open(fs, fixture::staged_path(), fixture::owner());
          if (!opened) return false;
          transfer::Staging& s = *opened.value();
          while (true) {
            auto more = s.read_back_one();
            if (!more) return false;
            if (!more.value()) break;
          }
          if (!s.accept(source.listing(), fixture::kNow)) return false;
          for (const transfer::SegmentRange& r : fixture::pieces(s, 1500)) {
            if (!s.append(r, source.chunk(r.base, r.from, r.bytes).value())) return false;
          }
          for (const Offset base : s.undigested(true)) {
            EXPECT_TRUE(s.compare(base, source.digests(base)).empty());
            if (!sync_sealed(fs, s, base)) return false;
          }
          if (!s.sync()) return false;
          auto verdict = s.verify(true);
          if (!verdict) return false;
          EXPECT_EQ(verdict.value().problem, "") << "cut " << n;
          return finish(fs, s, plan()).has_value();
        }();
        if (boot == 0 && whole) break;
        if (!whole) fs.power_cycle();
      }
      ASSERT_TRUE(whole) << "cut " << n;
      fs.cancel_cut();
      const bool passed = !fs.frozen() && fs.stats.cuts == 0;
      fs.power_cycle();
      seglog::SegmentedLog::OpenOptions o;
      o.directory = fixture::staged_path();
      auto log = seglog::SegmentedLog::open(fs, std::move(o));
      ASSERT_TRUE(log) << log.error().text();
      EXPECT_EQ(fixture::SourceLog::records(fs, fixture::staged_path(), *log.value()->view()),
                source.records());
      if (passed) break;
    }
  }
}

}  // namespace
}  // namespace narad::moves
