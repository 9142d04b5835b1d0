// Whole nodes with a disk that has a fault. The disk receives nothing, can be drained while it is
// readable, and is used again when the fault ends.
#include <gmock/gmock.h>

#include <cerrno>

#include "internal/cluster/metastore/rules/disk_rules.h"
#include "internal/operations/interface/disks.h"
#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

// Node 1 without peers, with the disks /data and /volume. Partition t/1 has records on /volume.
class SecondDisk : public testing::Test {
 protected:
  void SetUp() override {
    config.storage.data_dirs = {"/volume"};
    start();
    topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 2))).value();
    ASSERT_EQ(path_of("t", 1), "/volume");
    payloads = produce_some(c, topic, 1, 60);
  }
  void start() { ASSERT_TRUE(start_alone(c, config, with_small_segments())); }
  void restart_read_only() {
    c.machine(1).kill(sim::Machine::Kill::process_exit);
    fs().faults.read_only_below = "/volume";
    start();
    ASSERT_TRUE(gets_fault(disk_fault::kReadOnly));
  }
  sim::SimFs& fs() { return c.machine(1).disk(); }
  Node& node() { return c.running(1).node; }
  metastore::Member member() { return *c.broker(1).view()->members.find(node().node_id()); }
  std::string path_of(const std::string& name, std::uint32_t p) {
    const std::string disk = c.broker(1).view()->assignment(name, PartitionId(p))->owner_disk;
    return std::string(metastore::disk_path(member(), disk));
  }
  bool gets_fault(std::string_view fault) {
    return c.sim.run_until([&] { return member().fault_of(member().disks.at(1)) == fault; }, 30s);
  }
  // Creates a topic with two partitions, and returns their disks.
  std::set<std::string> disks_of_new(const std::string& name) {
    EXPECT_TRUE(c.on(1, c.broker(1).create_topic(topic_spec(name, 2))));
    return {path_of(name, 0), path_of(name, 1)};
  }
  void expect_avoided_until(std::string_view fault, const std::function<void()>& mend) {
    ASSERT_TRUE(gets_fault(fault));
    EXPECT_TRUE(has_trouble(c, 1, "disk_fault: /volume"));
    EXPECT_EQ(node().metrics().gauge("narad_disk_fault", {"/volume", std::string(fault)}).value(),
              1);
    EXPECT_THAT(disks_of_new("during"), testing::ElementsAre("/data"));
    mend();
    ASSERT_TRUE(gets_fault(""));
    EXPECT_FALSE(has_trouble(c, 1, "disk_fault"));
    EXPECT_THAT(disks_of_new("after"), testing::ElementsAre("/data", "/volume"));
    c.sim.run_for(20s);
    EXPECT_EQ(consume_all(c, 1, topic), payloads);
  }
  void drain() {
    ASSERT_TRUE(c.on(1, node().disks().set_draining({member().id, member().disks.at(1), true})));
  }
  wire::DiskReport report() {
    return c.on(1, node().disks().reports({member().id}, 2s)).begin()->second.value().disks.at(1);
  }

  Cluster c{1};
  Config config = lone_config();
  Topic topic;
  std::set<std::string> payloads;
};

TEST_F(SecondDisk, OtherDiskFilledSinceTheLastHeartbeat_DryRunOfADrainSeesTheLimit) {
  const auto obstacle = [&] {
    return c.on(1, c.admin(1).disk_drain_outlook(member().id, member().disks.at(1))).obstacle;
  };
  ASSERT_TRUE(replace_file(fs(), "/ballast", Bytes(4 << 20)));
  EXPECT_EQ(obstacle(), "");
  // The partition fits in the free space, but not below moves.max_disk_percent.
  fs().faults.capacity_bytes = fs().used_bytes() * 21 / 20;
  EXPECT_THAT(obstacle(), testing::HasSubstr("no disk has room"));
}

TEST_F(SecondDisk, Unmounted_GetsNoNewPartitionsUntilItIsBack) {
  ASSERT_TRUE(fs().rename("/volume", "/away") && fs().mkdir("/volume"));
  expect_avoided_until(disk_fault::kUnavailable, [&] {
    EXPECT_THAT(fs().list("/volume").value(), testing::IsEmpty());
    ASSERT_TRUE(fs().rmdir("/volume") && fs().rename("/away", "/volume"));
  });
}

TEST_F(SecondDisk, ReadOnly_GetsNoNewPartitionsUntilItIsWritable) {
  fs().faults.read_only_below = "/volume";
  expect_avoided_until(disk_fault::kReadOnly, [&] { fs().faults.read_only_below.clear(); });
}

TEST_F(SecondDisk, WritesFail_GetsNoNewPartitionsUntilTheySucceed) {
  fs().fail_call(sim::FsCall::pwrite, 1, true, EIO, "/volume");
  expect_avoided_until(disk_fault::kFailing, [&] { fs().clear_failures(); });
}

TEST_F(SecondDisk, Full_GetsNoNewPartitionsUntilThereIsRoom) {
  fs().fail_call(sim::FsCall::pwrite, 1, true, ENOSPC, "/volume");
  expect_avoided_until(disk_fault::kFull, [&] { fs().clear_failures(); });
}

TEST_F(SecondDisk, TopicsNotMounted_GetsNoNewPartitionsUntilTheyAre) {
  ASSERT_TRUE(fs().rename("/volume/topics", "/away") && fs().mkdir("/volume/topics"));
  expect_avoided_until(disk_fault::kDataMissing, [&] {
    ASSERT_TRUE(fs().rmdir("/volume/topics") && fs().rename("/away", "/volume/topics"));
  });
}

TEST_F(SecondDisk, OneTopicNotMounted_GetsNoPartitionOfThatTopic) {
  const Topic other = c.on(1, c.broker(1).create_topic(topic_spec("other", 2))).value();
  produce_some(c, other, 1, 1);
  produce_some(c, topic, 0, 1);
  ASSERT_TRUE(fs().rename("/volume/topics/t", "/away") && fs().mkdir("/volume/topics/t"));
  ASSERT_TRUE(c.on(1, c.admin(1).start_move({{"t", PartitionId(0)}, "", "/volume"})));
  c.sim.run_for(1min);
  EXPECT_EQ(path_of("t", 0), "/data");
  EXPECT_THAT(fs().list("/volume/topics/t").value(), testing::IsEmpty());
}

TEST_F(SecondDisk, FaultBeforeItIsNoticed_TheUnusedPartitionLeavesWithItsMessages) {
  fs().faults.read_only_below = "/volume";
  const Topic late = c.on(1, c.broker(1).create_topic(topic_spec("late", 2))).value();
  ASSERT_EQ(path_of("late", 1), "/volume");
  const std::set<std::string> sent = produce_some(c, late, 1, 3);
  c.sim.run_for(20s);
  EXPECT_EQ(path_of("late", 1), "/data");
  EXPECT_EQ(consume_all(c, 1, late), sent);
}

TEST_F(SecondDisk, ReadOnlyAfterACrash_IsDrainedAndCanBeRemoved) {
  restart_read_only();
  drain();
  c.sim.run_for(1min);
  EXPECT_EQ(report().fault, disk_fault::kReadOnly);
  EXPECT_TRUE(report().drained);
  c.machine(1).kill(sim::Machine::Kill::power_cut);
  config.storage.data_dirs.clear();
  start();
  EXPECT_FALSE(has_trouble(c, 1, "disk"));
  EXPECT_EQ(consume_all(c, 1, topic), payloads);
}

TEST_F(SecondDisk, ReadOnlyAndTheNewCopyIsDamaged_IsNotDrained) {
  restart_read_only();
  drain();
  ASSERT_TRUE(c.sim.run_until([&] { return path_of("t", 1) == "/data"; }, 1min));
  const std::string segment = segments_in(c.machine(1), "/data/topics/t/p00001/").front();
  ASSERT_TRUE(fs().corrupt(segment, fs().seen_size(segment) - 1, std::byte{1}));
  c.sim.run_for(1min);
  EXPECT_FALSE(report().drained);
  EXPECT_EQ(report().quarantined, 1u);
}

TEST_F(SecondDisk, DrainedWhileReadOnly_LosesItsStaleCopyOnceWritable) {
  restart_read_only();
  drain();
  c.sim.run_for(1min);
  ASSERT_FALSE(segments_in(c.machine(1), "/volume/").empty());
  fs().faults.read_only_below.clear();
  c.sim.run_for(2min);
  EXPECT_THAT(segments_in(c.machine(1), "/volume/"), testing::IsEmpty());
}

TEST_F(SecondDisk, OpenedReadOnly_ServesItsRecordsAndCommitsOnceWritable) {
  restart_read_only();
  EXPECT_EQ(consume_all(c, 1, topic), payloads);
  fs().faults.read_only_below.clear();
  c.sim.run_for(10s);
  const std::set<std::string> sent = produce_some(c, topic, 1, 1);
  EXPECT_EQ(path_of("t", 1), "/volume");
  EXPECT_EQ(consume_all(c, 1, topic), sent);
}

// Three nodes with two used partitions each. Node 3 is then started without its data.
class BareMountPoint : public testing::Test {
 protected:
  void begin() {
    ASSERT_TRUE(start_three(c, options));
    c.sim.run_for(20s);
    topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 6))).value();
    for (std::uint32_t p = 0; p < 6; ++p) payloads.merge(produce_some(c, topic, p, 2));
    restart_n3_after("/data", "/volume");
  }
  void restart_n3_after(const std::string& from, const std::string& to) {
    c.machine(3).kill(sim::Machine::Kill::process_exit);
    sim::SimFs& fs = c.machine(3).disk();
    fs.process_restart();
    if (exists(fs, to).value()) ASSERT_TRUE(fs.rename(to, "/hidden"));
    ASSERT_TRUE(fs.rename(from, to));
    c.sim.run_for(10s);
    boot_member(c, 3, options);
    c.sim.run_for(2min);
  }
  void expect_the_mount_to_hide_nothing() {
    EXPECT_TRUE(has_trouble(c, 3, "disk_fault: /data"));
    const Topic later = c.on(1, c.broker(1).create_topic(topic_spec("later", 3))).value();
    std::set<std::string> sent;
    for (std::uint32_t p = 0; p < 3; ++p) sent.merge(produce_some(c, later, p, 1));
    c.sim.run_for(1min);
    EXPECT_THAT(segments_in(c.machine(3), "/data/"), testing::IsEmpty());

    restart_n3_after("/volume", "/data");
    EXPECT_TRUE(c.ready(3));
    EXPECT_EQ(consume_all(c, 1, topic), payloads);
    EXPECT_EQ(consume_all(c, 1, later), sent);
  }
  int partitions_on_n3(const Topic& of) {
    int count = 0;
    for (std::uint32_t p = 0; p < of.partitions; ++p) count += owner_of(c, of, p) == 3 ? 1 : 0;
    return count;
  }

  Cluster c{1};
  NodeOptions options = Running::options();
  Topic topic;
  std::set<std::string> payloads;
};

TEST_F(BareMountPoint, ReceivesNoRecords_SoTheMountHidesNone) {
  begin();
  expect_the_mount_to_hide_nothing();
}

// That protects a partition which is opened before the metastore knows of the fault.
TEST_F(BareMountPoint, TheNodeItself_RefusesNewPartitions) {
  begin();
  storage::Partitions& partitions = c.running(3).node.partitions();
  const Result<void> checked = partitions.health().check_mounted(partitions.data().disks().at(0));
  ASSERT_FALSE(checked);
  EXPECT_THAT(checked.error().text(), testing::HasSubstr("/data receives no partitions"));
}

TEST_F(BareMountPoint, ItsPartitionsAreReset_TheNodeReceivesAgain) {
  begin();
  ASSERT_TRUE(c.on(1, c.admin(1).reset_partitions({std::nullopt, "n3", "", false})));
  c.sim.run_for(3min);
  EXPECT_FALSE(has_trouble(c, 3, "disk_fault"));
  EXPECT_EQ(partitions_on_n3(topic), 2);
}

TEST(ReadOnlyTopics, OnAMember_ItIsDecommissionedWithAllItsRecords) {
  Cluster c(1);
  c.machines.push_back(std::make_unique<sim::Machine>(c.sim, c.net, 3, "n4"));
  ASSERT_TRUE(start_three(c));
  c.machine(4).boot(
      [](Env& env) { return std::make_shared<Running>(env, cluster_config("n4", 3)); });
  c.sim.run_for(30s);
  const Topic topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 4))).value();
  ASSERT_EQ(owner_of(c, topic, 3), 4);
  const std::set<std::string> sent = produce_some(c, topic, 3, 5);
  c.machine(4).disk().faults.read_only_below = "/data/topics";
  ASSERT_TRUE(
      c.sim.run_until([&] { return c.broker(1).view()->members.find("n4")->faulty(); }, 30s));
  ASSERT_TRUE(c.on(1, c.admin(1).decommission("n4", false)));
  EXPECT_TRUE(c.sim.run_until([&] { return c.broker(1).view()->tombstones.contains("n4"); }, 5min));
  EXPECT_EQ(consume_all(c, 1, topic), sent);
}

TEST(ReadOnlyTopics, PartitionMovesBack_TheMoveWaitsUntilTheOldCopyIsDeleted) {
  Cluster c(1);
  ASSERT_TRUE(start_three(c));
  const Topic topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 1))).value();
  const int home = owner_of(c, topic);
  const std::set<std::string> sent = produce_some(c, topic, 0, 5);
  sim::Machine& machine = c.machine(home);
  ASSERT_TRUE(move_to(c, topic, home % 3 + 1));
  machine.disk().faults.read_only_below = "/data/topics";
  order_move(c, topic, home);
  const auto is_stuck = [&] {
    const auto* line = machine.log().last("stale copy stays for now");
    return line != nullptr && line->text.find("is no longer needed") != std::string::npos;
  };
  ASSERT_TRUE(c.sim.run_until(is_stuck, 1min));
  c.sim.run_for(1s);
  machine.disk().faults.read_only_below.clear();
  ASSERT_TRUE(c.sim.run_until([&] { return owner_of(c, topic) == home; }, 2min));
  EXPECT_THAT(segments_in(machine, "quarantine"), testing::IsEmpty());
  EXPECT_EQ(consume_all(c, 1, topic), sent);
}

}  // namespace
}  // namespace narad::node
