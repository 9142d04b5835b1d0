// Fair topics on whole nodes, and the turns of an ordered topic's keys. All requests go to node 1.
#include <map>

#include "internal/testing/nodetest/queue_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

class FairTopic : public QueueTest {
 protected:
  using Patch = metastore::TopicPatch;
  void begin_fair(std::uint32_t partitions) {
    begin(3, partitions);
    set(parent, &Patch::visibility_timeout_ms, 600'000);
    set(parent, &Patch::fair, true);
  }
  std::vector<MessagePtr> jobs(const Topic& topic, int count, const std::string& key,
                               std::uint32_t partition, MessageAttributes attributes = {}) {
    const UnixMillis now = c.machine(1).clock().wall_millis();
    if (attributes.delay) attributes.delay->due = now.plus(attributes.delay->length.count());
    std::vector<MessagePtr> batch;
    batch.reserve(static_cast<std::size_t>(count));
    for (int n = 0; n < count; ++n) {
      batch.push_back(std::make_shared<const Message>(
          Message{topic.incarnation, topic.name, PartitionId(partition), key, now, cat(produced++),
                  job_ids_.next(now), encode_attributes(attributes)}));
    }
    return batch;
  }
  void publish(int count, const std::string& key, std::uint32_t partition = 0,
               MessageAttributes attributes = {}) {
    ASSERT_TRUE(c.on(
        1, c.broker(1).produce_batch(jobs(parent, count, key, partition, std::move(attributes)))));
    c.sim.run_for(1s);
  }
  static MessageAttributes priority(int number) {
    return {{{std::string(kPriorityHeader), cat(number)}}};
  }
  // Returns the keys of that many consumes of one message, each of which is acked at once.
  std::string work(const Topic& topic, int count, Nanos job = 0ms) {
    std::string served;
    for (; count > 0; --count) {
      const auto got = c.on(1, c.broker(1).consume({topic.name, topic.incarnation, {}})).value();
      if (got.empty()) break;
      served += got[0].record.key;
      c.sim.run_for(job);
      EXPECT_TRUE(settle(topic, got[0], SettleMode::ack));
    }
    return served;
  }
  void ack(const std::vector<api::LeasedMessage>& messages) {
    std::vector<ReceiptHandle> handles;
    handles.reserve(messages.size());
    for (const api::LeasedMessage& message : messages) handles.push_back(message.handle);
    for (const Result<void>& outcome :
         c.on(1,
              c.broker(1).settle_batch(parent.name, parent.incarnation, handles, SettleMode::ack)))
      EXPECT_TRUE(outcome) << outcome.error().text();
  }
  bool is_here(std::uint32_t partition) {
    return row_of(parent)->assignments.at(partition).owner_node == "n1";
  }
  static std::string keys_of(const std::vector<api::LeasedMessage>& messages) {
    std::string keys;
    for (const api::LeasedMessage& message : messages) keys += message.record.key;
    std::ranges::sort(keys);
    return keys;
  }

 private:
  MessageIdSource job_ids_{3, 4};
};

TEST_F(FairTopic, FailedJob_DoesNotStopItsKeyOnAnyOwner) {
  begin_fair(3);
  for (std::uint32_t p = 0; p < 3; ++p) {
    const std::string key(1, static_cast<char>('a' + p));
    publish(1, key, p);
    ASSERT_EQ(keys_of(take(parent, 1)), key);
    publish(3, key, p);
    for (std::uint32_t other = 0; other < 3; ++other) publish(70, "f", other);
    EXPECT_EQ(std::ranges::count(work(parent, 190), key[0]), 3) << key;
    ack(take(parent, 100));
  }
}

TEST_F(FairTopic, EachOfThreePriorities_IsServedAlsoFromANamedPartition) {
  begin_fair(1);
  for (const int number : {5, 3, 1}) publish(400, cat(number), 0, priority(number));
  std::string named;
  for (int n = 0; n < 15; ++n) {
    const auto got =
        c.on(1, c.broker(1).consume({"orders", parent.incarnation, PartitionId(0), 10}));
    named += keys_of(got.value());
    ack(got.value());
  }
  for (const std::string& served : {named, work(parent, 150)}) {
    EXPECT_NEAR(static_cast<double>(std::ranges::count(served, '3')), 10, 1) << served;
    EXPECT_NEAR(static_cast<double>(std::ranges::count(served, '5')), 5, 1) << served;
  }
}

TEST_F(FairTopic, EndlessJobsWithoutKeys_TakeFewWorkersFromUrgentOnesOnAnotherOwner) {
  begin_fair(3);
  publish(100, "", 0);
  publish(400, "u", 1, priority(1));
  int endless = 0;
  for (int n = 0; n < 400; ++n) {
    const api::LeasedMessage job = take(parent, 1).at(0);
    endless += job.record.key.empty() ? 1 : 0;
    if (!job.record.key.empty()) ack({job});
  }
  EXPECT_EQ(endless, 3);
}

TEST_F(FairTopic, WokenPolls_ChooseTheBestPriorityOfAllOwners) {
  begin_fair(3);
  std::vector<MessagePtr> all;
  for (std::uint32_t p = 0; p < 3; ++p) {
    MessageAttributes attributes = priority(is_here(p) ? 5 : 1);
    attributes.delay = delayed_by(5s).delay;
    std::ranges::copy(jobs(parent, 20, is_here(p) ? "5" : "1", p, attributes),
                      std::back_inserter(all));
  }
  ASSERT_TRUE(c.on(1, c.broker(1).produce_batch(std::move(all))));
  c.sim.run_for(1s);
  using Got = std::optional<Result<std::vector<api::LeasedMessage>>>;
  std::vector<std::shared_ptr<Got>> polls(12);
  for (auto& got : polls) {
    got = std::make_shared<Got>();
    c.running(1).tasks.spawn(
        "poll", keep(c.broker(1).consume({"orders", parent.incarnation, {}, 1, 20s}), got));
  }
  c.sim.run_for(5s);
  std::string served;
  for (const auto& got : polls) served += keys_of(got->value().value());
  EXPECT_GE(std::ranges::count(served, '1'), 10) << served;
}

TEST_F(FairTopic, FirstBatchAfterAPause_FindsTheFirstKeysOfAnotherOwner) {
  begin_fair(3);
  ASSERT_TRUE(take(parent, 1).empty());
  for (std::uint32_t p = 0; p < 3; ++p)
    publish(50, is_here(p) ? "" : "u", p, is_here(p) ? MessageAttributes() : priority(1));
  EXPECT_EQ(keys_of(take(parent, 9)), std::string(9, 'u'));
}

TEST_F(FairTopic, LowerRate_AppliesWithoutAConsume) {
  begin_fair(1);
  set(parent, &Patch::max_rate_per_key, kRateUnit / 10);
  publish(2, "a");
  ASSERT_EQ(work(parent, 2), "a");
  set(parent, &Patch::max_rate_per_key, kRateUnit / 100);
  c.sim.run_for(20s);
  EXPECT_EQ(work(parent, 1), "");
}

TEST_F(FairTopic, EndlessJobsOfKeysAtTheirLimit_TakeAtMostOneMoreWorkerForEachOwner) {
  begin_fair(12);
  set(parent, &Patch::max_in_flight_per_key, 1);
  for (std::uint32_t p = 0; p < 12; ++p) {
    publish(1, cat(p), p, priority(5));
    publish(200, cat(p), p, priority(1));
  }
  int endless = 0;
  for (int n = 0; n < 1'000; ++n) {
    const api::LeasedMessage job = take(parent, 1).at(0);
    endless += job.record.offset == Offset(0) ? 1 : 0;
    if (job.record.offset != Offset(0)) ack({job});
  }
  EXPECT_LE(endless, 2 + 3);
}

class IdleFairTopic : public FairTopic {
 protected:
  void begin_with_rate(std::int64_t rate) {
    configure = [](Config& config) { config.storage.idle_log_eviction_ms = 60'000; };
    begin_fair(1);
    set(parent, &Patch::max_rate_per_key, rate);
    publish(50, "a");
    ASSERT_EQ(work(parent, 1), "a");
  }
  bool is_open() {
    const std::string owner = row_of(parent)->assignments.at(0).owner_node;
    return !c.running(owner.back() - '0').node.partitions().open_now().empty();
  }
};

TEST_F(IdleFairTopic, ClosedPartition_KeepsWhatItsKeysHaveSaved) {
  begin_with_rate(5 * kRateUnit);
  c.sim.run_for(3min);
  ASSERT_FALSE(is_open());
  EXPECT_EQ(keys_of(take(parent)), "aaaaa");
}

TEST_F(IdleFairTopic, VeryLowRate_GainsNoDeliveryFromAPause) {
  begin_with_rate(kRateUnit / 500);
  c.sim.run_for(3min);
  EXPECT_EQ(work(parent, 2), "");
  c.sim.run_for(2min);
  EXPECT_EQ(work(parent, 2), "");
  c.sim.run_for(10min);
  ASSERT_FALSE(is_open());
  EXPECT_EQ(work(parent, 2), "a");
}

TEST_F(FairTopic, RedrivenMessage_GoesToThePresentPartitionOfItsKey) {
  begin_fair(3);
  const Topic dead = c.on(1, c.broker(1).create_topic(topic_spec("dead", 1))).value();
  set(parent, &Patch::retries, metastore::RetryPatch{{}, 5, "dead"});
  const PartitionId home = partition_of_key("a", 3);
  publish(1, "a", (home.value() + 1) % 3);
  ASSERT_TRUE(settle(parent, take(parent, 1).at(0), SettleMode::reject));
  c.sim.run_for(2s);
  ASSERT_TRUE(c.on(1, queues().start_redrive(row_of(dead), {})));
  wait_until([&] { return !row_of(dead)->topic.redrives.back().running(); });
  EXPECT_EQ(take(parent, 1).at(0).handle.partition, home);
}

TEST_F(FairTopic, QuietKey_IsAmongTheNextDeliveriesWhereverItIs) {
  begin_fair(6);
  for (std::uint32_t p = 0; p < 6; p += 2) publish(500, "f", p);
  for (std::uint32_t p = 0; p < 6; ++p) {
    ASSERT_EQ(work(parent, 20), std::string(20, 'f'));
    publish(1, "q", p);
    EXPECT_THAT(work(parent, 4), ::testing::HasSubstr("q")) << "partition " << p;
  }
}

TEST_F(FairTopic, Priorities_HoldAcrossOwnersForSlowAndQuickWorkersAndNoneStarves) {
  begin_fair(6);
  for (const Nanos job : {Nanos(0), Nanos(500ms)}) {
    for (std::uint32_t p = 0; p < 5; ++p)
      publish(30, cat(5 - p), p, priority(5 - static_cast<int>(p)));
    const std::string served = work(parent, 150, job);
    ASSERT_EQ(served.size(), 150u);
    EXPECT_GE(std::ranges::count(served.substr(0, 30), '1'), 24) << served;
    EXPECT_GE(std::ranges::count(served.substr(130), '5'), 16) << served;
    EXPECT_LT(served.find('5'), 75u) << served;
  }
}

TEST_F(FairTopic, Batch_IsFilledFromAllOwnersAndSharedBetweenTheKeys) {
  begin_fair(3);
  for (std::uint32_t p = 0; p < 3; ++p) publish(200, cat(p), p);
  for (const Nanos one_way : {Nanos(100us), Nanos(12ms)}) {
    c.net.link = {.latency_min = one_way, .latency_spread = 0ns};
    const auto batch = take(parent, 90);
    const std::string keys = keys_of(batch);
    ASSERT_EQ(keys.size(), 90u);
    for (const char key : {'0', '1', '2'}) EXPECT_GE(std::ranges::count(keys, key), 20) << keys;
    ack(batch);
  }
}

TEST_F(FairTopic, Batches_TakeTheBestPriorityHoweverFarAwayItIs) {
  begin_fair(3);
  for (std::uint32_t p = 0; p < 3; ++p) {
    const int number = is_here(p) ? 5 : 1;
    publish(900, cat(number), p, priority(number));
  }
  for (const Nanos one_way : {Nanos(6ms), Nanos(30ms), Nanos(60ms)}) {
    c.net.link = {.latency_min = one_way, .latency_spread = 0ns};
    ack(take(parent, 20));  // shows how far away the owners are
    c.sim.run_for(2s);
    std::string keys;
    while (keys.size() < 300) {
      const auto batch = take(parent, 20);
      ASSERT_FALSE(batch.empty());
      keys += keys_of(batch);
      ack(batch);
    }
    EXPECT_LE(std::ranges::count(keys, '5'), 30) << keys;
    EXPECT_GE(std::ranges::count(keys, '5'), 5) << keys;
  }
}

TEST_F(FairTopic, LargeMessageOnASlowLink_IsAwaitedAndNotRevoked) {
  begin_fair(3);
  for (std::uint32_t p = 0; p < 3; ++p) publish(is_here(p) ? 500 : 1, "f", p);
  // Small and large batches travel on different lanes. Each has an owner without a slow answer.
  std::vector<std::uint32_t> sizes{1, 20};
  for (std::uint32_t p = 0; p < 3; ++p) {
    if (is_here(p)) continue;
    c.net.link = {.latency_spread = 0ns};
    ASSERT_EQ(work(parent, 10), std::string(10, 'f'));
    Message large = *jobs(parent, 1, "q", p, priority(1)).at(0);
    large.payload = std::string(900'000, 'x');
    ASSERT_TRUE(c.on(1, c.broker(1).produce(std::make_shared<const Message>(std::move(large)))));
    c.sim.run_for(2s);
    c.net.link.bytes_per_second = 1'000'000;
    std::string keys = keys_of(take(parent, sizes.back()));
    // A spare turn may come first.
    if (keys == "f") keys = keys_of(take(parent, 1));
    EXPECT_THAT(keys, ::testing::HasSubstr("q")) << "in a batch of " << sizes.back();
    sizes.pop_back();
  }
}

TEST_F(FairTopic, OwnerThatHangs_DelaysOneBatchBriefly) {
  begin_fair(3);
  for (std::uint32_t p = 0; p < 3; ++p) publish(200, cat(p), p);
  ack(take(parent, 20));
  ack(take(parent, 20));
  c.machine(2).pause();
  const Nanos began = c.sim.now();
  for (int n = 0; n < 5; ++n) {
    const auto got = c.on(1, c.broker(1).consume({"orders", parent.incarnation, {}, 20}));
    EXPECT_GE(got.value().size(), n == 0 ? 1u : 20u);
  }
  EXPECT_LT(c.sim.now() - began, 250ms);
  c.machine(2).resume();
}

TEST_F(FairTopic, OwnerThatMissesItsTurn_EndsTheBatchInsteadOfAWorsePriority) {
  begin_fair(3);
  for (std::uint32_t p = 0; p < 3; ++p) {
    if (is_here(p)) publish(100, "5", p, priority(5));
  }
  publish(100, "1", 0, priority(1));
  ack(take(parent, 20));
  ack(take(parent, 19));
  // The offers are still fresh, and a spare turn is due here.
  const int owner = owner_of(c, parent);
  c.machine(owner).pause();
  const auto got = c.on(1, c.broker(1).consume({"orders", parent.incarnation, {}, 20}));
  EXPECT_LE(std::ranges::count(keys_of(got.value()), '5'), 4) << keys_of(got.value());
  c.machine(owner).resume();
}

TEST_F(FairTopic, LeaseLimitAndTurns_OutlastEveryChangeOfTheOwner) {
  begin_fair(1);
  set(parent, &Patch::max_in_flight_per_key, 2);
  publish(300, "f");
  ASSERT_EQ(keys_of(take(parent)), "ff");
  c.sim.run_for(2s);
  through_every_change([&] {
    publish(1, "q");
    EXPECT_EQ(work(parent, 5), "q");
    EXPECT_EQ(keys_of(take(parent)), "");
    EXPECT_EQ(limits, static_cast<DeliveryLimits>(DeliveryLimit::key_in_flight));
    const messages::TopicKeys listed = c.on(1, queues().keys(row_of(parent), 5, KeyOrder::waiting));
    ASSERT_EQ(listed.keys.size(), 1u);
    EXPECT_EQ(listed.keys[0].second, (KeyLoad{"f", 298, 2, 0, limits}));
  });
}

TEST_F(FairTopic, ReplicaOfAnOrderedTopic_IsRefusedAndAnEarlierOneIsOnlyOrdered) {
  begin_fair(1);
  metastore::TopicSpec spec = topic_spec("accounts", 1);
  spec.ordering = {.window_ms = 300'000, .ordered = true};
  Topic ordered = c.on(1, c.broker(1).create_topic(spec)).value();
  metastore::ChildSpec replica{topic_spec("copy", 1), {ordered.name, ordered.incarnation, 0}, true};
  replica.topic.fair = true;
  EXPECT_THAT(c.on(1, c.broker(1).create_child(replica)).error().text(),
              ::testing::HasSubstr("is ordered too"));
  ordered.fair = true;
  EXPECT_EQ(ordered.fair_rules(), FairRules());
}

TEST_F(FairTopic, LateExtend_IsRefusedWhileTheKeyIsAtItsLimit) {
  begin_fair(1);
  set(parent, &Patch::max_in_flight_per_key, 1);
  publish(1, "a");
  const api::LeasedMessage overrun = take(parent, 1, 1s).at(0);
  publish(1, "a", 0, priority(1));
  c.sim.run_for(1s);
  const api::LeasedMessage urgent = take(parent, 1).at(0);
  ASSERT_EQ(urgent.handle.offset, Offset(1));
  Settlement late(SettleMode::extend);
  late.late = true;
  EXPECT_EQ(settle(parent, overrun, late).error().code(), Errc::gone);
  restart(2, true);
  EXPECT_EQ(settle(parent, overrun, late).error().code(), Errc::gone);
  ack({urgent});
  EXPECT_TRUE(settle(parent, overrun, late));
}

TEST_F(FairTopic, LateExtendBeforeAnyConsume_UsesThePresentShareOfThePartition) {
  begin_fair(1);
  publish(10, "a");
  ASSERT_EQ(take(parent, 9).size(), 9U);
  const api::LeasedMessage overrun = take(parent, 1, 1s).at(0);
  c.sim.run_for(2s);
  Settlement late(SettleMode::extend);
  late.late = true;
  set(parent, &Patch::max_in_flight_per_partition, 10);
  const Result<void> refused = settle(parent, overrun, late);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code(), Errc::gone);
  EXPECT_TRUE(take(parent).empty());
  set(parent, &Patch::max_in_flight_per_partition, 20);
  EXPECT_TRUE(settle(parent, overrun, late));
}

TEST_F(FairTopic, RateLimit_WakesALongPollOnAnotherNodeForEachToken) {
  begin_fair(1);
  set(parent, &Patch::max_rate_per_key, kRateUnit / 2);
  publish(5, "a");
  ASSERT_EQ(work(parent, 5), "a");
  const Nanos began = c.sim.now();
  for (int n = 0; n < 3; ++n) {
    const auto got = c.on(1, c.broker(1).consume({"orders", parent.incarnation, {}, 5, 20s}));
    ASSERT_EQ(got.value().size(), 1u);
  }
  EXPECT_LT(std::chrono::abs(c.sim.now() - began - 6s), 200ms);
}

TEST_F(FairTopic, RaisedLimit_WakesALongPollOnAnotherNode) {
  begin_fair(1);
  set(parent, &Patch::max_in_flight_per_key, 1);
  publish(2, "a");
  ASSERT_EQ(take(parent).size(), 1u);
  auto got = std::make_shared<std::optional<Result<std::vector<api::LeasedMessage>>>>();
  c.running(3).tasks.spawn(
      "poll", keep(c.broker(3).consume({"orders", parent.incarnation, {}, 1, 20s}), got));
  c.sim.run_for(500ms);
  set(parent, &Patch::max_in_flight_per_key, 0);
  ASSERT_TRUE(got->has_value());
  EXPECT_EQ((*got)->value().size(), 1u);
}

TEST_F(FairTopic, DelaysDeadLettersRedrivesPausesAndPurges_KeepKeysAndPriorities) {
  begin_fair(1);
  metastore::TopicSpec spec = topic_spec("dead", 1);
  spec.fair = true;
  const Topic dead = c.on(1, c.broker(1).create_topic(spec)).value();
  set(parent, &Patch::retries, metastore::RetryPatch{{}, 5, "dead"});
  publish(1, "d", 0, delayed_by(30s));
  publish(50, "f");
  publish(1, "u", 0, priority(1));
  ASSERT_TRUE(settle(parent, take(parent, 1).at(0), SettleMode::reject));
  c.sim.run_for(2s);
  ASSERT_TRUE(c.on(1, queues().start_redrive(row_of(dead), {})));
  wait_until([&] { return !row_of(dead)->topic.redrives.back().running(); });
  EXPECT_EQ(c.on(1, queues().keys(row_of(dead), 5, KeyOrder::waiting)).total, 0u);
  set(parent, &Patch::paused, true);
  EXPECT_EQ(work(parent, 1), "");
  set(parent, &Patch::paused, false);
  EXPECT_EQ(work(parent, 3), "uff");
  c.sim.run_for(30s);
  EXPECT_EQ(work(parent, 2), "df");
  ASSERT_TRUE(c.on(1, queues().purge(row_of(parent), {})));
  EXPECT_EQ(work(parent, 1), "");
  EXPECT_EQ(c.on(1, queues().keys(row_of(parent), 5, KeyOrder::waiting)).total, 0u);
}

TEST_F(FairTopic, OrderedTopic_RefusesTheSettingsButGivesAQuietKeyItsTurn) {
  begin_fair(1);
  metastore::TopicSpec spec = topic_spec("fifo", 1);
  spec.ordering = {.window_ms = kWindowMillisMin, .ordered = true};
  const Topic fifo = c.on(1, c.broker(1).create_topic(spec)).value();
  Patch limit;
  limit.max_in_flight_per_key = 1;
  EXPECT_EQ(c.on(1, c.broker(1).alter_topic("fifo", limit)).error().code(), Errc::invalid_argument);
  ASSERT_TRUE(c.on(1, c.broker(1).send(jobs(fifo, 5'000, "f", 0))));
  ASSERT_TRUE(c.on(1, c.broker(1).send(jobs(fifo, 1, "q", 0))));
  EXPECT_THAT(work(fifo, 3), ::testing::HasSubstr("q"));
}

}  // namespace
}  // namespace narad::node
