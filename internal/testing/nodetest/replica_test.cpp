// Tests whole nodes whose metastore replica is far behind, on a failing disk, or stopped.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/testing/nodetest/cluster_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using ::testing::AllOf;
using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::Not;

constexpr int kSnapshotEntries = 50;

class Replica : public ::testing::Test, public Cluster {
 protected:
  Replica() : Cluster(1) { machines.push_back(std::make_unique<sim::Machine>(sim, net, 3, "n4")); }
  void SetUp() override {
    for (int i = 1; i <= 3; ++i) start(i, i);
    ASSERT_TRUE(sim.run_until([&] { return all_ready(); }, 2min));
    while (!store(leader).raft_status().is_leader) ++leader;
    follower = leader % 3 + 1;
  }
  void start(int i, int id) {
    machine(i).boot([i, id](Env& env) {
      NodeOptions options = Running::options();
      options.raft_snapshot_entries = kSnapshotEntries;
      Config config = cluster_config(cat("n", id), std::max(id, 3));
      config.cluster.peers[static_cast<std::size_t>(id - 1)] = {cat("n", id), cat("n", i, ":7943")};
      return std::make_shared<Running>(env, std::move(config), options);
    });
  }
  metastore::Metastore& store(int i) {
    return static_cast<metastore::Metastore&>(running(i).node.metastore());
  }
  Result<Topic> create(int i, std::string name) {
    return on(i, broker(i).create_topic(topic_spec(std::move(name), 3)));
  }
  // Messages for all its partitions.
  void fill(const Result<Topic>& topic, const std::string& payload) {
    ASSERT_TRUE(topic) << topic.error().text();
    for (std::uint32_t p = 0; p < 3; ++p) {
      auto message = message_for(topic.value(), PartitionId(p), payload);
      ASSERT_TRUE(on(leader, broker(leader).produce(std::move(message))));
    }
  }
  bool holds(int i, std::string_view payload) {
    sim::SimFs& disk = machine(i).disk();
    return std::ranges::any_of(disk.all_paths(), [&](const std::string& path) {
      const auto bytes = path.ends_with('/') ? std::nullopt : disk.seen_bytes(path);
      return bytes && as_chars(*bytes).find(payload) != std::string_view::npos;
    });
  }
  // Afterwards the leader's log holds nothing of what has happened so far; its snapshot is new.
  void outgrow_the_log() {
    sim.run_for(5s);  // until then, the leader may queue its entries for a node that has just gone
    int n = 0;
    while (n < kSnapshotEntries) ASSERT_TRUE(create(leader, cat("filler", n++)));
    const std::string old = leaders_snapshot();
    while (leaders_snapshot() == old) ASSERT_TRUE(create(leader, cat("filler", n++)));
    sim.run_for(2s);
  }
  std::string leaders_snapshot() {
    for (const std::string& path : machine(leader).disk().all_paths()) {
      if (path.starts_with("/data/metastore/snapshot.")) return path;
    }
    return {};
  }
  void comes_by_snapshot(int i) {
    start(i, i);
    ASSERT_TRUE(sim.run_until([&] { return ready(i); }, 20s));
    EXPECT_GE(machine(i).log().count("snapshot installed"), 1u);
    EXPECT_EQ(broker(i).view()->topics.size(), broker(leader).view()->topics.size());
  }
  std::vector<std::string> says(int i) { return broker(i).readiness().waiting_for; }

  int leader = 1, follower = 0;
};

TEST_F(Replica, AwayAcrossDeleteAndRecreate_PurgesThatLifeAloneAfterASnapshot) {
  fill(create(leader, "orders"), "of the first incarnation");
  fill(create(leader, "kept"), "of another topic");
  sim.run_for(2s);
  ASSERT_TRUE(holds(follower, "of the first incarnation"));
  machine(follower).kill(sim::Machine::Kill::power_cut);
  ASSERT_TRUE(on(leader, broker(leader).delete_topic("orders")));
  const auto again = create(leader, "orders");
  outgrow_the_log();
  ASSERT_NO_FATAL_FAILURE(comes_by_snapshot(follower));
  fill(again, "of the second incarnation");
  sim.run_for(5s);
  EXPECT_FALSE(holds(follower, "of the first incarnation"));
  EXPECT_TRUE(holds(follower, "of the second incarnation"));
  EXPECT_TRUE(holds(follower, "of another topic"));
  EXPECT_TRUE(machine(follower).disk().list("/data/.quarantine").value().empty());
  comes_by_snapshot(4);
}

TEST_F(Replica, LeadersSnapshotDamaged_IsWrittenAnewForWhoeverNeedsIt) {
  machine(follower).kill(sim::Machine::Kill::process_exit);
  outgrow_the_log();
  ASSERT_TRUE(machine(leader).disk().flip_bit(leaders_snapshot()));
  comes_by_snapshot(follower);
  EXPECT_EQ(machine(leader).log().count("snapshot cannot be read for a follower"), 1u);
}

TEST_F(Replica, LeadersSnapshotMissing_IsWrittenAnewForWhoeverNeedsIt) {
  machine(follower).kill(sim::Machine::Kill::process_exit);
  outgrow_the_log();
  ASSERT_TRUE(machine(leader).disk().remove(leaders_snapshot()));
  comes_by_snapshot(follower);
  EXPECT_EQ(machine(leader).log().count("snapshot cannot be read for a follower"), 1u);
}

TEST_F(Replica, SecondProcessWithTheSameId_NeverTakesThePlaceOfTheFirst) {
  net.link.latency_spread = 30ms;
  start(4, follower);
  sim.run_for(5min);
  EXPECT_TRUE(store(leader).raft_status().configuration.is_voter(store(follower).replica()));
  EXPECT_THAT(says(4), Contains(HasSubstr("is in use")));
}

TEST_F(Replica, RightDiskAfterAStartOnAnEmptyOne_IsLetInAgain) {
  const auto topic = create(leader, "orders");
  fill(topic, "before");
  sim.run_for(2s);
  const auto votes = [&] {
    return machine(follower).up() && running(follower).outcome &&
           broker(follower).readiness().ready &&
           store(leader).raft_status().configuration.is_voter(store(follower).replica());
  };
  sim::SimFs& disk = machine(follower).disk();
  machine(follower).kill(sim::Machine::Kill::process_exit);
  ASSERT_TRUE(disk.rename("/data", "/right"));
  start(follower, follower);
  ASSERT_TRUE(sim.run_until(votes, 30s));
  machine(follower).kill(sim::Machine::Kill::process_exit);
  ASSERT_TRUE(disk.rename("/data", "/empty"));
  ASSERT_TRUE(disk.rename("/right", "/data"));
  start(follower, follower);
  ASSERT_TRUE(sim.run_until([&] { return votes() && ready(follower); }, 30s))
      << testing::PrintToString(says(follower));
  const auto stats = on(leader, broker(leader).partition_stats("orders", std::nullopt));
  ASSERT_TRUE(stats) << stats.error().text();
  for (const auto& partition : stats.value()) EXPECT_EQ(partition.high_watermark, Offset(1));
}

TEST_F(Replica, ReplacedWhileItWasPaused_TakesNoMessagesUntilItIsLetInAgain) {
  const MessagePtr message = message_for(create(leader, "orders").value(), PartitionId(0), "m");
  const auto votes = [&](int i) {
    return ready(i) && store(leader).raft_status().configuration.is_voter(store(i).replica());
  };
  const raft::ReplicaId first = store(follower).replica();
  machine(follower).pause();
  start(4, follower);
  ASSERT_TRUE(sim.run_until(
      [&] { return store(leader).raft_status().configuration.find(first) == nullptr; }, 1min));
  machine(follower).resume();
  sim.run_for(20s);
  ASSERT_TRUE(votes(4));
  EXPECT_FALSE(on(follower, broker(follower).produce(message)));
  EXPECT_FALSE(broker(follower).readiness().ready);
  EXPECT_THAT(says(follower), Contains(HasSubstr("is now registered to another data directory")));
  machine(4).kill(sim::Machine::Kill::process_exit);
  EXPECT_TRUE(sim.run_until([&] { return votes(follower); }, 30s));
  EXPECT_TRUE(on(follower, broker(follower).produce(message)));
}

TEST_F(Replica, LeaderWhoseDiskHangs_GivesWayAndSaysWhy) {
  machine(leader).disk().faults.sync_latency = 1h;
  (void)create(follower, "first").has_value();
  EXPECT_TRUE(create(follower, "second"));
  sim.run_for(5s);
  EXPECT_THAT(says(leader), Contains(HasSubstr("its disk has not finished a write")));
}

TEST_F(Replica, AllDisksSlow_KeepTheirLeader) {
  const raft::Term term = store(leader).raft_status().term;
  for (int i = 1; i <= 3; ++i) machine(i).disk().faults.sync_latency = i == leader ? 9s : 2s;
  for (int i = 0; i < 10; ++i) (void)create(leader, cat("t", i)).has_value();
  EXPECT_TRUE(store(leader).raft_status().is_leader);
  EXPECT_EQ(store(leader).raft_status().term, term);
}

TEST_F(Replica, FullDisk_IsTheReasonGivenUntilThereIsRoom) {
  machine(follower).disk().fail_call(sim::FsCall::pwrite, 1, true, ENOSPC, "metastore/raft");
  ASSERT_TRUE(create(leader, "orders"));
  for (int i = 0; i < 30; ++i) {
    sim.run_for(300ms);
    ASSERT_THAT(says(follower), AllOf(Contains(HasSubstr("metastore cannot write")),
                                      Not(Contains(HasSubstr("leader")))));
    ASSERT_TRUE(broker(follower).readiness().ready) << "consumers may empty the disk";
  }
  machine(follower).disk().clear_failures();
  EXPECT_TRUE(sim.run_until([&] { return all_ready(); }, 20s));
}

TEST_F(Replica, StoppedForGood_IsNotReadyAndGetsNoPartitions) {
  raft::Message m;  // as if the follower's disk had lost what it acknowledged
  m.kind = raft::MessageKind::heartbeat;
  m.from = store(leader).replica();
  m.to = store(follower).replica();
  m.term = store(leader).raft_status().term;
  m.commit = raft::Index(1'000);
  store(follower).deliver(std::move(m), cat("n", leader));
  sim.run_for(70s);
  EXPECT_FALSE(broker(follower).readiness().ready);
  EXPECT_THAT(says(follower), ::testing::ElementsAre(HasSubstr("its disk has lost entries")));
  ASSERT_TRUE(create(leader, "orders"));
  const metastore::ViewPtr view = broker(leader).view();
  for (const Assignment& a : view->topics.find("orders")->assignments) {
    EXPECT_NE(a.owner_node, cat("n", follower));
  }
}

TEST_F(Replica, ReadIndexSlowerThanAnElectionTime_IsWaitedFor) {
  sim.run_for(10s);  // all connections are made: that takes several round trips
  sim::Link slow;
  slow.latency_min = 700ms;
  net.set_link(machine(follower).id(), machine(leader).id(), slow);
  const auto index = on(follower, store(follower).barrier(5s));
  EXPECT_TRUE(index) << index.error().text();
}

}  // namespace
}  // namespace narad::node
