#include "internal/storage/datadir/disk_reserve.h"

#include <gtest/gtest.h>

#include "pkg/seglog/control.h"
#include "pkg/sim/solo.h"

namespace narad::datadir {
namespace {

constexpr std::uint64_t kReserve = 1u << 20;

// Another program takes every byte that is free.
void fill_up(sim::SimFs& fs) {
  auto file = fs.open("/other", OpenMode::create);
  ASSERT_TRUE(file.value()->allocate(fs.faults.capacity_bytes - fs.used_bytes()));
  ASSERT_TRUE(file.value()->sync() && fs.sync_dir("/"));
}

class Reserve : public ::testing::Test {
 protected:
  void SetUp() override {
    fs.faults.capacity_bytes = 32 * kReserve;
    ASSERT_TRUE(make_directories(fs, "/data/topics"));
  }
  sim::SimFs fs;
  DiskReserve reserve{fs, {"/data"}, kReserve};
};

TEST_F(Reserve, DiskIsFull_BookkeepingGetsAPieceAndMessageDataNone) {
  ASSERT_EQ(reserve.refill({"/data"}).held, kReserve);
  fill_up(fs);
  for (const char* path : {"/data/topics/0.log", "/data/1.wal"}) {
    auto file = reserve.open(path, OpenMode::create);
    const auto written = file.value()->pwrite(as_bytes("x"), 0);
    ASSERT_FALSE(written) << path;
    EXPECT_TRUE(is_disk_full(written.error()));
  }
  EXPECT_TRUE(replace_file(reserve, "/data/state", as_bytes("x")));
  EXPECT_EQ(reserve.refill({"/data"}).held, kReserve - kReserve / 32);
}

TEST_F(Reserve, DiskIsFull_MarkerGetsAPieceAndRecordsNotItsRest) {
  ASSERT_EQ(reserve.refill({"/data"}).held, kReserve);
  ASSERT_TRUE(fs.open("/data/topics/0.log", OpenMode::create));
  fill_up(fs);
  const auto segment = reserve.open("/data/topics/0.log", OpenMode::read_write);
  Bytes marker;
  seglog::Control control;
  control.log = LogId(1);
  seglog::append_control_frame(marker, control);
  ASSERT_TRUE(write_all(*segment.value(), marker, 0));
  const Result<void> written = write_all(*segment.value(), as_bytes("x"), marker.size());
  ASSERT_FALSE(written);
  EXPECT_TRUE(is_disk_full(written.error()));
  ASSERT_TRUE(fs.remove("/other"));
  EXPECT_TRUE(write_all(*segment.value(), as_bytes("x"), marker.size()));
}

TEST_F(Reserve, Lend_MakesRoomForRecordsWhileHalfIsLeft) {
  ASSERT_EQ(reserve.refill({"/data"}).held, kReserve);
  ASSERT_TRUE(fs.open("/data/topics/0.log", OpenMode::create));
  fill_up(fs);
  const auto segment = reserve.open("/data/topics/0.log", OpenMode::read_write);
  const Bytes records(kReserve / 4);
  ASSERT_TRUE(reserve.lend("/data/topics", records.size()));
  EXPECT_TRUE(write_all(*segment.value(), records, 0));
  const std::uint64_t left = reserve.held("/data").value();
  EXPECT_FALSE(reserve.lend("/data/topics", records.size()));
  EXPECT_EQ(reserve.held("/data").value(), left);
}

TEST_F(Reserve, InUse_RecordsCanBeOverwrittenButNotExtended) {
  ASSERT_EQ(reserve.refill({"/data"}).held, kReserve);
  ASSERT_TRUE(replace_file(fs, "/data/topics/0.log", as_bytes("records")));
  fill_up(fs);
  ASSERT_TRUE(replace_file(reserve, "/data/state", as_bytes("x")));
  const auto segment = reserve.open("/data/topics/0.log", OpenMode::read_write);
  EXPECT_TRUE(write_all(*segment.value(), as_bytes("records"), 0));
  const Result<void> extended = write_all(*segment.value(), as_bytes("records"), 1);
  ASSERT_FALSE(extended);
  EXPECT_TRUE(is_disk_full(extended.error()));
}

TEST_F(Reserve, UsedUp_WritesFailAndItReturnsWhenThereIsRoom) {
  ASSERT_EQ(reserve.refill({"/data"}).held, kReserve);
  fill_up(fs);
  EXPECT_FALSE(replace_file(reserve, "/data/state", Bytes(2 * kReserve)));
  EXPECT_EQ(reserve.refill({"/data"}).held, 0u);
  ASSERT_TRUE(fs.remove("/other"));
  EXPECT_EQ(reserve.refill({"/data"}).held, kReserve);
}

TEST_F(Reserve, SmallVolume_GivesAThirtySecondAtMost) {
  fs.faults.capacity_bytes = 8 * kReserve;
  EXPECT_EQ(reserve.refill({"/data"}).held, kReserve / 4);
}

TEST_F(Reserve, TopicsOnTheirOwnVolume_HaveAReserveOfTheirOwn) {
  fs.make_mount_point("/data/topics");
  EXPECT_EQ(reserve.refill({"/data"}).held, 2 * kReserve);
  fill_up(fs);
  EXPECT_TRUE(replace_file(reserve, "/data/topics/state", as_bytes("x")));
  EXPECT_EQ(fs.list("/data/topics/@reserve").value().size(), 31u);
  EXPECT_EQ(fs.list("/data/.reserve").value().size(), 32u);
}

TEST_F(Reserve, TwoDisksOnOneVolume_ShareOneReserve) {
  ASSERT_TRUE(make_directories(fs, "/second/topics"));
  DiskReserve shared(fs, {"/data", "/second"}, kReserve);
  ASSERT_EQ(shared.refill({"/second"}).held, kReserve);
  const DiskReserve::Level level = shared.refill({"/data", "/second"});
  EXPECT_EQ(level.held, kReserve);
  EXPECT_EQ(level.wanted, kReserve);
  EXPECT_FALSE(exists(fs, "/second/.reserve").value());
  fill_up(fs);
  EXPECT_TRUE(replace_file(shared, "/second/topics/state", as_bytes("x")));
}

TEST_F(Reserve, TwoDisksOnTwoVolumes_HaveAReserveEach) {
  ASSERT_TRUE(make_directories(fs, "/second/topics"));
  fs.make_mount_point("/second");
  EXPECT_EQ(reserve.refill({"/data", "/second"}).held, 2 * kReserve);
}

}  // namespace
}  // namespace narad::datadir
