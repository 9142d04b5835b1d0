// The zeros ahead of a busy log's frames, and the two halves of a commit.
#include <gtest/gtest.h>

#include <cerrno>

#include "pkg/seglog/segment_age.h"
#include "pkg/seglog/test_log.h"

namespace narad::seglog {
namespace {

using namespace std::chrono_literals;

struct SteppedClock final : Clock {
  Nanos mono() const noexcept override { return now; }
  Nanos boot() const noexcept override { return now; }
  Nanos wall() const noexcept override { return 1'700'000'000s + now; }
  Nanos now{0};
};

class PaddedLog : public ::testing::Test {
 protected:
  PaddedLog() { use_disk(testing::new_disk()); }

  void use_disk(std::unique_ptr<sim::SimFs> disk) {
    log.reset();
    fs = std::move(disk);
    fs->set_clock([this] { return clock.wall_millis(); });
  }
  void open() {
    log.reset();
    if (!budget) budget = std::make_shared<PaddingBudget>(clock, rules);
    SegmentedLog::OpenOptions how = testing::options(knobs);
    how.clock = &clock;
    how.padding = budget;
    how.replicated = replicated;
    log = SegmentedLog::open(*fs, how).value();
    log->check_invariants();
  }
  // The commit times may come from another node's clock.
  Result<void> try_append(std::size_t payload_bytes = 20) {
    const testing::Rec next = testing::rec(1, records.size() + 1, payload_bytes);
    NARAD_TRY(testing::append(*log, {next}, clock.wall_millis().plus(commit_clock_error_ms)));
    records.push_back(next);
    return ok();
  }
  void append(int commits, Nanos apart = 1ms) {
    for (int i = 0; i < commits; ++i) {
      clock.now += apart;
      ASSERT_TRUE(try_append());
    }
  }
  void begin_padded() {
    open();
    append(9);
    ASSERT_TRUE(try_append(kPaddingBlockBytes));  // uses up the zeros of a quiet log
    ASSERT_GT(zero_blocks(), 0U);
  }
  void crash() {
    log.reset();
    fs->power_cycle();
  }
  std::string active_path() const { return testing::file_path(log->view()->active.base); }
  std::uint64_t zeros() const { return fs->seen_size(active_path()) - log->view()->active.bytes; }
  // Without the zeros that fill the last block of a quiet log.
  std::uint64_t zero_blocks() const { return zeros() / kPaddingBlockBytes; }
  UnixMillis first_segments_time() const { return fs->stat(first).value().mtime; }
  void overwrite(std::uint64_t at, ByteView bytes) {
    const auto file = fs->open(first, OpenMode::read_write).value();
    ASSERT_TRUE(write_all(*file, bytes, at));
    ASSERT_TRUE(file->datasync());
  }

  const std::string first = testing::file_path(Offset(0));
  SteppedClock clock;
  PaddingRules rules;
  Knobs knobs;
  bool replicated = false;
  std::int64_t commit_clock_error_ms = 0;
  std::shared_ptr<PaddingBudget> budget;
  std::unique_ptr<sim::SimFs> fs;
  std::unique_ptr<SegmentedLog> log;
  std::vector<testing::Rec> records;
};

TEST_F(PaddedLog, EighthSmallWriteInAMinute_AddsZerosWhichDoubleUpToTheirLimit) {
  open();
  append(7);
  EXPECT_EQ(zero_blocks(), 0U);
  std::vector<std::uint64_t> steps;
  while (steps.size() < 6) {
    const std::uint64_t size = fs->seen_size(first);
    ASSERT_TRUE(try_append(4000));
    if (fs->seen_size(first) != size) steps.push_back(zeros() >> 10U);
  }
  EXPECT_EQ(steps, (std::vector<std::uint64_t>{16, 32, 64, 128, 256, 256}));
  testing::expect_content(*fs, *log, records);
}

TEST_F(PaddedLog, RareOrLargeWrites_GetNoBlocksOfZeros) {
  open();
  append(20, 10s);
  EXPECT_EQ(zero_blocks(), 0U);
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(try_append(33U << 10U));
  EXPECT_EQ(zero_blocks(), 0U);
}

TEST_F(PaddedLog, QuietLog_IsPaddedToItsBlockUntilItIsClosed) {
  open();
  append(1);
  EXPECT_EQ(fs->seen_size(first), kPaddingBlockBytes);
  EXPECT_FALSE(log->padding_takes_space());
  fs->faults.journal_latency = 1ms;
  append(4, 12s);
  EXPECT_EQ(fs->take_latency(), 0ms);
  ASSERT_TRUE(try_append(kPaddingBlockBytes));
  EXPECT_EQ(fs->seen_size(first), 2 * kPaddingBlockBytes);
  EXPECT_EQ(budget->used(), 0U);
  ASSERT_TRUE(log->close());
  EXPECT_EQ(zeros(), 0U);
}

TEST_F(PaddedLog, PowerCutInAQuietLog_TheSegmentIsNoOlderThanItsLastWrite) {
  std::uint64_t seed = 0;
  for (const Nanos length : {30s, 59s, 61s, 100s, 200s, 400s}) {
    use_disk(testing::new_disk(++seed));
    records.clear();
    commit_clock_error_ms = -3'600'000;
    open();
    append(6, length / 5);
    const UnixMillis written = clock.wall_millis();
    crash();
    clock.now += 10min;
    open();
    testing::expect_content(*fs, *log, records);
    EXPECT_EQ(log->open_report().cut_bytes, 0U);
    EXPECT_GE(first_segments_time(), written) << length.count();
    EXPECT_LE(first_segments_time(), written.plus(kPaddedTimeLagMs));
  }
}

TEST_F(PaddedLog, CrashesWithOnlyMarkersBetweenThem_MakeTheSegmentYoungerOnce) {
  replicated = true;
  open();
  append(1);
  const UnixMillis written = clock.wall_millis();
  for (std::uint64_t epoch = 1; epoch <= 4; ++epoch) {
    crash();
    clock.now += 10min;
    open();
    ASSERT_TRUE(log->append_marker(RaftIndex(epoch)));
    ASSERT_TRUE(fs->open(first, OpenMode::read_write).value()->sync());
  }
  EXPECT_LE(first_segments_time(), written.plus(kPaddedTimeLagMs));
}

TEST_F(PaddedLog, Overwrites_DoNotWaitForTheJournal) {
  begin_padded();
  fs->faults.journal_latency = 1ms;
  append(50);
  EXPECT_EQ(fs->take_latency(), 0ms);
}

TEST_F(PaddedLog, BudgetIsZeroOrUsedUp_NothingIsPadded) {
  rules.total_bytes = 0;
  open();
  append(10);
  EXPECT_EQ(zeros(), 0U);

  rules.total_bytes = 40U << 10U;
  budget = nullptr;
  begin_padded();
  EXPECT_EQ(budget->used(), 16U << 10U);
  while (zeros() > 0) ASSERT_TRUE(try_append(4000));  // 16 and 32 KiB fit, but not 64
  EXPECT_EQ(budget->used(), 0U);
}

TEST_F(PaddedLog, DiskIsNearlyFullOrZerosCannotBeWritten_TheCommitSucceeds) {
  open();
  append(7);
  fs->fail_call(sim::FsCall::pwrite, 2, false, ENOSPC);
  ASSERT_TRUE(try_append(kPaddingBlockBytes));
  EXPECT_TRUE(fs->failure_fired());
  ASSERT_TRUE(log->close());

  ASSERT_TRUE(replace_file(*fs, "/ballast", Bytes(2'000'000)));
  fs->faults.capacity_bytes = fs->used_bytes() + 100'000;
  open();
  append(20);
  EXPECT_EQ(zeros(), 0U);
  testing::expect_content(*fs, *log, records);
}

TEST_F(PaddedLog, Chunks_HoldNoZeros) {
  replicated = true;
  begin_padded();
  const LogViewPtr view = log->view();
  const Chunk all = read_chunk(*fs, testing::kDir, *view, view->start(), UINT32_MAX).value();
  EXPECT_EQ(all.to(), view->end());
  EXPECT_FALSE(all.damaged);
}

TEST_F(PaddedLog, Sealing_DurablyRemovesTheZerosAndKeepsTheSegmentsAge) {
  begin_padded();
  append(1, 3s);
  const UnixMillis written = clock.wall_millis();
  const std::uint64_t bytes = log->view()->active.bytes;
  clock.now += 1h;
  ASSERT_TRUE(log->seal());
  EXPECT_EQ(budget->used(), 0U);
  crash();
  EXPECT_EQ(fs->seen_size(first), bytes);
  EXPECT_EQ(first_segments_time(), written);
}

TEST_F(PaddedLog, Closing_RemovesTheZerosAndLeavesACleanLog) {
  begin_padded();
  const UnixMillis written = clock.wall_millis();
  clock.now += 1h;
  ASSERT_TRUE(log->close());
  crash();
  open();
  EXPECT_TRUE(log->open_report().clean);
  EXPECT_EQ(zeros(), 0U);
  EXPECT_EQ(first_segments_time(), written);
  append(8);
  EXPECT_GT(zeros(), 0U);
  EXPECT_FALSE(decode_hwm_file(fs->durable_bytes("/p/hwm").value_or(Bytes()))
                   .value.value_or(HwmValue{.clean = true})
                   .clean);
}

TEST_F(PaddedLog, Crash_ZerosAreRemovedWithoutAReport) {
  for (const bool replica : {false, true}) {
    replicated = replica;
    begin_padded();
    crash();
    open();
    EXPECT_EQ(log->open_report().cut_bytes, 0U);
    EXPECT_FALSE(log->open_report().sealed);
    EXPECT_EQ(zeros(), 0U);
    EXPECT_EQ(fs->list(testing::kDir).value().size(), 2U) << "the segment and `hwm`";
    testing::expect_content(*fs, *log, records);
  }
}

TEST_F(PaddedLog, ZerosInPlaceOfDurableRecords_AreALoss) {
  begin_padded();
  const std::uint64_t at = log->view()->active.bytes;
  append(2);
  ASSERT_TRUE(log->persist_hwm());
  overwrite(at, Bytes(log->view()->active.bytes - at));
  crash();
  open();
  EXPECT_EQ(testing::dump(log->open_report().lost), "[10,12) ");
}

TEST_F(PaddedLog, TornCommit_IsKeptWithItsOwnZerosButWithoutThePadding) {
  begin_padded();
  const std::uint64_t at = log->view()->active.bytes;
  append(1);
  ASSERT_TRUE(testing::append(*log, {{2, 1, "k", std::string(50, '\0')}}));
  const std::uint64_t torn_bytes = log->view()->active.bytes - at;
  log.reset();
  overwrite(at, Bytes(kHeaderBytes));
  replicated = true;  // so that the second commit does not prove the first
  open();
  EXPECT_EQ(log->hwm(), Offset(10));
  EXPECT_EQ(log->open_report().cut_bytes, torn_bytes);
  EXPECT_EQ(fs->seen_size(testing::file_path(Offset(0), kReplicaCutSuffix)), torn_bytes);
}

TEST_F(PaddedLog, RolledBackFrames_DoNotReappearBehindALaterCommit) {
  begin_padded();
  // The second frame lies where the frame after the next commit would.
  const std::vector<testing::Rec> one = testing::recs(1, 11, 11), two = testing::recs(2, 1, 1);
  ASSERT_TRUE(log->stage({testing::batch_of(one), testing::batch_of(two)}, clock.wall_millis()));
  log->abandon();
  append(1);
  crash();
  open();
  testing::expect_content(*fs, *log, records);
}

TEST_F(PaddedLog, PowerCutAfterOverwrites_TheSegmentIsNoOlderThanItsLastWrite) {
  std::uint64_t seed = 0;  // decides whether a time that was not synced survives
  const Nanos lag = std::chrono::milliseconds(kPaddedTimeLagMs);
  for (const Nanos length : {lag / 60, lag / 4, lag - 1s, lag + 1s, lag * 2, lag * 4}) {
    for (const std::int64_t error_ms : {0, -3'600'000, 3'600'000}) {
      use_disk(testing::new_disk(++seed));
      commit_clock_error_ms = error_ms;
      begin_padded();
      append(10, length / 10);
      const UnixMillis written = clock.wall_millis();
      crash();
      clock.now += 1min;
      open();
      EXPECT_GE(first_segments_time(), written) << length.count() << " " << error_ms;
      EXPECT_LE(first_segments_time(), written.plus(kPaddedTimeLagMs));
    }
  }
}

TEST_F(PaddedLog, PowerCutAtAnyCall_KeepsEveryCommitAndSealsNoZeros) {
  rules = {.busy_writes = 2, .step_bytes_min = 300, .step_bytes_max = 1200};
  knobs = testing::small();
  bool was_cut = true;
  for (std::uint64_t call = 1; was_cut; ++call) {
    use_disk(testing::new_disk(call));
    records.clear();
    open();
    fs->cut_power_at(fs->ops() + (call + 1) / 2, {},
                     call % 2 == 0 ? sim::SimFs::Cut::during_call : sim::SimFs::Cut::before_call);
    while (records.size() < 30 && try_append(150)) {
    }
    if (records.size() == 30) (void)log->close();
    was_cut = fs->frozen();
    crash();
    open();
    ASSERT_GE(log->hwm(), Offset(records.size())) << call;
    if (log->hwm() > Offset(records.size()))
      records.push_back(testing::rec(1, records.size() + 1, 150));
    testing::expect_content(*fs, *log, records);
    for (const SegmentInfo& sealed : *log->view()->sealed)
      ASSERT_EQ(fs->seen_bytes(testing::file_path(sealed.base)).value_or(Bytes(1)).back(),
                std::byte{'x'})
          << call;
  }
}

TEST_F(PaddedLog, UnsyncedFrames_AreThoseThatAreThenPublished) {
  replicated = true;
  begin_padded();
  const std::vector<testing::Rec> next = testing::recs(2, 1, 3);
  ASSERT_TRUE(log->write_stage({testing::batch_of(next)}, clock.wall_millis(), false, false));
  const Chunk early = log->unsynced_frames();
  EXPECT_GT(fs->unsynced_writes(), 0U);
  EXPECT_EQ(log->view()->end(), early.from);
  ASSERT_TRUE(log->sync_stage());
  log->publish();
  EXPECT_EQ(log->take_published().bytes, early.bytes);
  EXPECT_EQ(log->view()->end(), early.to());
}

}  // namespace
}  // namespace narad::seglog
