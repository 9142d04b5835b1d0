// Moves between two disks of one node, and the drain and replacement of a disk, on whole nodes.
#include <gtest/gtest.h>

#include <cerrno>

#include "internal/cluster/metastore/rules/disk_rules.h"
#include "internal/operations/interface/disks.h"
#include "internal/placement/moves/destination/move_state_machine.h"
#include "internal/testing/nodetest/traffic_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using Kill = sim::Machine::Kill;

constexpr int kRecords = 40;

// Node 1 with the disks /data and /volume. Partition t/0 has records, and begins on /data.
class TwoDisks {
 public:
  explicit TwoDisks(std::string hold_phase = "", int nodes = 1) {
    if (nodes > 1) config = cluster_config("n1", nodes);
    config.storage.data_dirs = {"/volume"};
    config.timing.move_hold = hold_phase.empty() ? 0s : 10s;
    config.timing.move_hold_phase = std::move(hold_phase);
    for (int i = 2; i <= nodes; ++i) boot_member(c, i, with_small_segments());
    start();
    EXPECT_TRUE(until([&] {
      const metastore::ViewPtr view = c.broker(1).view();
      return std::cmp_equal(view->members.size(), nodes) && !member().disk_paths.empty();
    }));
    topic = c.on(1, c.broker(1).create_topic(topic_spec("t", 1))).value();
    EXPECT_EQ(path(), "/data");
    payloads = produce_some(c, topic, 0, kRecords);
  }

  void start() { EXPECT_TRUE(start_alone(c, config, with_small_segments())); }
  void restart_with(std::vector<std::string> more_dirs) {
    c.machine(1).kill(Kill::power_cut);
    config.storage.data_dirs = std::move(more_dirs);
    start();
  }
  bool until(const std::function<bool()>& done) { return c.sim.run_until(done, 5min); }
  Node& node() { return c.running(1).node; }
  sim::SimFs& fs() { return c.machine(1).disk(); }
  metastore::Member member() { return *c.broker(1).view()->members.find(node().node_id()); }
  Assignment row() { return *c.broker(1).view()->assignment("t", PartitionId(0)); }
  std::string path() { return std::string(metastore::disk_path(member(), row().owner_disk)); }
  bool holds(std::string_view part) { return !segments_in(c.machine(1), part).empty(); }
  bool in_phase(std::string_view phase) {
    const auto reports = node().move_reports();
    return !reports.empty() && reports.front().phase == phase;
  }

  void order(std::string disk) {
    metastore::MoveRequest request{{"t", PartitionId(0)}, "", std::move(disk)};
    const auto answer = c.on(1, c.admin(1).start_move(std::move(request)));
    ASSERT_TRUE(answer) << answer.error().text();
    EXPECT_NE(answer.value().outcome, metastore::StartOutcome::refused);
  }
  bool arrives_on(const std::string& disk) {
    return until([&] { return path() == disk; });
  }
  // Waits until only `disk` has segments, and checks that all records are served from there.
  void expect_only_on(const std::string& disk) {
    ASSERT_TRUE(arrives_on(disk));
    c.sim.run_for(40s);
    EXPECT_EQ(segments_in(c.machine(1), ""), segments_in(c.machine(1), disk + "/topics/t/p00000/"));
    EXPECT_EQ(consume_all(c, 1, topic), payloads);
  }

  void drain(const std::string& disk, bool draining) {
    const metastore::SetDiskDraining entry{node().node_id(),
                                           metastore::find_disk(member(), disk).value(), draining};
    ASSERT_TRUE(c.on(1, node().disks().set_draining(entry)));
  }
  wire::DiskReport report(std::size_t disk) {
    const operations::DisksByNode all = c.on(1, node().disks().reports({node().node_id()}, 2s));
    return all.begin()->second.value().disks.at(disk);
  }

  Cluster c{1};
  Config config = lone_config();
  Topic topic;
  std::set<std::string> payloads;
};

TEST(DiskMove, ThereAndBackAtOnce_CarriesAcksAndFreesTheOldDisk) {
  TwoDisks t;
  EXPECT_EQ(consume_all(t.c, 1, t.topic), t.payloads);
  t.payloads = {"new"};
  ASSERT_TRUE(t.c.on(1, t.c.broker(1).produce(message_for(t.topic, PartitionId(0), "new"))));
  t.order("/volume/");
  ASSERT_TRUE(t.arrives_on("/volume"));
  t.order("/data");
  t.expect_only_on("/data");
}

TEST(DiskMove, LeasesOfTheOldDisk_AreSettledOnTheNewOne) {
  TwoDisks t("flipping");
  const auto leased = consume_once(t.c, 1, t.topic).value();
  t.order("/volume");
  ASSERT_TRUE(t.until([&] { return t.in_phase("flipping"); }));
  ASSERT_TRUE(t.holds("/volume/topics/t/p00000/"));
  const auto ack = [&] {
    return t.c.on(
        1, t.c.broker(1).settle("t", t.topic.incarnation, leased.at(0).handle, SettleMode::ack));
  };
  EXPECT_EQ(ack().error().code(), Errc::not_owner);
  ASSERT_TRUE(t.until([&] { return t.path() == "/volume"; }));
  EXPECT_TRUE(ack());
}

TEST(DiskMove, MessagesProducedDuringTheFreeze_AreStoredOnceOnTheNewDisk) {
  TwoDisks t("installing");
  t.order("/volume");
  ASSERT_TRUE(t.until([&] { return t.in_phase("installing"); }));
  ASSERT_TRUE(t.c.on(1, t.c.broker(1).produce(message_for(t.topic, PartitionId(0), "late"))));
  t.payloads.insert("late");
  t.expect_only_on("/volume");
  EXPECT_EQ(t.node().partitions().open_now().at(0)->log->hwm(), Offset(kRecords + 1));
}

TEST(DiskMove, PowerFailsAtAnyDiskCall_TheMoveFinishesWithEveryRecord) {
  std::uint64_t call = 1;
  for (;; ++call) {
    SCOPED_TRACE(call);
    TwoDisks t;
    t.order("/volume");
    t.c.machine(1).kill_at_disk_call(call, Kill::power_cut, sim::SimFs::Cut::during_call);
    if (!t.c.sim.run_until([&] { return !t.c.machine(1).up(); }, 3s)) break;
    t.restart_with({"/volume"});
    t.expect_only_on("/volume");
    if (HasFailure()) return;
  }
  EXPECT_GT(call, 30u);
}

TEST(DiskMove, NewDiskFailsOrFillsAtAnyWrite_ThePartitionIsServedWhole) {
  for (const int error : {EIO, ENOSPC}) {
    for (std::uint64_t call = 1;; ++call) {
      SCOPED_TRACE(cat("errno ", error, " from write ", call));
      TwoDisks t;
      t.fs().fail_call(sim::FsCall::pwrite, call, true, error, "/volume/");
      t.order("/volume");
      t.c.sim.run_for(20s);
      if (t.path() == "/volume") {
        EXPECT_GT(call, 3u);
        break;
      }
      EXPECT_EQ(std::exchange(t.payloads, {}), consume_all(t.c, 1, t.topic));
      t.fs().clear_failures();
      t.c.sim.run_for(4s);  // until the node has seen the fault end
      t.order("/volume");   // a full disk has ended the first move
      t.expect_only_on("/volume");
      if (HasFailure()) return;
    }
  }
}

TEST(DiskMove, PartitionOpensOnAFullDisk_ItCommitsAgainOnceThereIsRoom) {
  TwoDisks t;
  t.config.storage.idle_log_eviction_ms = 0;  // opening it again would repair it too
  t.config.timing.retention_check = 1h;       // and so would any other command
  t.restart_with({"/volume"});
  t.fs().fail_call(sim::FsCall::pwrite, 1, true, ENOSPC, "/data/topics/t/p00000/00");
  ASSERT_TRUE(t.c.on(1, t.c.broker(1).produce(message_for(t.topic, PartitionId(0), "waits"))));
  t.c.sim.run_for(5s);
  const auto partition = t.node().partitions().open_now().at(0)->log;
  ASSERT_TRUE(partition->latched());
  t.fs().clear_failures();
  EXPECT_TRUE(t.until([&] { return partition->hwm() == Offset(kRecords + 1); }));
}

TEST(DiskMove, NewDiskIsMissingAfterTheFlip_TheOldCopyIsKept) {
  TwoDisks t;
  t.order("/volume");
  ASSERT_TRUE(t.arrives_on("/volume"));
  t.restart_with({"/bare"});
  t.c.sim.run_for(5min);
  EXPECT_TRUE(t.holds("/data/topics/t/p00000/"));
  EXPECT_EQ(t.report(0).stale, 1u);
  t.restart_with({"/volume"});
  t.expect_only_on("/volume");
}

TEST(DiskMove, NewDiskHasDamagedTheCopy_TheOldCopyIsQuarantined) {
  TwoDisks t("flipping");
  t.order("/volume");
  ASSERT_TRUE(t.until([&] { return t.in_phase("flipping"); }));
  const std::string segment = segments_in(t.c.machine(1), "/volume/topics/").front();
  ASSERT_TRUE(t.fs().corrupt_below_cache(segment, 1000, std::byte{1}));
  EXPECT_TRUE(t.until([&] { return t.holds("/data/topics/t/p00000.quarantine/"); }));
}

TEST(DiskMove, OldDiskIsLostDuringTheMove_TheStagedCopyIsNeitherServedNorRemoved) {
  TwoDisks t("freezing");
  t.order("/volume");
  t.expect_only_on("/volume");
  t.order("/data");
  ASSERT_TRUE(t.until([&] { return t.in_phase("freezing"); }));
  t.restart_with({"/bare"});
  t.c.sim.run_for(10min);
  EXPECT_NE(t.row().owner_disk, t.member().disks.front());
  ASSERT_TRUE(t.c.on(1, t.c.admin(1).abort_move({{"t", PartitionId(0)}, {}}, "test")));
  EXPECT_TRUE(t.until([&] { return t.holds("/data/.moves/t-0.quarantine/"); }));
}

TEST(DiskMove, NodeIsCutOffAndMarkedDead_ItKeepsCommittingAndTheMoveWaits) {
  TwoDisks t("copying", 3);
  t.order("/volume");
  const RaftIndex move = t.row().move_id;
  t.c.net.partition({0});
  t.c.sim.run_for(10min);
  ASSERT_EQ(t.c.broker(2).view()->members.find("n1")->status, metastore::MemberStatus::dead);
  ASSERT_TRUE(t.c.on(1, t.c.broker(1).produce(message_for(t.topic, PartitionId(0), "alone"))));
  t.payloads.insert("alone");
  t.c.sim.run_for(2s);
  EXPECT_EQ(t.node().partitions().open_now().at(0)->log->hwm(), Offset(kRecords + 1));
  t.c.net.heal();
  t.expect_only_on("/volume");
  EXPECT_EQ(t.c.broker(1).view()->moves.find(metastore::move_key(move))->outcome,
            metastore::MoveOutcome::moved);
}

TEST(DiskMove, OwnNodeIsMarkedDead_TheWorkerDoesNotCountItsSourceAsDead) {
  metastore::Member self;
  self.id = "n1";
  self.status = metastore::MemberStatus::dead;
  metastore::State state;
  state.members.put(std::make_shared<const metastore::Member>(self));
  moves::MoveKey key;
  key.source = key.self = "n1";
  EXPECT_FALSE(moves::assignment_view(state, key).source_dead);
  key.self = "n2";
  EXPECT_TRUE(moves::assignment_view(state, key).source_dead);
}

TEST(DiskDrain, DrainedDisk_CanBeSwappedOrRemoved) {
  for (const std::vector<std::string>& after : {std::vector<std::string>{"/volume"}, {}}) {
    TwoDisks t;
    t.order("/volume");
    ASSERT_TRUE(t.arrives_on("/volume"));
    const std::string old_id = t.row().owner_disk;
    t.drain("/volume", true);
    EXPECT_FALSE(t.report(1).drained);
    t.c.sim.run_for(2min);  // the node releases the disk without being asked for a report
    t.c.machine(1).kill(Kill::power_cut);
    ASSERT_TRUE(remove_tree(t.fs(), "/volume") && t.fs().sync_dir("/"));
    t.restart_with(after);
    EXPECT_TRUE(t.c.ready(1));
    EXPECT_EQ(t.member().disks.size(), 1 + after.size());
    EXPECT_FALSE(t.member().receives_on(old_id));
    EXPECT_TRUE(t.member().draining_disks.empty());
    t.expect_only_on("/data");
  }
}

TEST(DiskDrain, AnyCopyOnTheDisk_KeepsItExpected) {
  for (const std::string copy : {"/volume/topics/t/p00000.quarantine", "/volume/.moves/t-0",
                                 "/volume/topics/unknown/p00003", "/volume/.quarantine/t@1"}) {
    SCOPED_TRACE(copy);
    TwoDisks t;
    ASSERT_TRUE(make_directories(t.fs(), copy));
    t.drain("/volume", true);
    t.c.sim.run_for(5s);
    const wire::DiskReport report = t.report(1);
    EXPECT_FALSE(report.drained);
    EXPECT_EQ(report.staged + report.stale + report.quarantined, 1u);
    t.restart_with({"/bare"});
    EXPECT_TRUE(has_trouble(t.c, 1, "disk: /bare is empty"));
    EXPECT_EQ(t.report(1).id, report.id);
  }
}

TEST(DiskDrain, OtherDiskIsTooFull_TheOutlookSaysSoAndDrainsNothing) {
  TwoDisks t;
  const auto outlook = [&] {
    t.c.sim.run_for(10s);  // for a heartbeat
    return t.c.on(1, t.c.admin(1).disk_drain_outlook(t.node().node_id(), t.row().owner_disk));
  };
  EXPECT_EQ(outlook(), DrainOutlook{});
  t.fs().faults.capacity_bytes = t.fs().used_bytes() * 21 / 20;
  EXPECT_NE(outlook().obstacle.find("no disk has room"), std::string::npos);
  EXPECT_TRUE(t.member().draining_disks.empty());
}

TEST(DiskDrain, Cancelled_TheDiskIsExpectedAgain) {
  TwoDisks t;
  t.drain("/volume", true);
  ASSERT_TRUE(t.report(1).drained);
  t.drain("/volume", false);
  t.c.sim.run_for(5s);
  t.restart_with({"/bare"});
  EXPECT_TRUE(has_trouble(t.c, 1, "disk: /bare is empty"));
}

TEST(DiskDrain, NodeJsonCannotBeWritten_TheDiskIsNotReportedAsDrained) {
  TwoDisks t;
  t.fs().fail_call(sim::FsCall::pwrite, 1, true, EIO, "node.json");
  t.drain("/volume", true);
  EXPECT_FALSE(t.report(1).drained);
  t.fs().clear_failures();
  EXPECT_TRUE(t.report(1).drained);
}

}  // namespace
}  // namespace narad::node
