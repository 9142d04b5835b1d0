// An orderly stop, a hand-over and a move repeat no job and no copy. Node 2 is the first owner.
#include "internal/operations/interface/replicas.h"
#include "internal/storage/partitions/partitions.h"
#include "internal/testing/nodetest/queue_for_test.h"
#include "pkg/async/timeout.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class PlannedWork : public QueueTest {
 protected:
  void SetUp() override {
    options.wrap_dead_letter_target = [this](dispatch::CommitTarget& inner) {
      return std::make_unique<ScriptedTarget>(inner, script);
    };
    begin(3);
    set(parent, &metastore::TopicPatch::visibility_timeout_ms, 600'000);
  }
  static Task<void> stop_node(Node* node, std::shared_ptr<bool> stopped) {
    co_await node->stop();
    *stopped = true;
  }
  std::shared_ptr<bool> begin_stop(int node) {
    const auto stopped = std::make_shared<bool>(false);
    c.running(node).tasks.spawn("stop", stop_node(&c.running(node).node, stopped));
    return stopped;
  }
  void end_stop(int node, const std::shared_ptr<bool>& stopped) {
    wait_until([&] { return *stopped; });
    c.machine(node).kill(sim::Machine::Kill::process_exit);
  }
  void stop_in_order(int node) { end_stop(node, begin_stop(node)); }
  void boot(const std::vector<int>& nodes) {
    for (const int node : nodes) c.machine(node).boot();
    wait_until([&] { return std::ranges::all_of(nodes, [&](int node) { return c.ready(node); }); });
    c.sim.run_for(10s);
  }
  // Node 2 stops last. Alone, it leases four jobs, and two of them are acked.
  std::vector<api::LeasedMessage> stop_in_turn() {
    replicate();
    produce(4);
    for (const int node : {3, 1}) stop_in_order(node);
    return work_alone_and_stop(2);
  }
  // The same, but the others remain in the in-sync set.
  std::vector<api::LeasedMessage> stop_after_crash_of_followers() {
    const int owner = owner_of(c, parent);
    for (const int node : {1, 2, 3}) {
      if (node != owner) c.machine(node).kill(sim::Machine::Kill::process_exit);
    }
    return work_alone_and_stop(owner);
  }
  // An owner makes no calls for a closed partition.
  void close_at_owner() {
    c.sim.run_for(5s);
    const auto nothing = [](FileSystem&) -> Result<std::string> { return std::string(); };
    ASSERT_TRUE(c.on(2, c.running(2).node.partitions().with_closed(
                            {parent.name, PartitionId(0)}, [] { return ok(); }, nothing)));
  }
  std::vector<api::LeasedMessage> work_alone_and_stop(int owner) {
    std::vector<api::LeasedMessage> jobs = consume_once(c, owner, parent).value();
    EXPECT_THAT(jobs, SizeIs(4));
    for (int i = 0; i < 2; ++i) {
      EXPECT_TRUE(ack(owner, jobs.back()));
      jobs.pop_back();
    }
    stop_in_order(owner);
    return jobs;
  }
  void expect_no_delivery_for(Nanos time) {
    for (const Nanos end = c.sim.now() + time; c.sim.now() < end; c.sim.run_for(20ms)) {
      if (const auto got = consume_once(c, 1, parent)) ASSERT_THAT(got.value(), IsEmpty());
    }
  }
  void expect_only(const std::vector<api::LeasedMessage>& running) {
    EXPECT_THAT(take(parent), IsEmpty());
    EXPECT_EQ(progress(parent).in_flight, running.size());
    for (const api::LeasedMessage& job : running) EXPECT_TRUE(ack(1, job));
    EXPECT_EQ(progress(parent).backlog, 0U);
  }
  Result<void> ack(int node, const api::LeasedMessage& job) {
    return c.on(
        node, c.broker(node).settle(parent.name, parent.incarnation, job.handle, SettleMode::ack));
  }
  // The copy is committed before `change` begins, and its source learns that after `delay`.
  void copy_across(const std::function<void()>& begin_copy, const std::function<void()>& change,
                   Nanos delay = 800ms) {
    script.holds_answers = true;
    begin_copy();
    wait_until([&] { return !script.sizes.empty(); });
    change();
    c.sim.run_for(delay);
    script.holds_answers = false;
    wait_until([&] { return owner_of(c, parent) != 2; });
    c.sim.run_for(10s);
  }
  // Makes the followers' syncs take `metadata` in their metastores, and `other` elsewhere.
  void slow_down_followers(Nanos metadata, Nanos other) {
    for (const int node : {1, 3}) {
      sim::SimFs& disk = c.machine(node).disk();
      disk.set_watch([=, &disk](sim::FsCall, const std::string& path) {
        disk.faults.sync_latency = path.starts_with("/data/metastore") ? metadata : other;
      });
    }
  }
  // Begins to commit one record from that node. Its outcome is added to `outcomes`.
  void send_copy(int node) {
    const auto commit = [](dispatch::CommitTarget& target, CommitBatch batch,
                           std::shared_ptr<std::vector<Result<void>>> out) -> Task<void> {
      auto outcome = co_await target.commit({"orders", PartitionId(0)}, std::move(batch));
      out->push_back(outcome ? ok() : Result<void>(outcome.error()));
    };
    CommitBatch copy{.incarnation = parent.incarnation, .records = {}};
    copy.records.push_back({Sequence(1), message_for(parent, PartitionId(0), "copy")});
    auto& target = dynamic_cast<dispatch::CommitTarget&>(c.broker(node));
    c.running(node).tasks.spawn("copy", commit(target, std::move(copy), outcomes));
  }
  std::uint64_t confirmed() const {
    return static_cast<std::uint64_t>(std::ranges::count_if(*outcomes, &Result<void>::has_value));
  }
  // Node 1 gets a record that node 3 lacks. Node 3 takes over, and waits for node 2 to answer.
  void give_node_3_a_shorter_log() {
    c.net.block(c.machine(2).id(), c.machine(3).id());
    ASSERT_TRUE(c.on(2, c.broker(2).produce_batch({message_for(parent, PartitionId(0), "last")})));
    c.sim.run_for(100ms);
    metastore::ReplicaChange change =
        metastore::unchanged_replicas({parent.name, PartitionId(0)}, row(parent));
    change.owner = *std::ranges::find(change.replicas, "n3", &PartitionReplica::node);
    ASSERT_TRUE(
        c.on(1, c.running(1).node.metastore().propose(metastore::ChangeReplicas{{change}})));
    wait_until([&] {
      return c.broker(3).view()->assignment("orders", PartitionId(0))->owner_node == "n3";
    });
  }
  void begin_move() {
    ASSERT_TRUE(c.on(1, c.admin(1).start_move({{"orders", PartitionId(0)}, "n3", {}})));
  }

  const std::shared_ptr<std::vector<Result<void>>> outcomes =
      std::make_shared<std::vector<Result<void>>>();
};

TEST_F(PlannedWork, NodesStopInTurn_TheOthersWaitForTheLastOwnerAndNameIt) {
  const std::vector<api::LeasedMessage> running = stop_in_turn();
  boot({1, 3});
  ASSERT_EQ(owner_of(c, parent), 1);
  const auto refused = consume_once(c, 1, parent);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code(), Errc::unavailable);
  const auto names_the_node = ::testing::AllOf(HasSubstr("waits for n2"),
                                               HasSubstr("narad cluster promote-replica orders 0"));
  EXPECT_THAT(refused.error().text(), names_the_node);
  EXPECT_THAT(c.broker(1).readiness().waiting_for, Contains(names_the_node));
  EXPECT_EQ(ack(1, running.front()).error().code(), Errc::unavailable);

  boot({2});
  expect_only(running);
}

TEST_F(PlannedWork, NodesStopInTurn_AfterALongWaitTheOthersStillTakeTheLastOwnersState) {
  const std::vector<api::LeasedMessage> running = stop_in_turn();
  boot({1, 3});
  c.sim.run_for(1min);
  c.net.set_link(c.machine(1).id(), c.machine(2).id(), {.latency_min = 50ms});
  c.machine(2).boot();
  expect_no_delivery_for(10s);
  expect_only(running);
}

TEST_F(PlannedWork, TheLastOwnerCannotReadItsLeasesForAWhile_TheOthersWaitForThem) {
  const std::vector<api::LeasedMessage> running = stop_in_turn();
  c.machine(2).disk().fail_call(sim::FsCall::pread, 1, true, EIO, "consumer.");
  c.net.set_link(c.machine(1).id(), c.machine(2).id(), {.latency_min = 50ms});
  c.net.set_link(c.machine(3).id(), c.machine(2).id(), {.latency_min = 50ms});
  for (const int node : {1, 2, 3}) c.machine(node).boot();
  wait_until([&] { return c.ready(1) && c.ready(2) && c.ready(3); });
  expect_no_delivery_for(3s);
  c.machine(2).disk().clear_failures();
  expect_no_delivery_for(10s);
  expect_only(running);
}

TEST_F(PlannedWork, NodesStopInTurn_ABrokenConnectionDoesNotDropTheLastOwner) {
  const std::vector<api::LeasedMessage> running = stop_in_turn();
  boot({1, 3});
  // The first call of the new epoch to node 2 is still on its way when node 3 has been admitted.
  c.machine(1).disk().set_watch([this](sim::FsCall call, const std::string& path) {
    if (call == sim::FsCall::pwrite && path.starts_with("/data/topics/orders/"))
      c.net.set_link(c.machine(1).id(), c.machine(2).id(), {.latency_min = 200ms});
  });
  c.machine(2).boot();
  while (row(parent).in_sync.size() < 3) c.sim.run_for(5ms);
  c.net.reset_connections(c.machine(1).id(), c.machine(2).id());
  c.machine(1).disk().set_watch({});
  c.net.clear_links();
  c.sim.run_for(10s);
  expect_only(running);
}

TEST_F(PlannedWork, TheFollowersHaveStayedInSync_TheLastOwnerSharesAnIdlePartitionAfterItsStart) {
  replicate();
  produce(4);
  const std::vector<api::LeasedMessage> running = stop_after_crash_of_followers();
  boot({1, 2, 3});
  stop_in_order(2);
  expect_only(running);
}

TEST_F(PlannedWork, TheFollowersHaveStayedInSync_TheLastOwnerIsSafeToStopOnlyOnceItHasShared) {
  replicate();
  produce(4);
  const std::vector<api::LeasedMessage> running = stop_after_crash_of_followers();
  for (const int node : {1, 2, 3}) c.machine(node).boot();
  wait_until([&] { return c.ready(1) && c.ready(2) && c.ready(3); });
  wait_until([&] {
    const auto verdict = c.on(1, c.admin(1).safe_to_stop("n2"));
    return verdict && verdict.value().safe();
  });
  stop_in_order(2);
  expect_only(running);
}

TEST_F(PlannedWork, AMoveEndsRightAfterTheStartOfTheLastOwner_ItsAcksAndLeasesMoveToo) {
  replicate();
  produce(4);
  ASSERT_TRUE(c.on(1, c.admin(1).pause_moves({{}, "", true})));
  set(parent, &metastore::TopicPatch::replication_factor, 1U);
  stop_in_order(2);
  boot({2});
  ASSERT_NE(owner_of(c, parent), 2);
  const std::vector<api::LeasedMessage> running = stop_after_crash_of_followers();
  for (const int node : {1, 2, 3}) c.machine(node).boot();
  wait_until([&] { return c.ready(1) && c.ready(2) && c.ready(3); });
  ASSERT_TRUE(c.on(1, c.admin(1).pause_moves({{}, "", false})));
  wait_until([&] { return row(parent).replicas.size() == 1; });
  ASSERT_EQ(owner_of(c, parent), 2);
  expect_only(running);
}

TEST_F(PlannedWork, NodesStopInTurn_TheLastOwnerWaitsForItsFollowerAndNamesIt) {
  stop_in_turn();
  boot({2, 3});
  EXPECT_THAT(consume_once(c, 2, parent).value(), IsEmpty());  // this opens the partition
  c.sim.run_for(5s);
  const auto names_the_node =
      Contains(::testing::AllOf(HasSubstr("consumers: "), HasSubstr("on n1 does not answer"),
                                HasSubstr("narad cluster promote-replica orders 0")));
  EXPECT_THAT(c.broker(2).readiness().waiting_for, names_the_node);
  boot({1});
  EXPECT_THAT(c.broker(2).readiness().waiting_for, IsEmpty());
}

TEST_F(PlannedWork, TheLastOwnerLearnsOfItsSuccessorAfterItsStart_ItsCountsHold) {
  replicate();
  produce(2);
  for (const int node : {3, 1}) stop_in_order(node);
  const api::LeasedMessage job = consume_once(c, 2, parent).value().at(0);
  ASSERT_TRUE(
      c.on(2, c.broker(2).settle(parent.name, parent.incarnation, job.handle, SettleMode::nack)));
  stop_in_order(2);
  boot({1, 3});
  // It learns of the failover while it opens the partition, as it does for a follower that lags.
  c.net.block(1, 2);
  c.machine(2).boot();
  c.sim.run_for(100ms);
  sim::SimFs& disk = c.machine(2).disk();
  disk.set_watch([&](sim::FsCall, const std::string& path) {
    c.net.heal();
    disk.faults.sync_latency = path.starts_with("/data/topics/") ? 500ms : 0ms;
  });
  (void)c.on(2, c.running(2).node.partitions().open({parent.name, PartitionId(0)},
                                                    parent.incarnation, storage::OpenFor::read));
  disk.set_watch({});
  disk.faults.sync_latency = 0ms;
  c.sim.run_for(10s);
  EXPECT_EQ(take(parent).at(0).delivery_count, 2U);
}

TEST_F(PlannedWork, TheLastOwnerNeverReturns_APromotionGoesOnWithoutIt) {
  stop_in_turn();
  boot({1, 3});
  const metastore::PromoteReplica promotion{parent.name, parent.incarnation, PartitionId(0),
                                            row(parent).changed_at, "n1"};
  ASSERT_TRUE(c.on(1, c.running(1).node.replicas().promote(promotion)));
  c.sim.run_for(10s);
  EXPECT_THAT(take(parent), SizeIs(4));
}

TEST_F(PlannedWork, TheLastOwnerReturnsWithoutItsFollower_ItServesOn) {
  const std::vector<api::LeasedMessage> running = stop_in_turn();
  boot({2, 3});
  EXPECT_THAT(consume_once(c, 2, parent).value(), IsEmpty());
  for (const api::LeasedMessage& job : running) EXPECT_TRUE(ack(2, job));
}

TEST_F(PlannedWork, AFollowerStops_ItHasLeftTheInSyncSetBeforeItExits) {
  replicate();
  produce(1);
  close_at_owner();
  const auto stopped = begin_stop(3);
  wait_until([&] { return *stopped; });
  EXPECT_EQ(c.broker(2).view()->assignment("orders", PartitionId(0))->in_sync.size(), 2U);
}

TEST_F(PlannedWork, TheFollowerOfTwoCopiesHasRestarted_ItTakesOverAnIdlePartition) {
  set(parent, &metastore::TopicPatch::replication_factor, 2U);
  wait_until([&] { return row(parent).in_sync.size() == 2 && !row(parent).moving(); });
  produce(3);
  close_at_owner();
  const int follower = row(parent).replica_on("n1") != nullptr ? 1 : 3;
  stop_in_order(follower);
  boot({follower});
  c.machine(2).kill(sim::Machine::Kill::power_cut);
  wait_until([&] { return owner_of(c, parent) == follower; });
  EXPECT_THAT(take(parent), SizeIs(3));
}

TEST_F(PlannedWork, NodesStopInTurnRightAfterAProduce_NoMirrorKeepsTheMessages) {
  replicate();
  send(20);
  for (const int node : {1, 2, 3}) stop_in_order(node);
  for (const int node : {2, 3}) {
    for (const std::string& path : c.machine(node).disk().all_paths())
      EXPECT_TRUE(path.find("/mirror/") == std::string::npos || path.ends_with('/')) << path;
  }
}

TEST_F(PlannedWork, AHandOverMeetsACopyToAChild_TheChildHasItOnce) {
  replicate();
  const Topic child = create_child("billing");
  copy_across([&] { produce(1); }, [&] { begin_move(); }, 8s);
  EXPECT_EQ(received(child), numbers(0, 1));
}

TEST_F(PlannedWork, TheNewsOfAHandOverIsFasterThanAResponse_TheCopyIsConfirmed) {
  ASSERT_TRUE(move_to(c, parent, 3));
  set(parent, &metastore::TopicPatch::replication_factor, 2U);
  wait_until([&] { return row(parent).in_sync.size() == 2 && !row(parent).moving(); });
  produce(1);
  const int follower = row(parent).is_follower("n1") ? 1 : 2, sender = 3 - follower;
  const auto leader = [&] {
    return c.running(follower).node.metastore().leader().node.back() - '0';
  };
  while (leader() != follower) restart(leader(), true);
  wait_until([&] { return row(parent).in_sync.size() == 2 && !row(parent).moving(); });
  ASSERT_TRUE(owner_of(c, parent) == 3 || move_to(c, parent, 3));
  c.sim.run_for(5s);
  ASSERT_THAT(take(parent), SizeIs(1));  // the hand-over waits for its ack, and commits meanwhile
  c.net.set_link(c.machine(3).id(), c.machine(sender).id(), {.latency_min = 100ms});
  const std::string to = cat('n', follower);
  ASSERT_TRUE(c.on(follower, c.admin(follower).start_move({{"orders", PartitionId(0)}, to, {}})));
  std::size_t sent = 0;
  for (; c.broker(sender).view()->assignment("orders", PartitionId(0))->owner_node != to;
       c.sim.run_for(20ms)) {
    ASSERT_LT(++sent, 100U);
    send_copy(sender);
  }
  const auto confirmed_before_the_news = confirmed();
  c.sim.run_for(2s);
  ASSERT_THAT(*outcomes, SizeIs(sent));
  EXPECT_GT(confirmed(), confirmed_before_the_news);
  // The former owner refuses the copies that arrive after its last commit.
  for (const Result<void>& outcome : *outcomes)
    EXPECT_TRUE(outcome || outcome.error().code() != Errc::unreachable) << outcome.error().text();
  EXPECT_EQ(progress(parent).backlog, 1 + confirmed());
}

TEST_F(PlannedWork, ACopyOpensAPartitionDuringItsHandOver_NoRefusedCopyIsStored) {
  replicate();
  produce(1);
  close_at_owner();
  slow_down_followers(300ms, 5ms);
  const auto stopped = begin_stop(2);
  c.sim.run_for(100ms);
  for (; owner_of(c, parent) == 2; c.sim.run_for(2ms)) send_copy(1);
  end_stop(2, stopped);
  c.sim.run_for(10s);
  EXPECT_LT(confirmed(), outcomes->size()) << "no copy was refused";
  EXPECT_EQ(progress(parent).backlog, 1 + confirmed());
}

TEST_F(PlannedWork, AStoppingOwnerDoesNotKnowWhetherItHasHandedOver_ItConfirmsNoAck) {
  replicate();
  produce(1);
  const api::LeasedMessage job = take(parent).at(0);
  slow_down_followers(3s, 0s);
  const auto stopped = begin_stop(2);
  c.sim.run_for(2200ms);
  ASSERT_FALSE(*stopped);
  // No listener makes the stop wait for this request, so it must end before the node does.
  auto acking = c.broker(2).settle(parent.name, parent.incarnation, job.handle, SettleMode::ack);
  const auto acked = c.on(2, with_timeout(c.machine(2).env(), 300ms, std::move(acking)));
  ASSERT_FALSE(*stopped);
  EXPECT_FALSE(acked.has_value()) << "the ack must wait for the outcome of the hand-over";
  end_stop(2, stopped);
}

TEST_F(PlannedWork, AMoveMeetsAHandOverToALongerLog_TheAcksOfTheOwnerHold) {
  replicate();
  produce(2);
  const std::vector<api::LeasedMessage> jobs = take(parent);
  c.sim.run_for(3s);
  give_node_3_a_shorter_log();
  ASSERT_TRUE(ack(3, jobs.at(1)));
  ASSERT_TRUE(c.on(1, c.admin(1).start_move({{"orders", PartitionId(0)}, "n1", {}})));
  wait_until([&] { return owner_of(c, parent) != 3; });
  c.net.heal();
  c.sim.run_for(10s);
  EXPECT_EQ(progress(parent).in_flight, 1U);
}

TEST_F(PlannedWork, ADistantOwnerHandsOverToALongerLog_ItsSuccessorWaitsForItsLeases) {
  replicate();
  produce(2);
  c.sim.run_for(3s);
  give_node_3_a_shorter_log();
  const std::vector<api::LeasedMessage> jobs = consume_once(c, 3, parent).value();
  ASSERT_THAT(jobs, SizeIs(2));
  c.net.set_link(c.machine(3).id(), c.machine(1).id(), {.latency_min = 250ms});
  c.net.set_link(c.machine(3).id(), c.machine(2).id(), {.latency_min = 250ms});
  wait_until([&] { return owner_of(c, parent) != 3; });
  Result<void> acked = ack(1, jobs.at(0));
  for (int left = 100; left > 0 && !acked && acked.error().code() == Errc::not_owner; --left) {
    c.sim.run_for(20ms);
    acked = ack(1, jobs.at(0));
  }
  EXPECT_TRUE(acked) << acked.error().text();
}

TEST_F(PlannedWork, APartitionClosesWhileItsOwnerCollects_TheNextOpeningWaitsToo) {
  const std::vector<api::LeasedMessage> running = stop_in_turn();
  boot({1, 3});
  c.net.set_link(c.machine(1).id(), c.machine(2).id(), {.latency_min = 100ms});
  const TopicPartition id{parent.name, PartitionId(0)};
  storage::Partitions& partitions = c.running(1).node.partitions();
  const auto markers = [&] { return partitions.find_open(id)->log->view()->markers->size(); };
  const std::size_t before = markers();
  c.machine(2).boot();
  while (markers() == before) c.sim.run_for(5ms);
  const auto nothing = [](FileSystem&) -> Result<std::string> { return std::string(); };
  ASSERT_TRUE(c.on(1, partitions.with_closed(id, [] { return ok(); }, nothing)));
  expect_no_delivery_for(10s);
  expect_only(running);
}

TEST_F(PlannedWork, AMoveOfOneCopyMeetsACopyToAChild_TheChildHasItOnce) {
  const Topic child = create_child("billing");
  copy_across([&] { produce(1); }, [&] { begin_move(); }, 8s);
  EXPECT_EQ(received(child), numbers(0, 1));
}

TEST_F(PlannedWork, AParentGetsReplicasDuringACopy_TheChildHasItOnce) {
  const Topic child = create_child("billing");
  script.holds_answers = true;
  produce(1);
  wait_until([&] { return !script.sizes.empty(); });
  replicate();
  script.holds_answers = false;
  produce(1);
  c.sim.run_for(10s);
  EXPECT_EQ(received(child), numbers(0, 2));
}

TEST_F(PlannedWork, AStopMeetsADeadLetter_ItIsStoredOnce) {
  replicate();
  const Topic dead = c.on(1, c.broker(1).create_topic(topic_spec("dead", 1))).value();
  place(dead, 1);
  set(parent, &metastore::TopicPatch::retries, metastore::RetryPatch{{}, 5, "dead"});
  produce(1);
  copy_across([&] { ASSERT_TRUE(settle(parent, take(parent).at(0), SettleMode::reject)); },
              [&] { begin_stop(2); });
  EXPECT_EQ(received(dead), numbers(0, 1));
  EXPECT_EQ(progress(parent).backlog, 0U);
}

TEST_F(PlannedWork, AllNodesStopDuringACopy_TheOthersStayUntilItHasEnded) {
  replicate();
  auto copy = c.running(2).node.partitions().copy_gate().enter({parent.name, PartitionId(0)});
  const std::vector stopped{begin_stop(1), begin_stop(2), begin_stop(3)};
  c.sim.run_for(1s);
  for (const auto& each : stopped) EXPECT_FALSE(*each);
  EXPECT_EQ(row(parent).in_sync.size(), 3U);
  copy.reset();
  for (const int node : {1, 2, 3}) end_stop(node, stopped.at(static_cast<std::size_t>(node - 1)));
}

TEST_F(PlannedWork, TheOnlyRelay_IsNotSafeToStopAndIsLeftOnceTheLinkIsRepaired) {
  replicate();
  c.net.block(c.machine(1).id(), c.machine(2).id());
  c.net.block(c.machine(2).id(), c.machine(1).id());
  c.sim.run_for(15s);
  for (const int asked : {1, 2, 3}) {
    const StopVerdict verdict = c.on(asked, c.admin(asked).safe_to_stop("n3")).value();
    ASSERT_THAT(verdict.reasons, SizeIs(1)) << asked;
    EXPECT_THAT(verdict.reasons[0].detail, HasSubstr(" through n3"));
  }
  EXPECT_TRUE(c.on(3, c.admin(3).safe_to_stop("n1")).value().safe());
  c.net.heal();
  c.sim.run_for(5s);
  const auto stopped = begin_stop(3);
  c.sim.run_for(400ms);
  ASSERT_FALSE(*stopped);
  for (const int node : {1, 2})
    EXPECT_EQ(c.machine(node).log().count("calls to a node take the direct route again"), 1U);
  end_stop(3, stopped);
}

TEST_F(PlannedWork, AFollowerThatAChildNeedsHasStopped_TheChildGetsItsCopyOnce) {
  const Topic child = create_child("billing");
  place(child, 2);
  set(child, &metastore::TopicPatch::replication_factor, 2U);
  wait_until([&] { return row(child).in_sync.size() == 2 && !row(child).moving(); });
  produce(1);
  c.sim.run_for(5s);
  const int follower = row(child).replica_on("n1") != nullptr ? 1 : 3;
  stop_in_order(follower);
  produce(1);
  c.sim.run_for(5s);
  boot({follower});
  EXPECT_EQ(received(child), numbers(0, 2));
}

TEST_F(PlannedWork, AFollowerStopsWhileAnotherHasYetToConfirmACopy_TheChildGetsItOnce) {
  const Topic child = create_child("billing");
  place(child, 2);
  set(child, &metastore::TopicPatch::replication_factor, 3U);
  wait_until([&] { return row(child).in_sync.size() == 3 && !row(child).moving(); });
  set(child, &metastore::TopicPatch::min_in_sync, 3U);
  produce(1);
  c.sim.run_for(5s);
  ASSERT_EQ(owner_of(c, child), 2);
  sim::SimFs& slow = c.machine(1).disk();
  slow.set_watch([&slow](sim::FsCall, const std::string& path) {
    slow.faults.sync_latency = path.find("/billing/") != std::string::npos ? 1s : 0s;
  });
  produce(1);
  c.sim.run_for(100ms);
  stop_in_order(3);
  slow.set_watch({});
  slow.faults.sync_latency = 0s;
  boot({3});
  EXPECT_EQ(received(child), numbers(0, 2));
}

TEST_F(PlannedWork, ATargetNeverAnswers_TheStopStillHandsOver) {
  replicate();
  create_child("billing");
  script.holds_answers = true;
  produce(1);
  wait_until([&] { return !script.sizes.empty(); });
  const auto stopped = begin_stop(2);
  EXPECT_TRUE(c.sim.run_until([&] { return *stopped; }, 4s));
  EXPECT_NE(owner_of(c, parent), 2);
}

TEST_F(PlannedWork, AMessageWaitsForItsPartitionThroughAStopOfAllNodes_ItIsStoredOnce) {
  set(parent, &metastore::TopicPatch::replication_factor, 2U);
  wait_until([&] { return row(parent).in_sync.size() == 2 && !row(parent).moving(); });
  produce(1);
  stop_in_order(2);
  produce(5);
  for (const int node : {1, 3}) stop_in_order(node);
  boot({2, 3});
  boot({1});
  EXPECT_EQ(received(parent), numbers(0, 6));
}

TEST_F(PlannedWork, AllNodesStopRightAfterAProduce_TheMessageIsStoredOnce) {
  replicate();
  send(20);
  const std::vector stopped{begin_stop(1), begin_stop(2), begin_stop(3)};
  for (const int node : {1, 2, 3}) end_stop(node, stopped[static_cast<std::size_t>(node - 1)]);
  boot({1, 2, 3});
  EXPECT_EQ(received(parent), numbers(0, 20));
}

// After a stop of all nodes, node 2 starts late. It is marked dead only after the default time.
class LateStart : public PlannedWork {
 protected:
  LateStart() {
    configure = [](Config& config) { config.timing.dead_after = Config::Timing().dead_after; };
  }
  void boot_without_node_2() {
    for (const int node : {1, 3}) c.machine(node).boot();
    c.sim.run_for(20s);
  }
  void stop_together(const std::vector<int>& nodes) {
    std::map<int, std::shared_ptr<bool>> stopped;
    for (const int node : nodes) stopped[node] = begin_stop(node);
    for (const auto& [node, flag] : stopped) end_stop(node, flag);
  }
  void expect_wait_for_node_2() {
    const auto refused = consume_once(c, 1, parent);
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code(), Errc::unavailable) << refused.error().text();
    EXPECT_THAT(refused.error().text(), HasSubstr("n2"));
  }
  // The followers cannot leave the in-sync set, as in a larger cluster whose voters stop first.
  std::vector<api::LeasedMessage> stop_without_leader() {
    replicate();
    produce(4);
    for (const int node : {1, 2, 3}) cut_off(node);
    c.sim.run_for(5s);
    stop_together({1, 3});
    c.net.heal();
    EXPECT_THAT(c.broker(2).view()->assignment("orders", PartitionId(0))->in_sync, SizeIs(3));
    return work_alone_and_stop(2);
  }
};

TEST_F(LateStart, AllNodesStopAgainBeforeTheCollection_TheMarkerIsNoProofOfIt) {
  const std::vector<api::LeasedMessage> running = stop_in_turn();
  boot({1, 3});
  // Node 2 stops when it has answered the comparison of logs, and node 1 is writing its marker.
  bool is_marking = false;
  c.machine(1).disk().set_watch([&](sim::FsCall call, const std::string& path) {
    is_marking |= call == sim::FsCall::pwrite && path.starts_with("/data/topics/orders/");
  });
  c.machine(2).boot();
  ASSERT_TRUE(c.sim.run_until([&] { return is_marking; }, 1min));
  c.machine(1).disk().set_watch({});
  c.machine(2).kill(sim::Machine::Kill::process_exit);
  c.sim.run_for(20ms);
  stop_together({1, 3});
  boot_without_node_2();
  expect_wait_for_node_2();
  boot({2});
  expect_only(running);
}

TEST_F(LateStart, TheFollowersStopWithoutALeader_TheyWaitForTheLastOwner) {
  const std::vector<api::LeasedMessage> running = stop_without_leader();
  boot_without_node_2();
  ASSERT_NE(owner_of(c, parent), 2);
  expect_wait_for_node_2();
  boot({2});
  expect_only(running);
}

TEST_F(LateStart, TheLastOwnerStopsAgainWhileANodeIsMissing_TheLeaderKeepsItInSync) {
  const std::vector<api::LeasedMessage> running = stop_without_leader();
  for (const int node : {1, 2}) c.machine(node).boot();
  c.sim.run_for(5s);
  stop_in_order(2);
  c.machine(3).boot();
  c.sim.run_for(15s);
  expect_wait_for_node_2();
  boot({2});
  expect_only(running);
}

TEST_F(LateStart, TheLastOwnerStopsAsSoonAsItIsReady_ItStaysInSyncAsAFollower) {
  const std::vector<api::LeasedMessage> running = stop_without_leader();
  for (const int node : {1, 3}) c.machine(node).boot();
  c.sim.run_for(5s);
  ASSERT_NE(owner_of(c, parent), 2);
  // The owner's slow marker keeps it from collecting before node 2 has stopped.
  sim::SimFs& disk = c.machine(owner_of(c, parent)).disk();
  disk.set_watch([&disk](sim::FsCall, const std::string& path) {
    disk.faults.sync_latency = path.starts_with("/data/topics/") ? 1s : 0s;
  });
  c.machine(2).boot();
  ASSERT_TRUE(c.sim.run_until([&] { return c.ready(2); }, 1min));
  c.sim.run_for(100ms);
  stop_in_order(2);
  c.sim.run_for(10s);
  disk.set_watch({});
  disk.faults.sync_latency = 0s;
  boot({2});
  expect_only(running);
}

TEST_F(LateStart, TheLastOwnerStopsAsSoonAsItIsReady_ItStaysInSyncAfterItsHandOver) {
  const std::vector<api::LeasedMessage> running = stop_without_leader();
  for (const int node : {1, 2, 3}) c.machine(node).boot();
  ASSERT_TRUE(c.sim.run_until([&] { return c.ready(1) && c.ready(2) && c.ready(3); }, 1min));
  c.sim.run_for(100ms);
  ASSERT_EQ(owner_of(c, parent), 2);
  stop_in_order(2);
  c.sim.run_for(10s);
  boot({2});
  expect_only(running);
}

TEST_F(LateStart, TheLastOwnerFallsSilentAfterTheComparison_TheOwnerKeepsItInSync) {
  const std::vector<api::LeasedMessage> running = stop_without_leader();
  for (const int node : {1, 3}) c.machine(node).boot();
  c.sim.run_for(5s);
  bool is_marking = false;
  sim::SimFs& disk = c.machine(owner_of(c, parent)).disk();
  disk.set_watch([&](sim::FsCall call, const std::string& path) {
    is_marking |= call == sim::FsCall::pwrite && path.starts_with("/data/topics/orders/");
  });
  c.machine(2).boot();
  ASSERT_TRUE(c.sim.run_until([&] { return is_marking; }, 1min));
  disk.set_watch({});
  cut_off(2);
  c.sim.run_for(10s);
  expect_wait_for_node_2();
  c.net.heal();
  c.sim.run_for(10s);
  expect_only(running);
}

TEST_F(LateStart, TheFollowersStopWithoutALeader_TheyGoOnIfTheLastOwnerStaysDown) {
  stop_without_leader();
  boot_without_node_2();
  c.sim.run_for(20s);
  EXPECT_THAT(take(parent), SizeIs(4));
}

}  // namespace
}  // namespace narad::node
