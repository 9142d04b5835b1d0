#include "internal/storage/datadir/data_dir.h"

#include <gtest/gtest.h>

#include "pkg/base/text.h"
#include "pkg/env/log.h"
#include "pkg/sim/sim_fs.h"

namespace narad::datadir {
namespace {

struct KeptLog final : LogSink {
  bool enabled(LogLevel) const noexcept override { return true; }
  void write(const LogRecord& record) override {
    std::string line = cat(record.level == LogLevel::warn ? "warn: " : "", record.message);
    for (const LogField& f : record.fields) line += cat("; ", f.key, "=", f.value);
    lines.push_back(std::move(line));
  }
  std::vector<std::string> lines;
};

class DataDirTest : public testing::Test {
 protected:
  DataDirOptions options(std::string node_id = "") {
    DataDirOptions o;
    o.data_dir = "/data";
    o.node_id = std::move(node_id);
    o.default_node_id = "host";
    o.holder = "pid 1 on host";
    return o;
  }
  Result<std::unique_ptr<DataDir>> open(const DataDirOptions& o) {
    return DataDir::open(fs, random, UnixMillis(1000), o);
  }
  void write(const std::string& path, std::string_view text) {
    ASSERT_TRUE(replace_file(fs, path, as_bytes(text)));
  }
  sim::SimFs fs{1};
  sim::Rng random{1};
  KeptLog log;
};

TEST_F(DataDirTest, FileReplacedOnAFullDisk_LeavesNoTemporary) {
  write("/f", "old");
  fs.fail_call(sim::FsCall::pwrite, 1, true, ENOSPC);
  EXPECT_EQ(replace_file(fs, "/f", as_bytes("new")).error().os_errno(), ENOSPC);
  EXPECT_FALSE(exists(fs, "/f.tmp").value());
  EXPECT_EQ(as_chars(read_file(fs, "/f", 3).value()), "old");
}

TEST_F(DataDirTest, FirstStart_MakesAnIdentityThatStays) {
  Identity first;
  {
    auto dir = open(options());
    ASSERT_TRUE(dir) << dir.error().text();
    first = dir.value()->identity();
  }
  EXPECT_EQ(first.node_id, "host");
  EXPECT_EQ(first.cluster_id, 0u) << "it belongs to no cluster before it bootstraps or joins one";
  fs.freeze();
  fs.power_cycle();
  auto again = open(options());
  ASSERT_TRUE(again) << again.error().text();
  EXPECT_EQ(again.value()->identity().node_id, "host");
  EXPECT_EQ(again.value()->identity().cluster_id, first.cluster_id);
  EXPECT_EQ(again.value()->disks()[0].id, first.disk_ids[0]);
}

TEST_F(DataDirTest, AdoptedCluster_StaysAndIsNeverAnother) {
  const std::vector<raft::Member> bootstrap_members{
      {raft::ReplicaId(7), "host", raft::MemberRole::voter},
      {raft::ReplicaId(9), "other", raft::MemberRole::learner}};
  {
    auto dir = open(options());
    ASSERT_TRUE(dir);
    const Identity none = dir.value()->identity();
    ASSERT_EQ(
        DataDir::adopt_cluster(fs, "/data", none, {0, false, bootstrap_members}).error().code(),
        Errc::invalid_argument);
    auto adopted = DataDir::adopt_cluster(fs, "/data", none, {0xc1, false, bootstrap_members});
    ASSERT_TRUE(adopted) << adopted.error().text();
    EXPECT_EQ(adopted.value().cluster_id, 0xc1u);
    EXPECT_FALSE(adopted.value().joined);
  }
  fs.freeze();
  fs.power_cycle();
  auto again = open(options());
  ASSERT_TRUE(again) << again.error().text();
  const Identity identity = again.value()->identity();
  EXPECT_EQ(identity.cluster_id, 0xc1u);
  EXPECT_EQ(identity.bootstrap_members, bootstrap_members);
  auto other = DataDir::adopt_cluster(fs, "/data", identity, {0xc2, true, {}});
  ASSERT_FALSE(other);
  EXPECT_EQ(other.error().code(), Errc::conflict);
  EXPECT_TRUE(DataDir::adopt_cluster(fs, "/data", identity, {0xc1, false, bootstrap_members}));
}

TEST_F(DataDirTest, JoinedCluster_IsRemembered) {
  {
    auto dir = open(options());
    ASSERT_TRUE(dir);
    ASSERT_TRUE(DataDir::adopt_cluster(fs, "/data", dir.value()->identity(), {0xc1, true, {}}));
  }
  auto again = open(options());
  ASSERT_TRUE(again);
  EXPECT_TRUE(again.value()->identity().joined);
  EXPECT_TRUE(again.value()->identity().bootstrap_members.empty());
}

TEST_F(DataDirTest, CutWhileAdopting_LeavesItOrNone) {
  for (std::uint64_t call = 1;; ++call) {
    sim::SimFs disk(call);
    sim::Rng numbers(call);
    const auto open_on = [&] { return DataDir::open(disk, numbers, UnixMillis(1), options()); };
    Identity none;
    {
      auto dir = open_on();
      ASSERT_TRUE(dir);
      none = dir.value()->identity();
      bool cut = false;
      disk.cut_power_at(call, [&] { cut = true; });
      (void)DataDir::adopt_cluster(disk, "/data", none, {0xc1, false, {}});
      if (!cut) {
        EXPECT_GT(call, 3u);
        return;
      }
    }
    disk.power_cycle();
    auto dir = open_on();
    ASSERT_TRUE(dir) << "call " << call << ": " << dir.error().text();
    const Identity now = dir.value()->identity();
    EXPECT_EQ(now.node_id, none.node_id);
    EXPECT_EQ(now.disk_ids, none.disk_ids);
    EXPECT_TRUE(now.cluster_id == 0 || now.cluster_id == 0xc1) << "call " << call;
  }
}

TEST_F(DataDirTest, OldIdentityFile_KeepsItsCluster) {
  ASSERT_TRUE(open(options("n1")));
  write(
      "/data/node.json",
      R"({"format":1,"node_id":"n1","cluster_id":"00000000000000c1","created_at_ms":1,"disks":[]})");
  ASSERT_TRUE(fs.remove("/data/disk.id"));
  auto dir = open(options("n1"));
  ASSERT_TRUE(dir) << dir.error().text();
  EXPECT_EQ(dir.value()->identity().cluster_id, 0xc1u);
  EXPECT_FALSE(dir.value()->identity().joined);
}

TEST_F(DataDirTest, HeldByAnother_NamesTheHolder) {
  auto first = open(options());
  ASSERT_TRUE(first);
  auto second = open(options());
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error().code(), Errc::unavailable);
  EXPECT_NE(second.error().text().find("in use by pid 1 on host"), std::string::npos);
}

TEST_F(DataDirTest, AnotherNodesDirectory_IsRefused) {
  ASSERT_TRUE(open(options("a")));
  auto other = open(options("b"));
  ASSERT_FALSE(other);
  EXPECT_EQ(other.error().code(), Errc::conflict);
  EXPECT_TRUE(open(options("a")));
}

TEST_F(DataDirTest, DamagedIdentity_IsRefusedAndUntouched) {
  ASSERT_TRUE(open(options()));
  for (std::string_view text :
       {"", "{", "[]", "{\"format\":1}", "{\"format\":1,\"node_id\":\"\"}",
        "{\"format\":1,\"node_id\":\"a\",\"cluster_id\":\"xyz\"}",
        R"({"format":1,"node_id":"a","cluster_id":"","disks":[],"expected_disks":[1]})",
        R"({"format":1,"node_id":"a","cluster_id":"","joined":1,"disks":[]})",
        R"({"format":1,"node_id":"a","cluster_id":"","founding":[{}],"disks":[]})"}) {
    write("/data/node.json", text);
    auto dir = open(options());
    ASSERT_FALSE(dir) << text;
    EXPECT_EQ(dir.error().code(), Errc::data_loss) << text;
    EXPECT_EQ(to_text(*fs.seen_bytes("/data/node.json")), text);
  }
}

TEST_F(DataDirTest, NewerFormat_IsRefused) {
  ASSERT_TRUE(open(options()));
  write("/data/node.json", "{\"format\":2}");
  auto dir = open(options());
  ASSERT_FALSE(dir);
  EXPECT_NE(dir.error().text().find("format version 2"), std::string::npos);
}

TEST_F(DataDirTest, MissingIdentityBesideData_IsNotGuessed) {
  ASSERT_TRUE(open(options()));
  ASSERT_TRUE(fs.mkdir("/data/topics/orders"));
  ASSERT_TRUE(fs.remove("/data/node.json"));
  auto dir = open(options());
  ASSERT_FALSE(dir);
  EXPECT_EQ(dir.error().code(), Errc::data_loss);
}

TEST_F(DataDirTest, EmptiedMetastoreBesideData_IsRefusedUnlessAClusterKnows) {
  Identity identity;
  {
    auto dir = open(options());
    ASSERT_TRUE(dir);
    identity = dir.value()->identity();
  }
  EXPECT_TRUE(open(options())) << "nothing is stored yet: an empty metastore is the first start";
  for (const char* data : {"/data/topics/orders", "/data/ingress/00000000000000000001.wal"}) {
    ASSERT_TRUE(fs.mkdir(data));
    auto dir = open(options());
    ASSERT_FALSE(dir) << data;
    EXPECT_EQ(dir.error().code(), Errc::data_loss);
    EXPECT_NE(dir.error().text().find(data), std::string::npos) << dir.error().text();
    ASSERT_TRUE(fs.rmdir(data));
  }
  ASSERT_TRUE(fs.mkdir("/data/topics/orders"));
  auto rejoining = options();
  rejoining.may_rejoin = true;
  EXPECT_FALSE(open(rejoining)) << "it was alone: nobody else knows";
  Adoption adoption;
  adoption.cluster_id = 7;
  adoption.joined = true;
  ASSERT_TRUE(DataDir::adopt_cluster(fs, "/data", identity, adoption));
  EXPECT_FALSE(open(options()));
  EXPECT_TRUE(open(rejoining));
  write("/data/metastore/CURRENT", "something");
  EXPECT_TRUE(open(options()));
}

TEST_F(DataDirTest, SecondDiskOfAnotherNode_IsReportedMissing) {
  auto o = options();
  o.more_dirs = {"/disk2"};
  std::string id;
  {
    auto dir = open(o);
    ASSERT_TRUE(dir) << dir.error().text();
    ASSERT_EQ(dir.value()->disks().size(), 2u);
    EXPECT_EQ(dir.value()->disks()[1].missing, "");
    id = dir.value()->disks()[1].id;
  }
  write("/disk2/disk.id", "00000000000000ff\n");
  {
    auto dir = open(o);
    ASSERT_TRUE(dir) << "the node starts without that disk";
    EXPECT_NE(dir.value()->disks()[1].missing.find("node.json does not list"), std::string::npos);
  }
  ASSERT_TRUE(fs.remove("/disk2/disk.id"));
  ASSERT_TRUE(fs.mkdir("/disk2/topics/left"));
  auto dir = open(o);
  ASSERT_TRUE(dir);
  EXPECT_NE(dir.value()->disks()[1].missing.find("no disk.id"), std::string::npos);
}

// A node with the volumes /a and /b, of which /b can be taken away.
class VolumesTest : public DataDirTest {
 protected:
  void SetUp() override {
    ASSERT_EQ(start({"/a", "/b"}), 0u);
    b_id = disks[2].id;
  }
  // How many disks are missing.
  std::size_t start(std::vector<std::string> volumes, std::vector<std::string> lost = {}) {
    auto o = options();
    o.lost_disks = std::move(lost);
    o.more_dirs = std::move(volumes);
    const auto dir = open(o);
    disks = dir.value()->disks();
    return dir.value()->disks_missing();
  }
  void unmount() {
    ASSERT_TRUE(fs.rename("/b", "/away"));
    ASSERT_TRUE(fs.mkdir("/b"));
  }
  void mount() {
    ASSERT_TRUE(remove_tree(fs, "/b"));
    ASSERT_TRUE(fs.rename("/away", "/b"));
  }
  std::vector<Disk> disks;
  std::string b_id;
};

TEST_F(VolumesTest, BareMountPoint_IsNoNewDisk) {
  unmount();
  for (int again = 0; again < 2; ++again) {
    ASSERT_EQ(start({"/a", "/b"}), 1u);
    EXPECT_TRUE(disks[2].missing.starts_with(cat("/b is empty: disk ", b_id))) << disks[2].missing;
    EXPECT_TRUE(fs.list("/b").value().empty());
  }
  mount();
  EXPECT_EQ(start({"/a", "/b"}), 0u);
  EXPECT_EQ(disks[2].id, b_id);
}

TEST_F(VolumesTest, LeftOutOfTheSettings_IsMissed) {
  ASSERT_EQ(start({"/a"}), 1u);
  EXPECT_TRUE(disks[2].missing.starts_with(cat("disk ", b_id))) << disks[2].missing;
  EXPECT_EQ(start({}), 2u);
  EXPECT_EQ(start({"/a", "/b"}), 0u);
}

TEST_F(VolumesTest, NamedAsLost_IsForgottenAndLeavesItsPlaceToANewDisk) {
  unmount();
  EXPECT_EQ(start({"/a", "/b"}, {"another"}), 1u);
  EXPECT_EQ(start({"/a", "/b"}, {b_id}), 0u);
  EXPECT_NE(disks[2].id, b_id);
  EXPECT_EQ(start({"/a", "/b"}), 0u);
}

TEST_F(VolumesTest, NamedAsLostAndBack_IsCountedOnAgain) {
  EXPECT_EQ(start({"/a"}, {b_id}), 0u);
  EXPECT_EQ(start({"/a", "/b"}), 0u);
  EXPECT_EQ(disks[2].id, b_id);
  EXPECT_EQ(start({"/a"}), 1u);
}

TEST_F(VolumesTest, MountedElsewhere_LeavesItsPlaceToANewDisk) {
  unmount();
  EXPECT_EQ(start({"/a", "/b", "/away"}), 0u);
  EXPECT_EQ(disks[3].id, b_id);
}

TEST_F(VolumesTest, UnreadableAtOneStart_IsNotGivenUp) {
  write("/b/disk.id", "damaged");
  EXPECT_EQ(start({"/a", "/b"}), 1u);
  unmount();
  EXPECT_EQ(start({"/a", "/b"}), 1u);
}

TEST_F(VolumesTest, NamedAsLostAndUnreadable_IsMissingWhileItsDirectoryIsListed) {
  write("/b/disk.id", "damaged");
  EXPECT_EQ(start({"/a", "/b"}, {b_id}), 1u);
  EXPECT_EQ(start({"/a"}, {b_id}), 0u);
}

TEST_F(DataDirTest, DiskNamedTwice_IsRefused) {
  auto o = options();
  o.more_dirs = {"/data"};
  for (int again = 0; again < 2; ++again) {
    const auto dir = open(o);
    ASSERT_FALSE(dir);
    EXPECT_NE(dir.error().text().find("name each disk once"), std::string::npos);
  }
  const auto dir = open(options());
  ASSERT_TRUE(dir) << dir.error().text();
  EXPECT_EQ(dir.value()->identity().disk_ids.size(), 1u);
}

TEST_F(DataDirTest, EveryCrashPointOfTheFirstStart_LeadsToAStart) {
  bool whole = false;
  for (std::uint64_t call = 1; !whole; ++call) {
    for (auto how : {sim::SimFs::Cut::before_call, sim::SimFs::Cut::during_call}) {
      sim::SimFs disk(call);
      auto o = options();
      o.more_dirs = {"/disk2"};
      disk.cut_power_at(call, {}, how);
      {
        sim::Rng r(call);
        auto dir = DataDir::open(disk, r, UnixMillis(1), o);
        whole = dir.has_value();
      }
      if (!disk.frozen()) disk.freeze();
      disk.power_cycle();
      sim::Rng r(call + 1000);
      auto dir = DataDir::open(disk, r, UnixMillis(1), o);
      ASSERT_TRUE(dir) << "crash at call " << call << ": " << dir.error().text();
      for (const Disk& d : dir.value()->disks())
        EXPECT_EQ(d.missing, "") << "crash at call " << call;
      if (whole) {
        EXPECT_GT(call, 5u);
      }
    }
  }
}

TEST_F(DataDirTest, TopicOfAnotherIncarnation_IsQuarantinedNotRemoved) {
  auto dir = open(options());
  ASSERT_TRUE(dir);
  const Disk disk = dir.value()->disks()[0];
  ASSERT_TRUE(make_topic_directory(fs, disk, "t", Incarnation(1)));
  write(topic_path(disk, "t") + "/kept", "data");
  EXPECT_EQ(make_topic_directory(fs, disk, "t", Incarnation(2)).error().code(), Errc::conflict);
  // Another incarnation: nothing happens.
  EXPECT_TRUE(delete_topic_data(fs, log, disk, "t", Incarnation(2)));
  EXPECT_TRUE(fs.seen_bytes(topic_path(disk, "t") + "/kept"));
  auto quarantined = quarantine_topic(fs, disk, "t");
  ASSERT_TRUE(quarantined) << quarantined.error().text();
  EXPECT_EQ(quarantined.value(), "/data/.quarantine/t@0000000000000001");
  EXPECT_TRUE(fs.seen_bytes(quarantined.value() + "/kept"));
  EXPECT_TRUE(make_topic_directory(fs, disk, "t", Incarnation(2)));
}

TEST_F(DataDirTest, DeletedTopic_IsGoneAlsoAfterACrashHalfWay) {
  auto dir = open(options());
  ASSERT_TRUE(dir);
  const Disk disk = dir.value()->disks()[0];
  for (std::uint64_t call = 1; call < 25; ++call) {
    ASSERT_TRUE(make_topic_directory(fs, disk, "t", Incarnation(call)));
    write(topic_path(disk, "t") + "/a", "data");
    fs.fail_call(sim::FsCall::remove, call);
    fs.fail_call(sim::FsCall::rmdir, call);
    (void)delete_topic_data(fs, log, disk, "t", Incarnation(call)).has_value();
    fs.clear_failures();
    ASSERT_TRUE(finish_deletes(fs, disk));
    EXPECT_EQ(fs.list("/data/.deleted").value().size(), 0u);
    EXPECT_EQ(fs.list("/data/topics").value().size(), 0u);
  }
}

TEST_F(DataDirTest, DeletedTopic_AfterAnErrorHalfWay_IsGoneWithTheNextAttempt) {
  auto dir = open(options());
  ASSERT_TRUE(dir);
  const Disk disk = dir.value()->disks()[0];
  for (const std::string& topic : {std::string("t"), std::string(249, 't')}) {
    ASSERT_TRUE(make_topic_directory(fs, disk, topic, Incarnation(1)));
    write(topic_path(disk, topic) + "/a", "old");
    fs.fail_call(sim::FsCall::remove, 1);
    ASSERT_FALSE(delete_topic_data(fs, log, disk, topic, Incarnation(1)));
    fs.clear_failures();
    ASSERT_EQ(fs.list("/data/.deleted").value().size(), 1u);
    ASSERT_TRUE(make_topic_directory(fs, disk, topic, Incarnation(2)));
    write(topic_path(disk, topic) + "/a", "of the next life");
    ASSERT_TRUE(delete_topic_data(fs, log, disk, topic, Incarnation(1)));
    EXPECT_EQ(fs.list("/data/.deleted").value().size(), 0u);
    EXPECT_TRUE(fs.seen_bytes(topic_path(disk, topic) + "/a"));
  }
}

// Nobody but who deletes the topic may take them away: that they were there is said.
TEST_F(DataDirTest, DeletedTopic_NamesTheQuarantinedCopiesThatGoWithIt) {
  auto dir = open(options());
  ASSERT_TRUE(dir);
  const Disk disk = dir.value()->disks()[0];
  for (const char* topic : {"t", "other"}) {
    ASSERT_TRUE(make_topic_directory(fs, disk, topic, Incarnation(1)));
    for (const PartitionId p : {PartitionId(0), PartitionId(3)}) {
      ASSERT_TRUE(make_directories(fs, partition_path(disk, {topic, p})));
      write(partition_path(disk, {topic, p}) + "/hwm", "12345");
    }
    ASSERT_TRUE(quarantine_partition(fs, disk, {topic, PartitionId(3)}, "old"));
  }
  ASSERT_TRUE(delete_topic_data(fs, log, disk, "t", Incarnation(2)));
  EXPECT_TRUE(log.lines.empty()) << "another incarnation: nothing is removed";
  const std::string copy = partition_path(disk, {"t", PartitionId(3)}) + ".quarantine";
  ASSERT_TRUE(exists(fs, copy).value());
  ASSERT_TRUE(delete_topic_data(fs, log, disk, "t", Incarnation(1)));
  EXPECT_FALSE(exists(fs, copy).value());
  EXPECT_EQ(log.lines,
            std::vector<std::string>{
                cat("warn: a quarantined copy is removed because its topic was deleted; topic=t; ",
                    "path=", copy, "; bytes=9; why=old")});
}

}  // namespace
}  // namespace narad::datadir
