#include "internal/storage/datadir/quarantine.h"

#include <gtest/gtest.h>

#include "internal/placement/moves/destination/staging_directories.h"
#include "pkg/base/text.h"
#include "pkg/sim/solo.h"

namespace narad::datadir {
namespace {

void put_file(FileSystem& fs, const std::string& path, std::size_t bytes) {
  ASSERT_TRUE(make_directories(fs, parent_path(path)));
  ASSERT_TRUE(replace_file(fs, path, as_bytes(std::string(bytes, 'x'))));
}

TEST(Quarantine, QUA_7_EveryCopyThatIsQuarantined_IsCountedWithItsBytes) {
  sim::Solo solo;
  FileSystem& fs = solo.machine.disk();
  put_file(fs, "/d/topics/orders/p00003/hwm", 1000);
  put_file(fs, "/d/topics/orders/p00003.quarantine/hwm", 10);
  put_file(fs, "/d/topics/orders/p00003.quarantine/00.log", 20);
  put_file(fs, "/d/topics/orders/p00003.quarantine.2/hwm", 5);
  put_file(fs, "/d/topics/odd.quarantine/p00001/hwm", 1000);
  put_file(fs, "/d/.moves/orders-4/0.log", 1000);
  put_file(fs, "/d/.moves/odd.quarantine-1/0.log", 1000);
  put_file(fs, "/d/.moves/orders-4.quarantine/0.log", 7);
  put_file(fs, "/d/.quarantine/gone@00000000000000aa/p00000/hwm", 3);
  const std::vector<Disk> disks{
      {"1", "/d", ""}, {"2", "/absent", "not mounted"}, {"3", "/new", ""}};
  auto found = find_quarantined(fs, disks);
  ASSERT_TRUE(found) << found.error().text();
  const auto copy = [](QuarantineKind kind, std::string topic, std::optional<PartitionId> p,
                       std::string path, std::uint64_t bytes) {
    return QuarantinedCopy{kind, std::move(topic), p, "1", std::move(path), bytes,
                           "",   UnixMillis(0)};
  };
  const std::vector<QuarantinedCopy> expected{
      copy(QuarantineKind::staged, "orders", PartitionId(4), "/d/.moves/orders-4.quarantine", 7),
      copy(QuarantineKind::topic, "gone", {}, "/d/.quarantine/gone@00000000000000aa", 3),
      copy(QuarantineKind::partition, "orders", PartitionId(3),
           "/d/topics/orders/p00003.quarantine", 30),
      copy(QuarantineKind::partition, "orders", PartitionId(3),
           "/d/topics/orders/p00003.quarantine.2", 5)};
  for (QuarantinedCopy& one : found.value()) {
    EXPECT_EQ(std::exchange(one.modified, UnixMillis(0)), fs.stat_link(one.path).value().mtime);
  }
  EXPECT_EQ(found.value(), expected);
}

// Every way of quarantining a copy records why and when.
TEST(Quarantine, EveryCopy_SaysWhyAndSinceWhen) {
  sim::Solo solo;
  FileSystem& fs = solo.machine.disk();
  const Disk disk{"1", "/d", ""};
  put_file(fs, "/d/topics/orders/p00003/hwm", 10);
  put_file(fs, "/d/topics/gone/p00000/hwm", 10);
  put_file(fs, "/d/.moves/bills-2/0.log", 10);
  ASSERT_TRUE(make_directories(fs, "/d/.quarantine"));
  const UnixMillis before = solo.env().clock.wall_millis();
  ASSERT_TRUE(quarantine_partition(fs, disk, {"orders", PartitionId(3)}, "the owner has less"));
  ASSERT_TRUE(quarantine_topic(fs, disk, "gone"));
  ASSERT_TRUE(moves::quarantine_staging(fs, "/d/.moves/bills-2"));
  auto found = find_quarantined(fs, {disk});
  ASSERT_TRUE(found) << found.error().text();
  ASSERT_EQ(found.value().size(), 3u);
  for (const QuarantinedCopy& copy : found.value()) {
    EXPECT_FALSE(copy.why.empty()) << copy.path;
    EXPECT_EQ(copy.why.find('\n'), std::string::npos) << copy.path;
    EXPECT_GE(copy.since, before) << copy.path;
  }
  EXPECT_EQ(found.value()[2].why, "the owner has less");
}

// A disk that accepts no more writes does not prevent a copy from being quarantined.
TEST(Quarantine, WithoutRoomForItsReason_ACopyIsQuarantinedAllTheSame) {
  sim::Solo solo;
  sim::SimFs& fs = solo.machine.disk();
  const Disk disk{"1", "/d", ""};
  put_file(fs, "/d/topics/orders/p00003/hwm", 10);
  fs.fail_call(sim::FsCall::pwrite, 1);
  const auto to = quarantine_partition(fs, disk, {"orders", PartitionId(3)}, "the owner has less");
  fs.clear_failures();
  ASSERT_TRUE(to) << to.error().text();
  EXPECT_TRUE(exists(fs, join_path(to.value(), "hwm")).value());
  const auto found = find_quarantined(fs, {disk});
  ASSERT_EQ(found.value().size(), 1u);
  EXPECT_EQ(found.value()[0].why, "");
}

TEST(Quarantine, MoreCopiesThanAnAnswerTakes_AreCounted) {
  sim::Solo solo;
  FileSystem& fs = solo.machine.disk();
  for (std::size_t i = 0; i < kQuarantinedMax + 3; ++i) {
    ASSERT_TRUE(make_directories(fs, cat("/d/.quarantine/t@", i)));
  }
  const auto listed =
      solo.run([](Env& env) { return list_quarantined(env, {Disk{"1", "/d", ""}}); });
  ASSERT_TRUE(listed) << listed.error().text();
  EXPECT_EQ(listed.value().copies.size(), kQuarantinedMax);
  EXPECT_EQ(listed.value().left_out, 3u);
}

TEST(Quarantine, NamesOfCopies_AreToldFromTopicsThatAreCalledSo) {
  for (const char* name : {"p00003.quarantine", "p00003.quarantine.1", "orders-3.quarantine",
                           "a.quarantine-3.quarantine.12"}) {
    EXPECT_TRUE(is_quarantine_name(name)) << name;
  }
  for (const char* name : {"p00003", "orders-3", "a.quarantine-3", ".quarantine",
                           "p00003.quarantined", "topic.incarnation"}) {
    EXPECT_FALSE(is_quarantine_name(name)) << name;
  }
}

}  // namespace
}  // namespace narad::datadir
