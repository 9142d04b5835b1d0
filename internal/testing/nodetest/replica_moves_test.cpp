// Moves of replicas and changes of the replication factor, on four whole nodes.
#include "internal/core/model/topics/replica_moves.h"

#include <gmock/gmock.h>

#include "internal/cluster/metastore/rules/disk_rules.h"
#include "internal/operations/interface/disks.h"
#include "internal/storage/partitions/partitions.h"
#include "internal/testing/nodetest/four_nodes_for_test.h"
#include "pkg/seglog/retention.h"

namespace narad::node {
namespace {

using ::testing::ElementsAre;

constexpr std::uint64_t kSlow = 1024;  // bytes per second

class ReplicaMoves : public FourNodes {
 protected:
  // Gives the partition enough records that a slow copy takes many seconds.
  void create_large(const std::vector<std::string>& nodes) {
    create(nodes);
    for (int i = 0; i < 40; ++i) {
      std::string payload;
      for (std::uint64_t n = 1; n < 60; ++n) payload += cat((n + sent.size()) * 0x9e3779b97f4a7c15);
      ASSERT_TRUE(on(1, broker(1).produce(message_for(topic, id.partition, payload))));
      sent.insert(std::move(payload));
    }
    sim.run_for(1s);
  }
  void order(metastore::MoveRequest request) {
    const metastore::StartAnswer answer = on(1, admin(1).start_move(std::move(request))).value();
    ASSERT_EQ(answer.outcome, metastore::StartOutcome::started) << answer.refusal.detail;
  }
  void move_to(std::vector<std::string> nodes, std::uint64_t rate = 0) {
    order({id, "", "", rate, std::move(nodes)});
  }
  void pause(bool paused) { ASSERT_TRUE(on(1, admin(1).pause_moves({id, "", paused}))); }
  void set_factor(std::uint32_t factor) {
    metastore::TopicPatch patch;
    patch.replication_factor = factor;
    ASSERT_TRUE(on(1, broker(1).alter_topic(topic.name, patch)));
  }
  bool ends(Nanos limit) {
    return sim.run_until([&] { return !row().moving(); }, limit);
  }
  std::uint64_t bytes_copied() {
    const std::string owner = row().owner_node;
    return on(1, admin(1).move_reports({owner}, 2s)).at(owner).value().moves.at(0).bytes_done;
  }
  // Checks that exactly the replicas have files, that nothing is quarantined, and the messages.
  void expect_settled() {
    sim.run_for(40s);
    for (int i = 1; i <= 4; ++i) {
      if (!ready(i)) continue;
      EXPECT_EQ(has_files(i), row().replica_on(cat("n", i)) != nullptr) << "n" << i;
      EXPECT_THAT(segments_in(machine(i), "quarantine"), ElementsAre()) << "n" << i;
    }
    EXPECT_EQ(consume_all(*this, 1, topic), sent);
  }
};

TEST_F(ReplicaMoves, Move_PassesThroughFourStatesAndNoWriteWaitsForTheCopy) {
  create_large({"n2", "n3", "n4"});
  std::vector<std::string> states;
  const auto note = [&] {
    const std::string now = cat(replicas(), " led by ", row().owner_node);
    if (states.empty() || states.back() != now) states.push_back(now);
    return !row().moving();
  };
  note();
  move_to({"n3", "n4", "n1"}, kSlow);
  sim.run_for(2s);
  sent.insert("during the copy");
  ASSERT_TRUE(on(1, broker(1).produce(message_for(topic, id.partition, "during the copy"))));
  sim.run_for(20ms);
  EXPECT_EQ(consume_all(*this, 1, topic), std::exchange(sent, {}));
  ASSERT_TRUE(sim.run_until(note, 5min));
  EXPECT_THAT(states, ElementsAre("n2n3n4 led by n2", "n2n3n4(n1) led by n2", "n2n3n4n1 led by n2",
                                  "n3n4n1 led by n3"));
  expect_settled();
}

TEST_F(ReplicaMoves, ToAFollower_IsAHandOverThatStays) {
  create({"n2", "n3", "n4"});
  order({id, "n4", ""});
  ASSERT_TRUE(ends(1s));
  sim.run_for(2min);
  EXPECT_EQ(replicas(), "n4n2n3");
  EXPECT_EQ(row().owner_node, "n4");
  expect_settled();
}

TEST_F(ReplicaMoves, FollowerThatStaysIsNearlyFull_ItTakesRecordsUntilTheMoveEnds) {
  create({"n2", "n3", "n4"});
  sim::SimFs& disk = machine(3).disk();
  constexpr std::uint64_t kDiskBytes = 64U << 20U;
  disk.faults.capacity_bytes = kDiskBytes;
  const auto other = disk.open("/other", OpenMode::create);
  ASSERT_TRUE(other.value()->allocate(kDiskBytes - disk.used_bytes() - kDiskBytes / 36));
  const auto produce = [&] {
    const std::string payload = cat("at ", sim.now().count());
    ASSERT_TRUE(on(1, broker(1).produce(message_for(topic, id.partition, payload))));
    sent.insert(payload);
    sim.run_for(50ms);
  };
  for (int i = 0; i < 60; ++i) produce();
  ASSERT_EQ(replicas(), "n2(n3)n4");
  move_to({"n3", "n4", "n1"});
  for (int i = 0; i < 200 && row().moving(); ++i) produce();
  EXPECT_FALSE(row().moving()) << replicas();
  sim.run_for(5s);
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
}

TEST_F(ReplicaMoves, RateAndPause_HoldBackOnlyTheCopy) {
  create_large({"n2", "n3", "n4"});
  move_to({"n2", "n3", "n1"}, kSlow);
  sim.run_for(10s);
  EXPECT_THAT(bytes_copied(),
              ::testing::AllOf(::testing::Gt(5 * kSlow), ::testing::Lt(15 * kSlow)));
  pause(true);
  sim.run_for(5s);
  const std::uint64_t before = bytes_copied();
  sent.merge(produce_some(*this, topic, 0, 40));
  sim.run_for(1min);
  EXPECT_EQ(bytes_copied(), before);
  EXPECT_EQ(replicas(), "n2n3n4(n1)");
  pause(false);
  ASSERT_TRUE(await_replicas("n2n3n1", 5min));
  expect_settled();
}

TEST_F(ReplicaMoves, Abort_DiscardsTheCopy) {
  create_large({"n2", "n3", "n4"});
  move_to({"n1", "n3", "n4"}, kSlow);
  ASSERT_TRUE(sim.run_until([&] { return has_files(1); }, 10s));
  ASSERT_TRUE(on(1, admin(1).abort_move({id, {}}, "test")));
  EXPECT_EQ(replicas(), "n2n3n4");
  expect_settled();
}

TEST_F(ReplicaMoves, SecondOrder_ReplacesTheTarget) {
  create_large({"n2", "n3"});
  move_to({"n2", "n1"}, kSlow);
  ASSERT_TRUE(sim.run_until([&] { return has_files(1); }, 10s));
  move_to({"n4", "n3"});
  ASSERT_TRUE(await_replicas("n4n3", 20s));
  expect_settled();
}

TEST_F(ReplicaMoves, OwnerDies_TheMoveContinuesFromItsSuccessor) {
  create_large({"n2", "n3", "n4"});
  move_to({"n1", "n3", "n4"}, kSlow);
  const RaftIndex move = row().move_id;
  sim.run_for(10s);
  kill(2);
  ASSERT_TRUE(sim.run_until([&] { return row().owner_node != "n2"; }, 5s));
  sim.run_for(3s);
  EXPECT_EQ(row().move_id, move);
  EXPECT_GT(bytes_copied(), 8 * kSlow);
  ASSERT_TRUE(await_replicas("n1n3n4", 5min));
  EXPECT_EQ(row().owner_node, "n1");
  start(2);
  expect_settled();
}

TEST_F(ReplicaMoves, Factor_RisesFromOneAndFallsBackToOne) {
  topic = on(1, broker(1).create_topic(topic_spec("t", 1))).value();
  const std::set<std::string> acked{"acked"};
  ASSERT_TRUE(on(1, broker(1).produce(message_for(topic, id.partition, *acked.begin()))));
  sim.run_for(1s);
  ASSERT_EQ(consume_all(*this, 1, topic), acked);
  sent = produce_some(*this, topic, 0, 50);
  set_factor(3);
  ASSERT_TRUE(sim.run_until([&] { return row().in_sync.size() == 3; }, 30s));
  EXPECT_EQ(broker(1).view()->topics.find("t")->topic.min_in_sync, 2u);

  // The records and the acks from before the change are on the followers.
  const int first = owner_of(*this, topic);
  order({id, row().replicas.back().node, ""});
  ASSERT_TRUE(ends(5s));
  set_factor(1);
  ASSERT_TRUE(sim.run_until([&] { return row().replicas.size() == 1; }, 30s));
  EXPECT_NE(owner_of(*this, topic), first);
  expect_settled();
}

TEST_F(ReplicaMoves, FactorRisesWhileTheOwnerIsDamaged_EveryCopyIsIntact) {
  create({"n2", "n3"});
  const std::string first = segments_in(machine(2), "/topics/t/").front();
  const Bytes intact = machine(2).disk().seen_bytes(first).value();
  ASSERT_TRUE(machine(2).disk().corrupt(first, intact.size() - 3, std::byte{1}));
  set_factor(4);
  ASSERT_TRUE(sim.run_until([&] { return row().in_sync.size() == 4; }, 20s));
  for (int i = 1; i <= 4; ++i) EXPECT_TRUE(machine(i).disk().seen_bytes(first) == intact) << i;
}

TEST_F(ReplicaMoves, RelayOfARepairedLinkIsDecommissioned_TheDetourEndsBeforeItExits) {
  create({"n3", "n4"});
  net.block(machine(3).id(), machine(4).id());
  net.block(machine(4).id(), machine(3).id());
  sim.run_for(10s);
  net.heal();
  sim.run_for(2s);
  const auto detours_ended = [&] {
    return machine(3).log().count("calls to a node take the direct route again");
  };
  ASSERT_EQ(detours_ended(), 0U);
  ASSERT_TRUE(on(2, admin(2).decommission("n1", false)).value().accepted);
  ASSERT_TRUE(sim.run_until([&] { return !machine(1).up(); }, 25s));
  EXPECT_EQ(detours_ended(), 1U);
}

TEST_F(ReplicaMoves, DeadNodeHeldOnlyReplicas_ItIsRemovedWithoutAcceptingLoss) {
  create({"n2", "n3", "n4"});
  sim.run_for(30s);
  kill(2);
  sim.run_for(1min);
  ASSERT_TRUE(on(1, admin(1).decommission("n2", false)).value().accepted);
  ASSERT_TRUE(sim.run_until([&] { return !broker(1).view()->members.contains("n2"); }, 2min));
  EXPECT_EQ(replicas(), "n3n4n1");
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
}

TEST_F(ReplicaMoves, DrainThatLeavesTooFewNodes_IsRefused) {
  create({"n1", "n2", "n3", "n4"});
  const DrainOutcome outcome = on(1, admin(1).decommission("n2", false)).value();
  EXPECT_FALSE(outcome.accepted);
  EXPECT_TRUE(outcome.verdict.has(DrainRule::no_receiver));
}

// Every node has the disks /data and /volume.
class ReplicaDisks : public ReplicaMoves {
 protected:
  void configure(int, Config& config) override { config.storage.data_dirs = {"/volume"}; }
  bool is_only_on_volume(int node) {
    const auto all = segments_in(machine(node), "/topics/t/");
    return !all.empty() && all == segments_in(machine(node), "/volume/");
  }
};

TEST_F(ReplicaDisks, OwnerChangesItsDisk_AcksFollowAndAllCopiesStayInSync) {
  create({"n2", "n3", "n4"});
  ASSERT_EQ(consume_all(*this, 1, topic), sent);
  sent = produce_some(*this, topic, 0, 5);
  order({id, "", "/volume"});
  ASSERT_TRUE(sim.run_until([&] { return !row().moving() || row().in_sync.size() < 3; }, 10s));
  EXPECT_EQ(replicas(), "n2n3n4");
  expect_settled();
  EXPECT_TRUE(is_only_on_volume(2));
}

TEST_F(ReplicaDisks, OwnerChangesItsDisk_ItsLogStillProvesWhatWasFreed) {
  create({"n2", "n3", "n4"});
  metastore::TopicPatch patch;
  patch.keep_acked = kKeepAckedNone;
  ASSERT_TRUE(on(1, broker(1).alter_topic(topic.name, patch)));
  (void)produce_some(*this, topic, 0, 200);
  (void)consume_all(*this, 1, topic);
  sent.clear();
  sim.run_for(1min);
  const auto mark = [&] {
    return running(2).node.partitions().find_replica(id)->log->view()->settled_below;
  };
  const Offset freed = mark();
  ASSERT_GT(freed, Offset(0));
  order({id, "", "/volume"});
  ASSERT_TRUE(sim.run_until([&] { return !row().moving(); }, 10s));
  (void)produce_some(*this, topic, 0, 1);
  EXPECT_GE(mark(), freed);
}

TEST_F(ReplicaDisks, OwnersNewDiskHasTheOriginalOfADoubtfulStandIn_ThatCopyIsQuarantined) {
  create({"n2", "n3", "n4"});
  metastore::TopicPatch patch;
  patch.keep_acked = kKeepAckedNone;
  ASSERT_TRUE(on(1, broker(1).alter_topic(topic.name, patch)));
  const ReceiptHandle straggler = consume_once(*this, 1, topic).value().at(0).handle;
  ASSERT_TRUE(on(1, broker(1).settle("t", topic.incarnation, straggler, {SettleMode::nack, 10h})));
  sim::SimFs& disk = machine(2).disk();
  const std::unique_ptr<sim::SimFs> earlier = disk.clone();
  (void)produce_some(*this, topic, 0, 400);
  for (int i = 0; i < 3; ++i, sim.run_for(1min)) (void)consume_all(*this, 1, topic);
  const seglog::LogViewPtr log = running(2).node.partitions().find_replica(id)->log->view();
  ASSERT_GT(log->stand_ins_end, log->oldest());

  const std::string own = "/data/topics/t/p00000", other = "/volume/topics/t/p00000";
  ASSERT_TRUE(seglog::mark_unreadable(disk, own, log->last_stand_ins.value().offset));
  ASSERT_TRUE(datadir::make_topic_directory(disk, {"", "/volume", ""}, "t", topic.incarnation));
  ASSERT_TRUE(make_directories(disk, other));
  const std::vector<std::string> names = earlier->list(own).value();
  for (const std::string& name : names) {
    const Bytes bytes = earlier->seen_bytes(join_path(own, name)).value_or(Bytes());
    ASSERT_TRUE(replace_file(disk, join_path(other, name), bytes));
  }
  order({id, "", "/volume"});
  ASSERT_TRUE(ends(30s));
  EXPECT_TRUE(disk.stat(other + ".quarantine"));
}

TEST_F(ReplicaDisks, OwnersNewDiskHasItsCopyFromBeforeReplication_TheSweepRemovesThatFirst) {
  topic = on(1, broker(1).create_topic(topic_spec("t", 1))).value();
  ASSERT_TRUE(narad::node::move_to(*this, topic, 2));
  sent = produce_some(*this, topic, 0, 5);
  order({id, "n2", "/volume"});
  ASSERT_TRUE(ends(10s));
  sim::SimFs& disk = machine(2).disk();
  std::map<std::string, Bytes> old_files;
  const std::vector<std::string> names = disk.list("/volume/topics/t/p00000").value();
  for (const std::string& name : names)
    old_files[name] = disk.seen_bytes("/volume/topics/t/p00000/" + name).value_or(Bytes());
  set_factor(3);
  sim.run_for(40s);
  ASSERT_EQ(row().owner_node, "n2");

  const std::string directory = "/data/topics/t/p00000";
  ASSERT_TRUE(make_directories(disk, directory));
  for (const auto& [name, bytes] : old_files)
    ASSERT_TRUE(replace_file(disk, join_path(directory, name), bytes));
  order({id, "", "/data"});
  ASSERT_TRUE(ends(30s));
  expect_settled();
  EXPECT_THAT(segments_in(machine(2), "/volume/"), ElementsAre());
}

TEST_F(ReplicaDisks, FollowersDiskIsDrained_ItsReplicaMovesAndTheOwnerStays) {
  create({"n2", "n3", "n4"});
  const metastore::SetDiskDraining drain{"n3", row().replica_on("n3")->disk, true};
  ASSERT_TRUE(on(1, running(1).node.disks().set_draining(drain)));
  expect_settled();
  EXPECT_TRUE(is_only_on_volume(3));
  EXPECT_EQ(replicas(), "n2n3n4");
  EXPECT_EQ(row().owner_node, "n2");
}

class ReplicaZones : public ReplicaMoves {
 protected:
  void configure(int node, Config& config) override {
    config.cluster.zone = node <= 2 ? "east" : "west";
  }
};

TEST_F(ReplicaZones, BothCopiesInOneZone_OneMovesOnceThePartitionIsUnpinned) {
  create({"n3", "n4"});
  sim.run_for(1min);
  ASSERT_EQ(replicas(), "n3n4");
  const metastore::SetPins unpin{topic.name, topic.incarnation, {0}, false};
  ASSERT_TRUE(on(1, running(1).node.metastore().propose(unpin)));
  sim.run_for(1min);
  expect_settled();
  EXPECT_EQ(has_files(1) + has_files(2), 1);
  EXPECT_EQ(has_files(3) + has_files(4), 1);
}

TEST_F(FourNodes, SourceOfAMoveGetsAReplicaBeforeItsSweep_NothingIsQuarantined) {
  topic = on(1, broker(1).create_topic(topic_spec("t", 1))).value();
  sent = produce_some(*this, topic, 0, 30);
  const std::string from = row().owner_node;
  const int source = from.back() - '0';
  const int other = source == 4 ? 3 : 4;
  const auto owner = [&] {
    return broker(other).view()->assignment("t", id.partition)->owner_node;
  };
  ASSERT_TRUE(on(other, admin(other).start_move({id, cat("n", other), ""})));
  ASSERT_TRUE(sim.run_until([&] { return owner() != from; }, 1min));
  kill(source);
  ASSERT_TRUE(has_files(source));
  sim.run_for(3s);
  metastore::TopicPatch four;
  four.replication_factor = 4;
  ASSERT_TRUE(on(other, broker(other).alter_topic("t", four)));
  const auto now = [&] { return *broker(other).view()->assignment("t", id.partition); };
  ASSERT_TRUE(sim.run_until([&] { return now().replica_on(from) != nullptr; }, 1min));
  start(source);
  ASSERT_TRUE(sim.run_until([&] { return now().in_sync.size() == 4; }, 1min));
  for (const std::string& path : machine(source).disk().all_paths())
    EXPECT_EQ(path.find("p00000.quarantine"), std::string::npos) << path;
}

class FormerOwner : public FourNodes {
 protected:
  // Node 2 is cut off with a record that only it has written, and loses the partition.
  void SetUp() override {
    FourNodes::SetUp();
    create({"n2", "n3", "n4"});
    net.partition({machine(2).id()});
    running(2).tasks.spawn("commit", keep(commit_alone(running(2).node.partitions(), topic),
                                          std::make_shared<std::optional<bool>>()));
    ASSERT_TRUE(sim.run_until([&] { return row().owner_node != "n2"; }, 10s));
    produce_some(*this, topic, 0, 3);
  }

  static Task<bool> commit_alone(storage::Partitions& partitions, Topic topic) {
    const TopicPartition id{topic.name, PartitionId(0)};
    const auto pin = co_await partitions.open(id, topic.incarnation, storage::OpenFor::commit);
    CommitBatch batch{topic.incarnation, RaftIndex(0), OriginId(77), false, {}};
    batch.records.push_back({Sequence(1), message_for(topic, id.partition, "uncommitted")});
    co_return (co_await pin.value()->log->commit(std::move(batch))).has_value();
  }
  void move_away() {
    ASSERT_TRUE(on(1, admin(1).start_move({id, "", "", 0, {"n3", "n4", "n1"}})));
    ASSERT_TRUE(await_replicas("n3n4n1", 1min));
  }
  void expect_nothing_left() {
    sim.run_for(2min);
    for (const std::string& path : machine(2).disk().all_paths())
      EXPECT_EQ(path.find("/topics/t/p0"), std::string::npos) << path;
  }
};

TEST_F(FormerOwner, ItsTailIsCutAndItsReplicaMoves_NothingIsQuarantined) {
  net.heal();
  ASSERT_TRUE(await_replicas("n2n3n4", 1min));
  move_away();
  expect_nothing_left();
}

TEST_F(FormerOwner, ItsReplicaMovesBeforeItReturns_NothingIsQuarantined) {
  move_away();
  net.heal();
  expect_nothing_left();
}

}  // namespace
}  // namespace narad::node
