// Planned hand-overs and the replacement of replicas, on four whole nodes.
#include "internal/storage/partitions/partitions.h"
#include "internal/testing/nodetest/four_nodes_for_test.h"

namespace narad::node {
namespace {

using ReplicaChanges = FourNodes;

TEST_F(ReplicaChanges, OwnerStops_LeaseIsSettledFirstAndNothingIsRepeated) {
  create({"n2", "n3", "n4"});
  const std::vector<api::LeasedMessage> leased = consume_once(*this, 1, topic).value();
  ASSERT_FALSE(leased.empty());
  begin_stop(2);
  sim.run_for(200ms);
  ASSERT_EQ(row().owner_node, "n2");
  const std::set<std::string> later{"sent while the owner waits"};
  ASSERT_TRUE(on(1, broker(1).produce(message_for(topic, id.partition, *later.begin()))));
  sim.run_for(50ms);
  EXPECT_TRUE(consume_once(*this, 1, topic).value().empty());
  for (const api::LeasedMessage& message : leased) {
    ASSERT_TRUE(
        on(1, broker(1).settle(topic.name, topic.incarnation, message.handle, SettleMode::ack)));
    sent.erase(message.record.payload);
  }
  ASSERT_TRUE(sim.run_until([&] { return row().owner_node == "n3"; }, 50ms));
  sent.insert(later.begin(), later.end());
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
  for (const int i : {1, 3, 4})
    EXPECT_EQ(machine(i).log().count("partitions failed over to other replicas"), 0u);
}

TEST_F(ReplicaChanges, LeaseIsNotSettled_StopGoesOnAndTheSuccessorKeepsIt) {
  create({"n2", "n3", "n4"});
  api::ConsumeRequest request;
  request.topic = topic.name;
  request.incarnation = topic.incarnation;
  request.max = 1;
  const api::LeasedMessage held = on(1, broker(1).consume(request)).value().at(0);
  sent.erase(held.record.payload);
  begin_stop(2);
  sim.run_for(10ms);
  request.wait = 100ms;  // a long poll sleeps although messages are ready
  EXPECT_TRUE(on(2, broker(2).consume(request)).value().empty());
  ASSERT_TRUE(sim.run_until([&] { return row().owner_node == "n3"; }, 500ms));
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
  EXPECT_TRUE(on(1, broker(1).settle(topic.name, topic.incarnation, held.handle, SettleMode::ack)));
}

TEST_F(ReplicaChanges, PreferredReplicaReturns_ItGetsAnOpenOrClosedPartitionBack) {
  create({"n2", "n3", "n4"});
  for (const bool closed : {false, true}) {
    kill(2);
    sim.run_for(10s);
    ASSERT_EQ(row().owner_node, "n3");
    start(2);
    ASSERT_TRUE(await_replicas("n2n3n4", 20s));
    metastore::PauseRequest pause;
    pause.pause = closed;
    ASSERT_TRUE(on(1, admin(1).pause_moves(pause)));
    sim.run_for(closed ? Nanos(3min) : Nanos(15s));
    ASSERT_EQ(row().owner_node, "n3");
    ASSERT_EQ(running(3).node.partitions().find_open(id) == nullptr, closed);
    pause.pause = false;
    ASSERT_TRUE(on(1, admin(1).pause_moves(pause)));
    ASSERT_TRUE(sim.run_until([&] { return row().owner_node == "n2"; }, 25s));
  }
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
}

TEST_F(ReplicaChanges, SuccessorIsCutOff_OwnerGoesOnServing) {
  create({"n2", "n3", "n4"});
  kill(2);
  sim.run_for(10s);
  start(2);
  ASSERT_TRUE(await_replicas("n2n3n4", 20s));
  ASSERT_FALSE(consume_once(*this, 1, topic).value().empty());
  const auto role = running(3).node.partitions().find_open(id)->role;
  ASSERT_TRUE(sim.run_until(
      [&] {
        storage::Standing now;
        role->describe(now);
        return now.handing_over;
      },
      25s));
  net.partition({machine(2).id()});
  const auto later = produce_some(*this, topic, 0, 40);
  sim.run_for(10s);
  EXPECT_EQ(row().owner_node, "n3");
  EXPECT_TRUE(std::ranges::includes(consume_all(*this, 1, topic), later));
}

TEST_F(ReplicaChanges, NodeStaysDead_ItsReplicaIsRebuiltElsewhereAndDeletedWhenItReturns) {
  create({"n2", "n3", "n4"});
  kill(4);
  sim.run_for(100s);
  EXPECT_EQ(replicas(), "n2n3(n4)");
  ASSERT_TRUE(await_replicas("n2n3n1", 2min));
  start(4);
  sim.run_for(20s);
  EXPECT_FALSE(has_files(4));
  for (const int i : {2, 3}) {
    kill(i);
    if (i == 2) sim.run_for(10s);
  }
  start(2);
  ASSERT_TRUE(sim.run_until([&] { return row().owner_node == "n1"; }, 1min));
  sim.run_for(10s);
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
}

TEST_F(ReplicaChanges, CommitsWaitForADeadNode_TheyResumeOnAReplacement) {
  create({"n2", "n3"});
  kill(3);
  sent = produce_some(*this, topic, 0, 40);
  ASSERT_TRUE(await_replicas("n2n1", 50s));
  sim.run_for(10s);
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
}

TEST_F(ReplicaChanges, OwnerIsDecommissioned_CopiesNeverFallAndNothingIsQuarantined) {
  create({"n2", "n3", "n4"});
  ASSERT_TRUE(on(1, admin(1).decommission("n2", false)).value().accepted);
  std::size_t fewest = 3;
  const auto left = [&] {
    fewest = std::min(fewest, row().in_sync.size());
    return !broker(1).view()->members.contains("n2");
  };
  ASSERT_TRUE(sim.run_until(left, 1min));
  EXPECT_EQ(fewest, 3u);
  EXPECT_EQ(replicas(), "n3n4n1");
  EXPECT_FALSE(has_files(2));
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
}

TEST_F(ReplicaChanges, DecommissionIsCancelled_TheUnfinishedCopyIsDeleted) {
  create({"n2", "n3", "n4"});
  sent = produce_some(*this, topic, 0, 300);
  ASSERT_TRUE(on(1, admin(1).set_move_rate(1024)));
  ASSERT_TRUE(on(1, admin(1).decommission("n4", false)).value().accepted);
  ASSERT_TRUE(sim.run_until([&] { return has_files(1); }, 20s));
  EXPECT_EQ(replicas(), "n2n3n4(n1)");
  ASSERT_TRUE(on(1, admin(1).cancel_decommission("n4")));
  ASSERT_TRUE(await_replicas("n2n3n4", 5s));
  sim.run_for(10s);
  EXPECT_FALSE(has_files(1));
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
}

}  // namespace
}  // namespace narad::node
