// What a replicated partition's consumers, children and dead-letter topic see of a failover. Node 2
// is the first owner.
#include <gmock/gmock.h>

#include "internal/messages/interface/queues.h"
#include "internal/operations/interface/replicas.h"
#include "internal/testing/nodetest/fanout_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

class ConsumerFailover : public FanoutTest {
 protected:
  void SetUp() override {
    options.wrap_dead_letter_target = [this](dispatch::CommitTarget& inner) {
      return std::make_unique<ScriptedTarget>(inner, script);
    };
    start(3);
    ASSERT_TRUE(c.on(1, c.broker(1).delete_topic("orders")));
    parent = c.on(1, c.broker(1).create_topic(replicated("orders"))).value();
    ASSERT_EQ(owner_of(c, parent), 2);
    c.sim.run_for(1s);
  }
  static metastore::TopicSpec replicated(std::string name) {
    metastore::TopicSpec spec = topic_spec(std::move(name), 1);
    spec.replication_factor = 3;
    return spec;
  }
  // An attach is refused while an owner cannot report its high watermark.
  Topic attach(std::int64_t delay_ms = 0) {
    for (int tries = 1;; ++tries) {
      auto child = c.on(1, c.broker(1).create_child({replicated("audit"), link(delay_ms)}));
      if (child || child.error().code() != Errc::unavailable || tries == 20) return child.value();
      c.sim.run_for(500ms);
    }
  }
  void lose_owner() {
    c.machine(2).kill(sim::Machine::Kill::process_exit);
    wait_until([&] { return owner_of(c, parent) != 2; });
    c.sim.run_for(200ms);
  }
  std::vector<api::LeasedMessage> lease() {
    return consume_once(c, owner_of(c, parent), parent).value();
  }
  void settle(const api::LeasedMessage& message, Settlement how) {
    const int node = owner_of(c, parent);
    EXPECT_TRUE(
        c.on(node, c.broker(node).settle("orders", parent.incarnation, message.handle, how)));
  }
  // Leases what is available, and returns the delivery count of each record by its number.
  std::map<int, std::uint32_t> deliveries() {
    std::map<int, std::uint32_t> counts;
    for (const auto& m : lease()) counts[std::stoi(m.record.payload)] = m.delivery_count;
    return counts;
  }
  using Counts = std::map<int, std::uint32_t>;

  // Flips a bit in both halves of each of the node's files whose name contains `part`.
  void damage(int node, std::string_view part) {
    sim::SimFs& disk = c.machine(node).disk();
    for (const std::string& path : disk.all_paths()) {
      if (path.find(part, path.rfind('/')) == std::string::npos) continue;
      const std::size_t size = disk.seen_bytes(path).value_or(Bytes()).size();
      for (const std::size_t at : {std::size_t{9}, size / 2 + 9})
        disk.corrupt(path, at, std::byte{1});
    }
  }
  std::vector<wire::ReplicaDifference> verify() {
    const TopicPartition id{"orders", PartitionId(0)};
    return c.on(1, c.running(1).node.replicas().compare(id, "")).value().differences;
  }
  Result<messages::PurgeReport> purge() {
    return c.on(2, c.running(2).node.queues().purge(c.broker(2).view()->topics.get("orders"), {}));
  }
};

TEST_F(ConsumerFailover, AcksCountsAndDelays_SurviveAndOnlyLiveLeasesAreRepeated) {
  produce(5);
  const auto leased = lease();
  ASSERT_EQ(leased.size(), 5u);
  settle(leased[0], SettleMode::ack);
  settle(leased[2], {SettleMode::nack, 0ms});
  settle(leased[3], {SettleMode::nack, 20s});
  settle(leased[4], SettleMode::ack);
  c.sim.run_for(200ms);  // the followers have the state only in memory
  lose_owner();
  EXPECT_EQ(deliveries(), (Counts{{1, 1}, {2, 2}}));
  c.sim.run_for(20s);
  EXPECT_EQ(deliveries(), (Counts{{3, 2}}));
}

TEST_F(ConsumerFailover, OwnerCannotStoreItsReplacement_ItLeasesNothing) {
  produce(1);
  for (const sim::FsCall call : {sim::FsCall::pwrite, sim::FsCall::pread})
    c.machine(2).disk().fail_call(call, 1, true, EIO, "/data/metastore");
  c.machine(2).pause();
  wait_until([&] { return owner_of(c, parent) != 2; });
  c.machine(2).resume();
  c.sim.run_for(5s);
  EXPECT_FALSE(c.ready(2));
  EXPECT_FALSE(consume_once(c, 2, parent));
  c.machine(2).disk().clear_failures();
  wait_until([&] { return c.ready(2); });
  EXPECT_EQ(consume_once(c, 2, parent).value().size(), 1U);
}

TEST_F(ConsumerFailover, OwnersCountsAreOld_ThoseOfItsFollowersApply) {
  const std::string path = "/data/topics/orders/p00000/consumer.deliveries";
  produce(2);
  for (const auto& job : lease()) settle(job, {SettleMode::nack, 0ms});
  c.sim.run_for(3s);
  const Bytes old = c.machine(2).disk().seen_bytes(path).value();
  for (const auto& job : lease()) settle(job, {SettleMode::nack, 5min});
  c.sim.run_for(5s);
  for (const int node : {1, 2, 3}) c.machine(node).kill(sim::Machine::Kill::power_cut);
  ASSERT_TRUE(replace_file(c.machine(2).disk(), path, old));
  for (const int node : {1, 2, 3}) c.machine(node).boot();
  wait_until([&] { return c.all_ready(); });
  ASSERT_EQ(owner_of(c, parent), 2);
  EXPECT_EQ(deliveries(), Counts{});
  c.sim.run_for(5min);
  EXPECT_EQ(deliveries(), (Counts{{0, 3}, {1, 3}}));
}

TEST_F(ConsumerFailover, OwnerLostTheEndOfALeaseAndItsCounts_OneFollowerRestoresTheBackoff) {
  const std::string path = "/data/topics/orders/p00000/consumer.leases";
  produce(1);
  const api::LeasedMessage job = lease().at(0);
  Settlement extend(SettleMode::extend);
  extend.visibility = 3h;
  settle(job, extend);
  c.sim.run_for(2s);
  const Bytes old = c.machine(2).disk().seen_bytes(path).value();
  settle(job, {SettleMode::nack, 5min});
  c.sim.run_for(5s);
  for (const int node : {1, 2, 3}) c.machine(node).kill(sim::Machine::Kill::power_cut);
  ASSERT_TRUE(replace_file(c.machine(2).disk(), path, old));
  damage(2, "consumer.deliveries");
  for (const int node : {1, 2}) c.machine(node).boot();
  c.sim.run_for(20s);
  ASSERT_EQ(owner_of(c, parent), 2);
  for (int i = 0; i < 3; ++i, c.sim.run_for(5s)) EXPECT_EQ(deliveries(), Counts{});
  c.sim.run_for(5min);
  EXPECT_EQ(deliveries(), (Counts{{0, 2}}));
}

TEST_F(ConsumerFailover, ReplacedOwnerSeesLeasesRunOut_ItsCountsAreNotTakenOver) {
  produce(2);
  c.sim.run_for(2s);
  ASSERT_EQ(lease().size(), 2u);
  c.machine(2).pause();
  c.sim.run_for(2min);
  c.machine(2).resume();
  c.sim.run_for(10s);
  ASSERT_EQ(row(parent).in_sync.size(), 3u);
  EXPECT_EQ(deliveries(), (Counts{{0, 1}, {1, 1}}));
}

TEST_F(ConsumerFailover, ReplacedOwnerStaysInSync_ItsCountsAreNotTakenOver) {
  metastore::TopicPatch patch;
  patch.min_in_sync = 3;
  patch.visibility_timeout_ms =
      30'000;  // the leases run out at the replaced owner, which counts that
  ASSERT_TRUE(c.on(1, c.broker(1).alter_topic("orders", patch)));
  produce(2);
  c.sim.run_for(2s);
  ASSERT_EQ(lease().size(), 2u);
  c.machine(2).pause();
  c.sim.run_for(2min);
  ASSERT_NE(owner_of(c, parent), 2);
  c.machine(2).resume();
  c.sim.run_for(10s);
  EXPECT_EQ(deliveries(), (Counts{{0, 1}, {1, 1}}));
}

TEST_F(ConsumerFailover, FirstJobRunsWhileItsOwnerHangs_ItsLeaseReturnsToThatOwner) {
  produce(1);
  const api::LeasedMessage job = lease().at(0);
  c.sim.run_for(2s);
  c.machine(2).pause();
  c.sim.run_for(10s);
  Settlement extend(SettleMode::extend);
  extend.visibility = 1h;
  settle(job, extend);
  c.sim.run_for(2min);
  c.machine(2).resume();
  ASSERT_TRUE(c.sim.run_until([&] { return owner_of(c, parent) == 2; }, 10min));
  c.sim.run_for(2s);
  settle(job, SettleMode::ack);
}

TEST_F(ConsumerFailover, FollowerWasDownDuringTheAcks_GetsThemWhenItReturns) {
  produce(3);
  restart(3, false, [&] { EXPECT_EQ(consume_all(c, 2, parent).size(), 3u); });
  c.sim.run_for(10s);
  lose_owner();
  ASSERT_EQ(owner_of(c, parent), 3);
  EXPECT_EQ(deliveries(), Counts{});
}

TEST_F(ConsumerFailover, FollowersCrashBeforeTheyStoreTheAcks_TheyGetThemAgain) {
  produce(3);
  c.sim.run_for(5s);
  EXPECT_EQ(consume_all(c, 2, parent).size(), 3u);
  c.sim.run_for(300ms);
  for (const int node : {1, 3}) c.machine(node).kill(sim::Machine::Kill::power_cut);
  for (const int node : {1, 3}) c.machine(node).boot();
  c.sim.run_for(30s);
  lose_owner();
  EXPECT_EQ(deliveries(), Counts{});
}

TEST_F(ConsumerFailover, AllLosePowerAsAPurgeEnds_NothingComesBack) {
  produce(5);
  ASSERT_EQ(purge().value().messages, 5u);
  for (const int node : {1, 2, 3}) c.machine(node).kill(sim::Machine::Kill::power_cut);
  for (const int node : {1, 3}) c.machine(node).boot();
  c.sim.run_for(20s);
  EXPECT_EQ(deliveries(), Counts{});
}

TEST_F(ConsumerFailover, FollowersCannotStoreAPurge_ItIsNotComplete) {
  produce(5);
  for (const int node : {1, 3})
    c.machine(node).disk().fail_call(sim::FsCall::pwrite, 1, true, 5, "/consumer.");
  EXPECT_EQ(purge().error().code(), Errc::unavailable);
}

TEST_F(ConsumerFailover, SuccessorsAcksAndCursorAreDamaged_ItTakesThoseOfTheOtherReplica) {
  const Topic child = attach();
  produce(5);
  catch_up();
  EXPECT_EQ(consume_all(c, 2, parent).size(), 5u);
  c.sim.run_for(5s);
  damage(3, "consumer.");
  damage(3, "audit");
  lose_owner();
  ASSERT_EQ(owner_of(c, parent), 3);
  EXPECT_EQ(deliveries(), Counts{});
  c.sim.run_for(5s);
  EXPECT_EQ(received(child), numbers(0, 5));
}

TEST_F(ConsumerFailover, SuccessorsAcksAreDamaged_TheFirstStatisticsShowNoBacklog) {
  produce(5);
  EXPECT_EQ(consume_all(c, 2, parent).size(), 5u);
  c.sim.run_for(5s);
  damage(3, "consumer.");
  lose_owner();
  const auto stats = c.on(3, c.broker(3).partition_stats("orders", std::nullopt)).value();
  EXPECT_EQ(stats.at(0).consumers.value().backlog, 0u);
}

TEST_F(ConsumerFailover, OwnerWithDamagedAcksStartsBeforeItsFollowers_ItWaitsForTheirs) {
  produce(5);
  EXPECT_EQ(consume_all(c, 2, parent).size(), 5u);
  c.sim.run_for(5s);
  damage(2, "consumer.");
  for (const int node : {1, 2, 3}) c.machine(node).kill(sim::Machine::Kill::power_cut);
  c.machine(2).boot();
  for (int second = 1; second <= 20; ++second) {
    c.sim.run_for(1s);
    if (second == 8) c.machine(1).boot();
    const auto leased = consume_once(c, 2, parent);
    EXPECT_TRUE(!leased || leased.value().empty()) << second;
  }
  produce(1);
  EXPECT_EQ(deliveries(), (Counts{{5, 1}}));
}

TEST_F(ConsumerFailover, DamagedAcks_AreReportedByAComparisonAndRepairedByItOrTheScrub) {
  produce(5);
  EXPECT_EQ(consume_all(c, 2, parent).size(), 5u);
  for (const int node : {2, 3}) {
    c.sim.run_for(5s);
    damage(node, "consumer.offset");
    const wire::ReplicaDifference found{wire::ReplicaDifference::Kind::consumer_state,
                                        {cat("n", node)}};
    EXPECT_EQ(verify(), std::vector{found});
    c.sim.run_for(5s);
    EXPECT_TRUE(verify().empty());
    damage(node, "consumer.offset");
    c.sim.run_for(2min);
    EXPECT_TRUE(verify().empty());
  }
}

TEST_F(ConsumerFailover, FollowerCannotReadItsAcks_TheOwnersCopyReplacesThemAfterAWhile) {
  produce(5);
  EXPECT_EQ(consume_all(c, 2, parent).size(), 5U);
  c.sim.run_for(5s);
  const std::string acks = "/data/topics/orders/p00000/consumer.offset";
  ASSERT_TRUE(c.machine(3).disk().make_unreadable(acks));
  restart(3, false);
  produce(1);
  c.sim.run_for(15s);
  EXPECT_EQ(row(parent).in_sync.size(), 2U);
  EXPECT_TRUE(c.machine(3).disk().seen_bytes(acks)) << "the error might have passed";
  wait_until([&] { return row(parent).in_sync.size() == 3; });
  ASSERT_TRUE(move_to(c, parent, 3));
  EXPECT_EQ(deliveries(), (Counts{{5, 1}}));
}

TEST_F(ConsumerFailover, NoReplicaCanReadItsAcks_TheyAreKept) {
  produce(5);
  EXPECT_EQ(consume_all(c, 2, parent).size(), 5U);
  c.sim.run_for(5s);
  for (const int node : {1, 2, 3}) c.machine(node).kill(sim::Machine::Kill::process_exit);
  for (const int node : {1, 2, 3}) {
    c.machine(node).disk().fail_call(sim::FsCall::pread, 1, true, EIO, "consumer.offset");
    c.machine(node).boot();
  }
  for (int i = 0; i < 20; ++i) {
    c.sim.run_for(5s);
    if (const auto got = consume_once(c, 1, parent)) EXPECT_TRUE(got.value().empty());
  }
  const auto troubles = [&] { return c.broker(owner_of(c, parent)).readiness().waiting_for; };
  const auto unreadable = ::testing::Contains(::testing::StartsWith("unreadable: orders/0"));
  EXPECT_THAT(troubles(), unreadable);
  for (const int node : {1, 2, 3}) c.machine(node).disk().clear_failures();
  c.sim.run_for(30s);
  EXPECT_EQ(deliveries(), Counts());
  EXPECT_THAT(troubles(), ::testing::Not(unreadable));
}

Task<void> compare_replicas(Node& node) {
  const TopicPartition id{"orders", PartitionId(0)};
  (void)co_await node.replicas().compare(id, "");
}

// The repair first replaces the damaged file with a sound one that has no acks.
TEST_F(ConsumerFailover, OwnerDiesWhileItsSuccessorsAcksAreRepaired_ItWaitsForThoseOfTheOther) {
  produce(5);
  EXPECT_EQ(consume_all(c, 2, parent).size(), 5u);
  c.sim.run_for(5s);
  damage(3, "consumer.offset");
  c.running(1).tasks.spawn("verify", compare_replicas(c.running(1).node));
  const sim::SimFs& disk = c.machine(3).disk();
  ASSERT_TRUE(c.sim.run_until(
      [&] {
        return disk.seen_bytes("/data/topics/orders/p00000/consumer.offset.unreadable").has_value();
      },
      10s));
  // The other follower's acks arrive later than an owner with intact acks would wait for them.
  c.net.set_link(c.machine(1).id(), c.machine(3).id(), {.latency_min = 200ms});
  c.machine(2).kill(sim::Machine::Kill::power_cut);
  wait_until(
      [&] { return c.broker(3).view()->assignment("orders", PartitionId(0))->owner_node == "n3"; });
  const auto early = consume_once(c, 3, parent);
  EXPECT_TRUE(!early || early.value().empty());
  c.sim.run_for(3s);
  EXPECT_EQ(deliveries(), Counts{});
}

TEST_F(ConsumerFailover, Child_GetsEachLaterRecordOnce) {
  produce(2);
  const Topic child = attach();
  produce(3);
  catch_up();
  lose_owner();
  produce(2);
  c.sim.run_for(5s);
  EXPECT_EQ(received(child), numbers(2, 7));
}

TEST_F(ConsumerFailover, CallsFailWhileTheDiskOfAParentHangs_TheFollowersStillGetItsAcks) {
  attach();
  produce(2);
  catch_up();
  c.sim.run_for(3s);
  const std::vector<api::LeasedMessage> jobs = lease();
  c.machine(2).blocking().threads = 0;
  settle(jobs.at(0), SettleMode::ack);
  for (int i = 0; i < 200; ++i) {
    for (const int node : {1, 3}) c.net.reset_connections(c.machine(2).id(), c.machine(node).id());
    c.sim.run_for(1ms);
  }
  c.sim.run_for(1s);
  settle(jobs.at(1), SettleMode::ack);
  c.sim.run_for(1500ms);
  lose_owner();
  const auto stats = c.on(1, c.broker(1).partition_stats("orders", PartitionId(0))).value();
  EXPECT_EQ(stats.at(0).consumers->backlog, 0U);
}

TEST_F(ConsumerFailover, SuccessorRestartedWithALowWatermark_CursorIsNotRewound) {
  const Topic child = attach();
  produce(3);
  catch_up();
  c.sim.run_for(1500ms);  // the cursor is stored on the followers, and the watermark is not yet
  restart(3, false);
  lose_owner();
  c.sim.run_for(10s);
  EXPECT_EQ(received(child), numbers(0, 3));
}

TEST_F(ConsumerFailover, AttachRightAfterIt_ChildGetsNoEarlierRecord) {
  produce(3);
  restart(3, false);
  lose_owner();
  const Topic child = attach();
  produce(1);
  c.sim.run_for(10s);
  EXPECT_EQ(received(child), numbers(3, 4));
}

TEST_F(ConsumerFailover, DelayedChild_GetsTheRecordsWhenTheyAreDue) {
  const Topic child = attach(20'000);
  produce(2);
  lose_owner();
  c.sim.run_for(10s);
  EXPECT_EQ(received(child), Numbers{});
  c.sim.run_for(15s);
  EXPECT_EQ(received(child), numbers(0, 2));
}

TEST_F(ConsumerFailover, ExhaustedMessages_AreDeadLetteredByTheSuccessorWithoutAConsumer) {
  const Topic dead = c.on(1, c.broker(1).create_topic(replicated("dead"))).value();
  metastore::TopicPatch patch;
  patch.retries = {{}, 1, "dead"};
  ASSERT_TRUE(c.on(1, c.broker(1).alter_topic("orders", patch)));
  script.refuse = [](const TopicPartition&) { return true; };
  produce(2);
  for (const auto& message : lease()) settle(message, SettleMode::nack);
  c.sim.run_for(2s);
  lose_owner();
  script.refuse = nullptr;
  c.sim.run_for(10s);
  EXPECT_EQ(received(dead), numbers(0, 2));
  EXPECT_EQ(deliveries(), Counts{});
}

TEST_F(ConsumerFailover, TopicDeleted_EveryReplicaIsRemovedAlsoOnANodeThatWasDown) {
  produce(3);
  c.sim.run_for(1s);
  restart(2, false, [&] {
    wait_until([&] { return owner_of(c, parent) != 2; });
    c.sim.run_for(1s);
    EXPECT_EQ(consume_all(c, owner_of(c, parent), parent).size(), 3u);
    c.sim.run_for(200ms);
    EXPECT_TRUE(c.on(1, c.broker(1).delete_topic("orders")));
  });
  c.sim.run_for(10s);
  for (int node = 1; node <= 3; ++node) {
    for (const std::string& path : c.machine(node).disk().all_paths()) {
      EXPECT_EQ(path.find("orders"), std::string::npos) << node << ": " << path;
    }
  }
}

}  // namespace
}  // namespace narad::node
