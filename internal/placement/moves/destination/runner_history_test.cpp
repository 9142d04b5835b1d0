// Moves whose source comes back in an earlier state and is written on, so that it lists as much as
// before: what is staged may be the only copy of what was there.
#include <gtest/gtest.h>

#include "internal/core/model/disks/data_missing.h"
#include "internal/placement/moves/destination/runner_for_test.h"

namespace narad::moves {
namespace {

using namespace testing;

class SourceSetBack : public RunnerTest {
 protected:
  // In mid-copy the source's disk is set back to 20 records, and takes as many as it had, and more:
  // of the same sizes, so that every segment is listed as it was.
  void be_set_back() {
    world.log.append(20);
    earlier = world.log.snapshot();
    world.log.append(280);
    ASSERT_TRUE(world.boot());
    world.source.faults.latency = 20ms;
    world.set_target();
    ASSERT_TRUE(world.until([&] { return report().bytes_done > 8000; }, 60s));
    was = world.log.snapshot();
    world.log.set_back(earlier);
    world.log.append(400);
  }
  bool is_blocked() {
    return world.until([&] { return stats().blocked_went_back == 1; }, 60s);
  }

  SourceLog::Snapshot earlier, was;
};

TEST_F(SourceSetBack, AndGrownPastWhatWasStaged_IsNotCopiedFrom) {
  be_set_back();
  const std::uint64_t armed = world.source.armed;
  ASSERT_TRUE(is_blocked());
  EXPECT_EQ(report().blocked, "source_went_back");
  EXPECT_NE(report().last_error.find("it has other records from offset "), std::string::npos)
      << report().last_error;
  EXPECT_EQ(world.machine.log().count(LogLevel::error), 1u) << "once, not at each attempt";
  const std::uint64_t staged = report().bytes_done;
  world.pass(5min);
  EXPECT_EQ(world.source.armed, armed) << "no freeze is asked for";
  EXPECT_EQ(report().bytes_done, staged) << "nothing staged is touched";
  // The right disk is mounted again.
  world.log.set_back(was);
  ASSERT_TRUE(arrives()) << report().last_error;
  expect_whole_move();
}

TEST_F(SourceSetBack, RightDiskReturnsDuringTheComparison_TheOtherListingIsNotAccepted) {
  be_set_back();
  ASSERT_TRUE(is_blocked());
  world.pass(10s);
  for (const char* kind : {"listing", "digests"}) {
    const std::uint64_t before = world.source.calls[kind];
    ASSERT_TRUE(world.until([&] { return world.source.calls[kind] > before; }, 60s));
  }
  world.log.set_back(was);
  ASSERT_TRUE(arrives()) << report().last_error;
  expect_whole_move();
}

// To compare histories takes as long as the log is large.
TEST_F(SourceSetBack, OpenedAnewUnderAFreeze_ItIsRecognisedWithoutOne) {
  world.log.append(300);
  world.timing.hold = 5s;
  world.timing.hold_phase = "draining";
  ASSERT_TRUE(world.boot());
  world.set_target();
  ASSERT_TRUE(world.until([&] { return report().phase == "draining"; }, 60s));
  world.log.open();
  ASSERT_TRUE(arrives());
  EXPECT_EQ(world.source.armed, 2u) << "the first freeze was let go";
  expect_whole_move();
}

TEST_F(SourceSetBack, WhileTheDestinationWasAway_IsNoticedToo) {
  world.log.append(20);
  earlier = world.log.snapshot();
  world.log.append(280);
  world.timing.hold = 10min;
  world.timing.hold_phase = "freezing";
  ASSERT_TRUE(world.boot());
  world.set_target();
  ASSERT_TRUE(becomes("freezing")) << "all of it is staged, and recorded";
  world.machine.kill(sim::Machine::Kill::power_cut);
  was = world.log.snapshot();
  world.log.set_back(earlier);
  world.log.append(400);
  world.timing.hold = 0s;
  ASSERT_TRUE(world.boot());
  ASSERT_TRUE(is_blocked());
  world.log.set_back(was);
  ASSERT_TRUE(arrives());
  expect_whole_move();
}

TEST_F(SourceSetBack, ItsMoveIsAborted_WhatWasStagedIsQuarantined) {
  be_set_back();
  ASSERT_TRUE(is_blocked());
  world.clear_target();
  ASSERT_TRUE(world.until([&] { return stats().ended_without_flip == 1; }, 60s));
  EXPECT_FALSE(exists(kStaged));
  EXPECT_TRUE(exists(std::string(kStaged) + ".quarantine")) << "the owner has other records";
}

TEST_F(SourceSetBack, OpenedAnewWithAllOfIt_TheMoveGoesOn) {
  world.log.append(300);
  ASSERT_TRUE(world.boot());
  world.source.faults.latency = 20ms;
  world.set_target();
  ASSERT_TRUE(world.until([&] { return report().bytes_done > 8000; }, 60s));
  world.log.open();
  world.log.append(50);
  const std::uint64_t copied = world.source.chunk_bytes;
  ASSERT_TRUE(arrives());
  expect_whole_move();
  std::uint64_t all = 0;
  for (const auto& s : world.log.listing().segments) all += s.bytes;
  EXPECT_LT(world.source.chunk_bytes - copied, all) << "what was staged is kept";
  EXPECT_EQ(world.machine.log().count(LogLevel::error), 0u);
}

TEST_F(SourceSetBack, OpenedAnewWithAllOfIt_StagingOfAnAbortedMoveIsRemoved) {
  world.log.append(300);
  ASSERT_TRUE(world.boot());
  world.source.faults.latency = 20ms;
  world.set_target();
  ASSERT_TRUE(world.until([&] { return report().bytes_done > 8000; }, 60s));
  world.source.faults.unreachable = true;
  world.clear_target();
  world.log.open();
  world.log.append(50);
  world.source.faults.unreachable = false;
  ASSERT_TRUE(world.until([&] { return stats().ended_without_flip == 1; }, 60s));
  EXPECT_FALSE(exists(kStaged));
  EXPECT_FALSE(exists(std::string(kStaged) + ".quarantine"));
}

// All of 20 records, in one segment, are staged; the worker is about to ask for the freeze.
class LastCopy : public RunnerTest {
 protected:
  void SetUp() override {
    world.log.append(20);
    world.timing.lag_bytes = 5000;
    world.timing.hold = 5s;
    world.timing.hold_phase = "freezing";
    ASSERT_TRUE(world.boot());
    world.set_target();
    ASSERT_TRUE(becomes("freezing"));
  }
  void pause(bool paused) {
    metastore::PauseMoves entry;
    entry.paused = paused;
    ASSERT_TRUE(world.propose(entry).value().done());
  }
  bool is_asked_for(const std::string& kind) {
    const std::uint64_t before = world.source.calls[kind];
    return world.until([&] { return world.source.calls[kind] > before; }, 60s);
  }
  void expect_quarantined_by_an_abort() {
    world.clear_target();
    ASSERT_TRUE(world.until([&] { return stats().ended_without_flip == 1; }, 60s));
    EXPECT_TRUE(exists(std::string(kStaged) + ".quarantine"));
  }
  // Both lose their power, and only the destination comes back.
  void expect_no_promotion() {
    world.source.faults.unreachable = true;
    world.machine.kill(sim::Machine::Kill::power_cut);
    ASSERT_TRUE(world.boot());
    world.kill_source();
    world.source.silent = 1h;
    EXPECT_TRUE(world.until([&] { return stats().blocked_copy_behind == 1; }, 5min));
    EXPECT_FALSE(world.here());
  }

  const std::string segment = seglog::segment_name(Offset(0));
};

TEST_F(LastCopy, SourceLosesTheEndOfItsFileButNotItsWatermark_NothingIsCut) {
  const auto had = world.log.records();
  ASSERT_TRUE(world.log.log->close());
  SourceLog::Snapshot files = world.log.snapshot();
  files[segment].resize(files[segment].size() / 2);
  world.log.set_back(files);
  ASSERT_EQ(world.log.log->hwm(), Offset(20));
  world.log.append(5);
  ASSERT_TRUE(becomes("blocked"));
  EXPECT_EQ(report().blocked, "source_went_back");
  world.kill_source();
  world.source.silent = 1h;
  ASSERT_TRUE(arrives(5min));
  EXPECT_EQ(arrived(), had);
}

TEST_F(LastCopy, SourceIsSetBackAndOutgrowsItBetweenTwoListings_NothingIsCut) {
  const SourceLog::Snapshot early = world.log.snapshot();
  pause(true);
  ASSERT_TRUE(becomes("paused"));
  world.log.append(3, 500);
  pause(false);
  const auto staged = [&] { return world.machine.disk().seen_bytes(join_path(kStaged, segment)); };
  const Bytes had = world.log.snapshot().at(segment);
  ASSERT_TRUE(world.until([&] { return staged() == had; }, 60s));
  pause(true);
  ASSERT_TRUE(becomes("paused"));
  world.log.set_back(early);
  pause(false);
  ASSERT_TRUE(is_asked_for("listing"));
  ASSERT_TRUE(is_asked_for("listing"));
  world.log.append(4, 10);
  world.pass(1min);
  EXPECT_EQ(report().blocked, "source_went_back");
  EXPECT_EQ(staged(), had);
}

TEST_F(LastCopy, SourceAnswersDataMissing_BlocksAndIsQuarantined) {
  world.source.faults.refusal = data_missing("not mounted");
  ASSERT_TRUE(becomes("blocked"));
  EXPECT_EQ(report().blocked, "source_went_back");
  expect_quarantined_by_an_abort();
}

TEST_F(RunnerTest, DataMissingBeforeAnyListing_BlocksUntilTheFirstBytesLand) {
  world.log.append(700, 1000);
  world.source.faults.refusal = data_missing("not mounted");
  ASSERT_TRUE(world.boot());
  world.set_target(kSelf, {}, 100'000);
  ASSERT_TRUE(becomes("blocked"));
  EXPECT_EQ(report().blocked, "source_data_missing");
  EXPECT_EQ(stats().blocked_data_missing, 1u);
  world.source.faults.refusal.reset();
  ASSERT_TRUE(becomes("copying"));
  EXPECT_LT(report().bytes_done, report().bytes_total / 2);
  ASSERT_TRUE(arrives());
  expect_whole_move();
}

TEST_F(LastCopy, WholeWhereTheSameOpeningIsDamaged_IsQuarantined) {
  world.log.append(100);  // seals it
  const std::string sum = seglog::log_file_name(Offset(0), seglog::kSumSuffix);
  (void)world.log.disk.remove(join_path(SourceLog::kDir, sum));
  ASSERT_TRUE(world.log.disk.corrupt(join_path(SourceLog::kDir, segment), 200, std::byte{1}));
  expect_quarantined_by_an_abort();
}

TEST_F(LastCopy, SRC_8_WatermarkOfALogNotYetRecognised_Counts) {
  pause(true);
  ASSERT_TRUE(becomes("paused"));
  world.log.open();
  world.log.append(10);
  world.source.faults.latency = 1s;
  pause(false);
  ASSERT_TRUE(is_asked_for("digests"));
  expect_no_promotion();
}

TEST_F(LastCopy, SRC_8_WatermarkOfADrainThatFailed_Counts) {
  world.log.append(10);
  world.source.on_freeze = [&](const auto&) { world.source.faults.unreachable = true; };
  ASSERT_TRUE(is_asked_for("listing")) << "the next attempt";
  expect_no_promotion();
}

TEST_F(LastCopy, SRC_8_WatermarkOfALongDrain_CountsFromItsBeginning) {
  world.log.append(300);
  ASSERT_TRUE(is_asked_for("chunk"));
  expect_no_promotion();
}

TEST_F(LastCopy, VER_2_SourceIsGoneAfterTheFence_NothingIsThrownAway) {
  // A byte too many fails the verify.
  const std::string path = join_path(kStaged, segment);
  Bytes longer = *world.machine.disk().seen_bytes(path);
  longer.push_back(std::byte{0});
  ASSERT_TRUE(replace_file(world.machine.disk(), path, longer));
  world.source.on_freeze = [&](const wire::FreezeRequest& r) {
    if (r.expect_hwm) world.source.faults.unreachable = true;
  };
  ASSERT_TRUE(world.until([&] { return world.source.fences == 1; }, 60s));
  world.pass(1s);
  EXPECT_EQ(world.machine.disk().seen_bytes(path), longer);
  world.source.on_freeze = nullptr;
  world.source.faults.unreachable = false;
  ASSERT_TRUE(arrives());
  expect_whole_move();
}

// ---- the rules alone

transfer::StagedSegment staged(std::uint64_t bytes,
                               std::vector<std::optional<std::uint64_t>> blocks) {
  return {Offset(100), bytes, std::move(blocks)};
}

TEST(StagedHistory, BlocksWithAnotherDigestOrEnd_AreInDoubt) {
  constexpr std::uint64_t kMiB = 1u << 20;
  const transfer::StagedSegment ours = staged(2 * kMiB + 10, {1, 2, 3});
  EXPECT_TRUE(transfer::in_doubt(ours, {2 * kMiB + 10, {1, 2, 3}}).empty());
  // It has grown: the last block can only be told by its bytes.
  const std::vector<transfer::BlockInDoubt> grown{{Offset(100), 2 * kMiB, kMiB, 9}};
  EXPECT_EQ(transfer::in_doubt(ours, {3 * kMiB + 1, {1, 2, 9, 4}}), grown);
  const std::vector<transfer::BlockInDoubt> other{{Offset(100), kMiB, kMiB, 7}};
  EXPECT_EQ(transfer::in_doubt(ours, {2 * kMiB + 10, {1, 7, 3}}), other);
  EXPECT_TRUE(transfer::in_doubt(ours, {2 * kMiB + 10, {1, std::nullopt, 3}}).empty())
      << "what the owner cannot vouch for proves nothing";
}

TEST(StagedHistory, SegmentsThatAreShorterOrGone_AreLacking) {
  Listing now;
  now.segments = {{Offset(100), 50, true, std::nullopt}, {Offset(200), 10, false, std::nullopt}};
  EXPECT_EQ(transfer::lacks(now, {{Offset(100), 50, {}}, {Offset(200), 9, {}}}), "");
  EXPECT_EQ(transfer::lacks(now, {{Offset(40), 50, {}}}), "") << "retention";
  EXPECT_NE(transfer::lacks(now, {{Offset(200), 11, {}}}), "");
  EXPECT_NE(transfer::lacks(now, {{Offset(150), 1, {}}}), "");
  now.segments.clear();
  EXPECT_NE(transfer::lacks(now, {{Offset(100), 50, {}}}), "");
}

}  // namespace
}  // namespace narad::moves
