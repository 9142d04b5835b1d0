// A partition reports the same figures whether it is open or closed, and before and after a restart
// or a change of its owner. While it cannot know them, it reports none. No consumer polls
// meanwhile.
#include <set>
#include <tuple>

#include "internal/messages/interface/backlogs.h"
#include "internal/messages/interface/consumers.h"
#include "internal/testing/nodetest/queue_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using ::testing::Each;
using ::testing::HasSubstr;
using ::testing::Not;

class TrueCounts : public QueueTest {
 protected:
  using States = std::tuple<std::uint64_t, std::uint64_t, std::uint64_t>;  // ready, leased, delayed

  void begin_counting(int nodes, std::int64_t idle_close_ms = 1'800'000) {
    options.tracks_backlog = true;
    configure = [idle_close_ms](Config& config) {
      config.storage.idle_log_eviction_ms = idle_close_ms;
      config.replication.return_after = 5s;
    };
    begin(nodes);
  }
  messages::TopicBacklog backlog(const Topic& topic) {
    return c.on(1, c.running(1).node.backlogs().summarize({row_of(topic)})).topics.at(0);
  }
  static States states_of(const messages::TopicBacklog& found) {
    return {found.ready(), found.in_flight, found.delayed};
  }
  messages::TopicBacklog once_complete() {
    messages::TopicBacklog found = backlog(parent);
    for (int i = 0; i < 100 && found.partitions_unavailable > 0; ++i) {
      c.sim.run_for(100ms);
      found = backlog(parent);
    }
    EXPECT_EQ(found.partitions_unavailable, 0U);
    return found;
  }
  // From now on, `seen` collects all complete figures that node 1 reports.
  void watch() {
    c.running(1).tasks.spawn("watch", poll(c.machine(1).env(), c.running(1).node, seen));
  }
  void change(const MessagePtr& message, std::optional<std::chrono::milliseconds> delay) {
    ASSERT_TRUE(c.on(1, queues().change(row_of(parent), {message->id}, delay, false)));
  }
  bool is_open() {
    return c.running(owner_of(c, parent)).node.partitions().find_open({"orders", PartitionId(0)}) !=
           nullptr;
  }

  const std::shared_ptr<std::set<States>> seen = std::make_shared<std::set<States>>();

 private:
  static Task<void> poll(Env& env, Node& node, std::shared_ptr<std::set<States>> seen) {
    for (;; co_await sleep_for(env, 50ms)) {
      std::vector<metastore::TopicRowPtr> topics{node.broker().view()->topics.get("orders")};
      const messages::BacklogSummary summary =
          co_await node.backlogs().summarize(std::move(topics));
      if (summary.topics.at(0).partitions_unavailable == 0)
        seen->insert(states_of(summary.topics.at(0)));
    }
  }
};

TEST_F(TrueCounts, MessagesInEveryState_KeepTheirFiguresAndHoldersThroughEveryChange) {
  begin_counting(3);
  accept(parent, 10);
  api::ConsumeRequest request{.topic = "orders",
                              .incarnation = parent.incarnation,
                              .partition = {},
                              .max = 5,
                              .visibility = 1h};
  request.holder = std::make_shared<const Holder>(Holder{"ana", "worker", "10.0.0.1"});
  c.sim.run_for(1s);
  const auto held = c.on(1, c.broker(1).consume(request)).value();
  ASSERT_TRUE(settle(parent, held.at(1), SettleMode::ack));
  ASSERT_TRUE(settle(parent, held.at(4), {SettleMode::nack, 1h}));
  accept(parent, 2, delayed_by(24h));
  change(accept(parent, 1, delayed_by(24h)), 0ms);
  change(accept(parent, 1, delayed_by(24h)), std::nullopt);
  c.sim.run_for(5s);
  const States expected{6, 3, 3};
  watch();
  through_every_change([&] {
    const messages::TopicBacklog found = once_complete();
    EXPECT_EQ(states_of(found), expected);
    EXPECT_GT(found.oldest_age_ms, 5000U);
    EXPECT_THAT(*seen, Each(expected));
    const auto list = c.on(1, c.running(1).node.consumers().list(parent.incarnation));
    EXPECT_EQ(list.partitions_unavailable, 0U);
    ASSERT_EQ(list.consumers.size(), 1U);
    EXPECT_EQ(list.consumers[0].load.in_flight, 3U);
  });
}

TEST_F(TrueCounts, JobsArriveWhileTheOwnerRestarts_ItCountsThemWhenItHasItsPartitionBack) {
  begin_counting(3);
  replicate();
  produce(1);
  ASSERT_TRUE(settle(parent, take(parent).at(0), SettleMode::ack));
  restart(2, true, [&] {
    accept(parent, 50);
    c.sim.run_for(5s);
    watch();
  });
  wait_until([&] { return owner_of(c, parent) == 2; });
  EXPECT_EQ(states_of(once_complete()), States(50, 0, 0));
  EXPECT_THAT(*seen, Each(States(50, 0, 0)));
}

TEST_F(TrueCounts, AckJustBeforeAFailover_IsCountedByTheSuccessor) {
  begin_counting(3);
  replicate();
  produce(5);
  c.sim.run_for(10s);
  ASSERT_TRUE(settle(parent, take(parent, 1).at(0), SettleMode::ack));
  c.sim.run_for(200ms);
  watch();
  lose_owner();
  EXPECT_EQ(states_of(once_complete()), States(4, 0, 0));
  EXPECT_THAT(*seen, Each(States(4, 0, 0)));
}

TEST_F(TrueCounts, HandOverToANodeThatIsStopping_ExhaustedMessagesDoNotCountAsReady) {
  begin_counting(3);
  ASSERT_TRUE(c.on(1, c.broker(1).create_topic(topic_spec("dead", 1))));
  set(parent, &metastore::TopicPatch::retries,
      metastore::RetryPatch{.max_deliveries = 1, .dead_letter_topic = "dead"});
  ASSERT_TRUE(c.on(1, c.broker(1).delete_topic("dead")));
  replicate();
  produce(3);
  ASSERT_TRUE(settle(parent, take(parent, 1).at(0), SettleMode::nack));
  c.sim.run_for(10s);
  const States expected = states_of(once_complete());
  ASSERT_EQ(std::get<0>(expected), 2U);
  Node& stopping = c.running(3).node;
  const auto copy = stopping.partitions().copy_gate().enter({"other", PartitionId(0)});
  c.running(3).tasks.spawn("stop", stopping.stop());
  watch();
  ASSERT_TRUE(move_to(c, parent, 3));
  c.sim.run_for(1s);
  EXPECT_THAT(*seen, Each(expected));
}

TEST_F(TrueCounts, LimitOnDeliveriesIsRemoved_ExhaustedMessagesCountAsReady) {
  begin_counting(1);
  ASSERT_TRUE(c.on(1, c.broker(1).create_topic(topic_spec("dead", 1))));
  set(parent, &metastore::TopicPatch::retries,
      metastore::RetryPatch{.max_deliveries = 1, .dead_letter_topic = "dead"});
  ASSERT_TRUE(c.on(1, c.broker(1).delete_topic("dead")));
  produce(1);
  ASSERT_TRUE(settle(parent, take(parent, 1).at(0), SettleMode::nack));
  c.sim.run_for(10s);
  ASSERT_EQ(once_complete().exhausted, 1U);
  set(parent, &metastore::TopicPatch::retries, metastore::RetryPatch{.max_deliveries = 0});
  c.sim.run_for(10s);
  EXPECT_EQ(once_complete().ready(), 1U);
}

TEST_F(TrueCounts, NewOwnerWaitsForASilentReplica_ReportsNoFigures) {
  begin_counting(3);
  replicate();
  produce(4);
  ASSERT_EQ(take(parent, 2, 1h).size(), 2U);
  c.sim.run_for(3s);
  for (const int node : {1, 2, 3}) c.machine(node).kill(sim::Machine::Kill::power_cut);
  c.machine(2).boot();
  c.sim.run_for(70s);
  const std::string metrics = c.running(2).node.metrics().expose();
  EXPECT_THAT(metrics, Not(HasSubstr("narad_ready_messages{")));
  EXPECT_THAT(metrics, Not(HasSubstr("narad_inflight_size{")));
  const auto list = c.on(2, c.running(2).node.consumers().list(parent.incarnation));
  EXPECT_EQ(list.partitions_unavailable, 1U);
  for (const int node : {1, 3}) c.machine(node).boot();
  wait_until([&] { return c.all_ready(); });
  EXPECT_EQ(states_of(once_complete()), States(2, 2, 0));
}

TEST_F(TrueCounts, NodeIsCutOff_ReportsNoFiguresOfWhatTheOthersMayHaveChanged) {
  begin_counting(3);
  replicate();
  const Topic unused = c.on(1, c.broker(1).create_topic(topic_spec("unused", 3))).value();
  produce(1);
  c.sim.run_for(5s);
  ASSERT_EQ(owner_of(c, parent), 2);
  for (const int node : {1, 3}) {
    c.net.block(c.machine(2).id(), c.machine(node).id());
    c.net.block(c.machine(node).id(), c.machine(2).id());
  }
  c.sim.run_for(15s);
  const messages::BacklogSummary summary =
      c.on(2, c.running(2).node.backlogs().summarize({row_of(parent), row_of(unused)}));
  ASSERT_EQ(summary.topics.size(), 2U);
  for (const messages::TopicBacklog& topic : summary.topics)
    EXPECT_GT(topic.partitions_unavailable, 0U);
}

TEST_F(TrueCounts, NodeIsCutOff_HasNoMetricsOrDetailsOfReplicatedPartitionsUntilItReturns) {
  begin_counting(3);
  replicate();
  produce(1);
  auto spec = topic_spec("unused", 3);
  spec.replication_factor = 3;
  const Topic unused = c.on(1, c.broker(1).create_topic(spec)).value();
  c.sim.run_for(5s);
  ASSERT_EQ(owner_of(c, parent), 2);
  const auto metrics = [&] { return c.running(2).node.metrics().expose(); };
  const std::string of_unused = "narad_ready_messages{topic=\"unused\"}";
  ASSERT_THAT(metrics(), HasSubstr(of_unused));
  for (const int node : {1, 3}) {
    c.net.block(c.machine(2).id(), c.machine(node).id());
    c.net.block(c.machine(node).id(), c.machine(2).id());
  }
  c.sim.run_for(15s);
  EXPECT_THAT(metrics(), Not(HasSubstr("narad_ready_messages{")));
  EXPECT_THAT(metrics(), Not(HasSubstr("narad_consumer_lag_messages{")));
  const auto stats = c.on(2, c.broker(2).partial_partition_stats(unused.name, {})).value();
  for (const auto& stat : stats)
    EXPECT_FALSE(stat.consumers && stat.consumers->complete) << stat.index.value();
  c.net.heal();
  c.sim.run_for(2min);
  EXPECT_THAT(metrics(), HasSubstr(of_unused));
}

TEST_F(TrueCounts, DelayedJustBeforeACrash_DoNotCountAsReady) {
  begin_counting(1);
  produce(1);
  accept(parent, 5, delayed_by(24h));
  c.sim.run_for(200ms);
  restart(1, false);
  EXPECT_EQ(states_of(once_complete()), States(1, 0, 5));
}

TEST_F(TrueCounts, CommitSucceedsAfterItsCallHasFailed_ItsDelayedMessagesDoNotCountAsReady) {
  begin_counting(3);
  replicate();
  set(parent, &metastore::TopicPatch::min_in_sync, 3U);
  for (int i = 0; i < 2; ++i, c.sim.run_for(10s)) accept(parent, 1);
  sim::SimFs& slow = c.machine(3).disk();
  slow.set_watch([&slow](sim::FsCall, const std::string& path) {
    slow.faults.sync_latency = path.find("/orders/") != std::string::npos ? 3s : 0s;
  });
  accept(parent, 2, delayed_by(24h));
  c.sim.run_for(200ms);
  slow.set_watch({});
  slow.faults.sync_latency = 0s;
  c.machine(3).kill(sim::Machine::Kill::power_cut);
  c.sim.run_for(5s);
  c.machine(3).boot();
  c.sim.run_for(20s);
  EXPECT_EQ(states_of(once_complete()), States(2, 0, 2));
}

TEST_F(TrueCounts, ReadyAndDelayedMessagesAfterAnOrderlyRestart_AreCountedWithoutOpening) {
  begin_counting(1);
  accept(parent, 3);
  accept(parent, 2, delayed_by(60s));
  change(accept(parent, 1, delayed_by(24h)), std::nullopt);
  restart(1, true);
  EXPECT_EQ(states_of(once_complete()), States(3, 0, 2));
  c.sim.run_for(70s);
  EXPECT_EQ(states_of(once_complete()), States(5, 0, 0));
  EXPECT_FALSE(is_open());
}

TEST_F(TrueCounts, DelayEndedBeforeARestart_IsNoPartOfTheAge) {
  begin_counting(1);
  accept(parent, 1, delayed_by(100s));
  c.sim.run_for(110s);
  restart(1, true);
  c.sim.run_for(5s);
  const std::uint64_t age_ms = once_complete().oldest_age_ms;
  EXPECT_GE(age_ms, 14'000U);
  EXPECT_LT(age_ms, 60'000U);
}

TEST_F(TrueCounts, RetryThatIsDue_KeepsItsAgeThroughEveryChange) {
  begin_counting(3);
  accept(parent, 1);
  c.sim.run_for(20s);
  ASSERT_TRUE(settle(parent, take(parent).at(0), {SettleMode::nack, 10s}));
  const Nanos due = c.sim.now() + 10s;
  c.sim.run_for(60s);
  through_every_change([&] {
    const std::chrono::milliseconds age(once_complete().oldest_age_ms);
    EXPECT_LT(std::chrono::abs(c.sim.now() - due - age), 2s) << age.count();
  });
}

TEST_F(TrueCounts, RescheduledToNow_KeepsItsAgeThroughEveryChange) {
  begin_counting(3);
  const MessagePtr reminder = accept(parent, 1, delayed_by(24h));
  c.sim.run_for(20s);
  change(reminder, 0ms);
  const Nanos due = c.sim.now();
  c.sim.run_for(60s);
  through_every_change([&] {
    const std::chrono::milliseconds age(once_complete().oldest_age_ms);
    EXPECT_LT(std::chrono::abs(c.sim.now() - due - age), 2s) << age.count();
  });
}

TEST_F(TrueCounts, BackoffIsCutShortBeforeACrash_TheAgeCountsFromThen) {
  begin_counting(1);
  const MessagePtr job = accept(parent, 1);
  ASSERT_TRUE(settle(parent, take(parent).at(0), {SettleMode::nack, 40s}));
  c.sim.run_for(4s);
  change(job, 0ms);
  c.sim.run_for(42s);
  restart(1, false);
  EXPECT_NEAR(static_cast<double>(once_complete().ready_age_ms), 42'000, 2'000);
}

TEST_F(TrueCounts, RetryThatIsRunning_KeepsItsAgeThroughARestart) {
  begin_counting(1);
  produce(1);
  ASSERT_TRUE(settle(parent, take(parent).at(0), {SettleMode::nack, 30s}));
  c.sim.run_for(40s);
  ASSERT_EQ(take(parent, 1, 1h).size(), 1U);
  restart(1, true);
  EXPECT_NEAR(static_cast<double>(once_complete().oldest_age_ms), 10'500, 2'000);
}

TEST_F(TrueCounts, HolderReturnsSomeTimeAfterTheNode_CountingHasNotEndedItsLease) {
  begin_counting(1);
  produce(1);
  const auto held = take(parent, 1, 6s);
  restart(1, true);
  c.sim.run_for(20s);
  EXPECT_EQ(states_of(once_complete()), States(0, 1, 0));
  EXPECT_TRUE(take(parent).empty());
  EXPECT_TRUE(settle(parent, held.at(0), SettleMode::ack));
}

TEST_F(TrueCounts, ConsumersOfAnotherTopicAreBack_AnAbandonedLeaseEndsOnTime) {
  begin_counting(1);
  const Topic other = c.on(1, c.broker(1).create_topic(topic_spec("other", 1))).value();
  produce(1);
  ASSERT_EQ(take(parent, 1, 6s).size(), 1U);
  restart(1, true);
  c.sim.run_for(2s);
  ASSERT_TRUE(take(other).empty());
  c.sim.run_for(10s);
  EXPECT_EQ(states_of(once_complete()), States(1, 0, 0));
}

TEST_F(TrueCounts, NoConsumerReturnsAfterARestart_TheLeaseEndsAllTheSame) {
  begin_counting(1);
  produce(1);
  ASSERT_EQ(take(parent, 1, 6s).size(), 1U);
  restart(1, true);
  c.sim.run_for(40s);
  EXPECT_EQ(states_of(once_complete()), States(1, 0, 0));
}

TEST_F(TrueCounts, MessagesOfADelayChildThatAreNotDue_AreShownAsInItsParent) {
  begin_counting(3);
  const Topic later = create_child("later", 60'000);
  produce(4);
  c.sim.run_for(3s);
  EXPECT_FALSE(backlog(parent).in_parent);
  EXPECT_EQ(backlog(later).messages, 0U);
  EXPECT_EQ(backlog(later).in_parent.value().messages, 4U);
  EXPECT_TRUE(backlog(later).in_parent.value().complete);
  restart(2, true, [&] { EXPECT_FALSE(backlog(later).in_parent.value().complete); });
  c.sim.run_for(70s);
  EXPECT_EQ(backlog(later).messages, 4U);
  EXPECT_EQ(backlog(later).in_parent.value().messages, 0U);
}

// --gtest_random_seed=N selects other seeds.
class RandomCounts : public TrueCounts, public ::testing::WithParamInterface<int> {
 protected:
  // A call fails if it uses a connection from before a power cut.
  static auto repeated(auto call) {
    for (int i = 0; i < 10; ++i) {
      if (auto result = call()) return result;
    }
    return call();
  }
  void lease_two() {
    const api::ConsumeRequest request{.topic = "orders",
                                      .incarnation = parent.incarnation,
                                      .partition = {},
                                      .max = 2,
                                      .visibility = 10h};
    c.sim.run_for(300ms);
    auto got = repeated([&] { return c.on(1, c.broker(1).consume(request)); }).value();
    std::ranges::move(got, std::back_inserter(held_));
  }
  void work(sim::Rng& random) {
    const std::uint64_t step = random.below(9);
    if (step == 0) accept(parent, static_cast<int>(random.range(1, 4)));
    if (step == 1) delayed_.push_back(accept(parent, 1, delayed_by(24h)));
    if (step == 2) lease_two();
    if (step == 3 && !delayed_.empty()) {
      const std::array<std::optional<std::chrono::milliseconds>, 3> delays{std::nullopt, 0ms, 5h};
      change(delayed_.back(), delays.at(random.below(3)));
      delayed_.pop_back();
    }
    if (step == 4) accept(parent, 1, delayed_by(5s));
    if (step < 5 || held_.empty()) return;
    const std::array<Settlement, 4> ends{
        SettleMode::ack, SettleMode::nack, {SettleMode::nack, 5s}, {SettleMode::nack, 5h}};
    EXPECT_TRUE(repeated([&] { return settle(parent, held_.back(), ends.at(step - 5)); }));
    held_.pop_back();
  }
  // Returns when the oldest ready message became ready, if there is one.
  std::optional<Nanos> since_when_ready() {
    const messages::TopicBacklog found = once_complete();
    if (found.ready() == 0) return std::nullopt;
    return c.sim.now() - std::chrono::milliseconds(found.ready_age_ms);
  }
  ConsumerProgress counts_at_owner() {
    const auto ask = [&] { return c.on(1, c.broker(1).partition_stats("orders", PartitionId(0))); };
    return repeated(ask).value().at(0).consumers.value();
  }
  void disturb(sim::Rng& random) {
    const int owner = owner_of(c, parent);
    const std::uint64_t kind = random.below(4);
    if (kind == 0) c.sim.run_for(50s);  // it may be closed as idle
    if (kind == 1) EXPECT_TRUE(move_to(c, parent, owner == 2 ? 3 : 2));
    if (kind >= 2) restart(owner == 1 ? 2 : owner, kind == 2);
    wait_until([&] { return row(parent).in_sync.size() == row(parent).replicas.size(); });
  }

 private:
  std::vector<MessagePtr> delayed_;
  std::vector<api::LeasedMessage> held_;
};

TEST_P(RandomCounts, AfterAnyWorkAndAnyDisturbance_EqualThoseOfTheOpenPartition) {
  const auto seed = static_cast<std::uint64_t>(GTEST_FLAG_GET(random_seed)) * 100 + GetParam();
  sim::Rng random(seed);
  begin_counting(3, 20'000);
  if (seed % 2 == 0) replicate();
  produce(1);
  watch();
  for (int round = 0; round < 4; ++round) {
    SCOPED_TRACE(cat("seed ", seed, ", round ", round));
    for (std::uint64_t steps = random.below(12); steps > 0; --steps) work(random);
    c.sim.run_for(15s);  // the short waits end, and the ages are stored and read
    const ConsumerProgress open = counts_at_owner();
    const States expected{open.backlog - open.in_flight - open.delayed, open.in_flight,
                          open.delayed};
    const std::optional<Nanos> ready_since = since_when_ready();
    seen->clear();
    disturb(random);
    ASSERT_EQ(states_of(once_complete()), expected);
    const std::optional<Nanos> afterwards = since_when_ready();
    ASSERT_EQ(afterwards.has_value(), ready_since.has_value());
    if (ready_since) ASSERT_LT(std::chrono::abs(*afterwards - *ready_since), 3s);
    ASSERT_THAT(*seen, Each(expected));
    ASSERT_EQ(counts_at_owner(), open);
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, RandomCounts, ::testing::Range(0, 6));

}  // namespace
}  // namespace narad::node
