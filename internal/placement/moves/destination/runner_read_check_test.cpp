// A staged copy is read back before it is installed.
#include "internal/placement/moves/destination/runner_for_test.h"

namespace narad::moves::testing {
namespace {

constexpr const char* kCopiedAgain =
    "move: staged copy cannot be verified; copying all of it again";

class ReadBack : public RunnerTest {
 protected:
  void SetUp() override {
    world.log.append(300);
    ASSERT_TRUE(world.boot());
  }
  sim::SimFs& disk() { return world.machine.disk(); }
  std::string sealed() { return staged(world.log.log->view()->sealed->front().base); }
  std::string active() { return staged(world.log.log->view()->active.base); }
  static std::string staged(Offset base) { return join_path(kStaged, seglog::segment_name(base)); }
  // The next `times` writes to that file are stored with a flipped bit.
  void damage_writes(const std::string& path, int times) {
    disk().set_write_filter([=](const std::string& to, std::span<std::byte> bytes) mutable {
      if (to == path && times-- > 0) bytes[bytes.size() / 2] ^= std::byte{1};
    });
  }
  void expect_one_recopy() {
    ASSERT_TRUE(arrives());
    expect_whole_move();
    EXPECT_EQ(world.logged(kCopiedAgain), 1u);
  }
};

TEST_F(ReadBack, SealedSegmentIsDamaged_CopiedAgainBeforeAnyFreeze) {
  damage_writes(sealed(), 1);
  world.set_target();
  expect_one_recopy();
  EXPECT_EQ(world.source.armed, 1u);
}

TEST_F(ReadBack, ActiveSegmentIsDamaged_CopiedAgainBeforeAnyFreeze) {
  damage_writes(active(), 1);
  world.set_target();
  expect_one_recopy();
  EXPECT_EQ(world.source.armed, 1u);
}

TEST_F(ReadBack, BytesThatArriveUnderTheFreezeAreDamaged_CopiedAgain) {
  world.source.on_freeze = [&](const wire::FreezeRequest& request) {
    if (request.token || world.source.armed > 0) return;
    world.log.append(1);
    damage_writes(active(), 1);
  };
  world.set_target();
  expect_one_recopy();
}

TEST_F(ReadBack, SegmentIsTruncatedAfterItsCheck_CopiedAgain) {
  world.source.faults.latency = 20ms;
  world.set_target();
  ASSERT_TRUE(world.until([&] { return report().bytes_done > 14'000; }, 60s));
  ASSERT_TRUE(disk().open(sealed(), OpenMode::read_write).value()->truncate(100));
  expect_one_recopy();
}

TEST_F(ReadBack, SegmentIsDamagedWhileTheProcessIsDown_TheInstalledCopyIsIntact) {
  world.source.faults.latency = 20ms;
  world.set_target();
  ASSERT_TRUE(world.until([&] { return report().bytes_done > 14'000; }, 60s));
  world.machine.kill(sim::Machine::Kill::process_exit);
  ASSERT_TRUE(disk().corrupt(sealed(), 2000, std::byte{1}));
  ASSERT_TRUE(world.boot());
  ASSERT_TRUE(arrives());
  expect_whole_move();
}

TEST_F(ReadBack, EveryCopyIsDamaged_BlockedAfterOneRecopy) {
  damage_writes(sealed(), 1'000'000);
  world.set_target();
  ASSERT_TRUE(world.until([&] { return report().blocked == "copy_unverifiable"; }, 120s));
  EXPECT_EQ(world.logged(kCopiedAgain), 1u);
  EXPECT_EQ(world.source.armed, 0u);
  EXPECT_FALSE(world.here());
}

TEST_F(ReadBack, SourceIsDead_TheCopyIsKeptAndReportedWithoutBeingPromoted) {
  world.source.on_freeze = [&](const wire::FreezeRequest&) {
    world.source.faults.unreachable = true;
  };
  world.source.faults.more["freeze"] = 1h;
  world.set_target();
  ASSERT_TRUE(world.until([&] { return world.source.calls["freeze"] > 0; }, 60s));
  world.kill_source();
  world.machine.kill(sim::Machine::Kill::process_exit);
  ASSERT_TRUE(disk().corrupt(sealed(), 2000, std::byte{1}));
  world.source.silent = 24h;
  ASSERT_TRUE(world.boot());
  ASSERT_TRUE(world.until([&] { return report().blocked == "copy_unverifiable"; }, 10min));
  world.pass(10min);
  EXPECT_FALSE(world.here());
  EXPECT_TRUE(disk().seen_bytes(sealed()));
  EXPECT_EQ(world.logged(kCopiedAgain), 0u);
}

TEST(ReadBackCost, UnderTheFreeze_OnlyWhatArrivedSinceIsRead) {
  World world(make_file_site, 1, seglog::Knobs());  // all of the log is in its active segment
  world.timing.chunk_bytes = 64 * 1024;
  world.timing.sync_every_bytes = 1024 * 1024;
  world.log.append(400, 1000);
  const std::uint64_t before = world.log.log->view()->active.bytes;
  ASSERT_TRUE(world.boot());
  const auto bytes_read = [&] { return world.machine.disk().stats.bytes_read; };
  std::uint64_t at_freeze = 0;
  std::uint64_t at_fence = 0;
  world.source.on_freeze = [&](const wire::FreezeRequest& request) {
    if (request.expect_hwm) at_fence = bytes_read();
    if (request.token) return;
    at_freeze = bytes_read();
    world.log.append(10, 1000);
  };
  const std::uint64_t at_start = bytes_read();
  world.set_target();
  ASSERT_TRUE(world.until([&] { return world.here(); }, 120s));
  const std::uint64_t late = world.log.log->view()->active.bytes - before;
  EXPECT_GE(at_freeze - at_start, before);
  // Once for its digest, and twice to find where its frames end.
  EXPECT_GE(at_fence - at_freeze, late);
  EXPECT_LE(at_fence - at_freeze, 3 * late);
}

}  // namespace
}  // namespace narad::moves::testing
