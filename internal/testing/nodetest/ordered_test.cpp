// Deduplication windows and ordered topics on whole nodes. A message is written as "a1": its key is
// the letter, and the whole text is its payload and its deduplication id.
#include "internal/storage/delivery/journal/lease_format.h"
#include "internal/testing/nodetest/queue_for_test.h"
#include "internal/testing/nodetest/store_safety_for_test.h"
#include "pkg/reasons/reasons.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using Texts = std::vector<std::string>;

constexpr Ordering kWindow{.window_ms = 300'000};
constexpr Ordering kOrdered{.window_ms = 300'000, .ordered = true};

std::vector<MessagePtr> messages_of(const Topic& topic, const Texts& texts, UnixMillis now,
                                    MessageIdSource& ids, std::chrono::milliseconds delay = {}) {
  std::vector<MessagePtr> messages;
  for (const std::string& text : texts) {
    MessageAttributes attributes;
    attributes.deduplication_id = text;
    if (delay > 0ms) attributes.delay = {now.plus(delay.count()), delay};
    messages.push_back(std::make_shared<const Message>(
        Message{topic.incarnation, topic.name, PartitionId(0), text.substr(0, 1), now, text,
                ids.next(now), encode_attributes(attributes)}));
  }
  return messages;
}

Texts texts_of(const std::vector<api::LeasedMessage>& leased) {
  Texts texts;
  for (const api::LeasedMessage& message : leased) texts.push_back(message.record.payload);
  return texts;
}

Texts numbered(char key, int count) {
  Texts texts;
  for (int n = 0; n < count; ++n) texts.push_back(cat(key, n));
  return texts;
}

class OrderedTest : public QueueTest {
 protected:
  // Makes `parent` a topic with these settings.
  void begin_with(int nodes, Ordering ordering, std::int64_t retention_ms = 0) {
    begin(nodes);
    parent = create("payments", ordering, retention_ms);
    if (nodes > 1) place(parent, 2);
  }
  static metastore::TopicSpec spec_of(std::string name, Ordering ordering) {
    metastore::TopicSpec spec = topic_spec(std::move(name), 1);
    spec.ordering = ordering;
    spec.visibility_timeout_ms = 600'000;
    return spec;
  }
  // Gives an ordinary `parent` an ordered child, on nodes with room for 12,288 ids.
  Topic begin_with_little_memory(int nodes = 1) {
    configure = [](Config& config) { config.storage.ordering_memory_bytes = 1U << 20U; };
    begin_with(nodes, {});
    return c.on(1, c.broker(1).create_child({spec_of("audit", kOrdered), link()})).value();
  }
  Topic create(std::string name, Ordering ordering, std::int64_t retention_ms = 0) {
    metastore::TopicSpec spec = spec_of(std::move(name), ordering);
    spec.retention_ms = retention_ms;
    return c.on(1, c.broker(1).create_topic(spec)).value();
  }
  std::vector<MessagePtr> make(const Texts& texts, std::chrono::milliseconds delay = {}) {
    return messages_of(parent, texts, c.machine(1).clock().wall_millis(), ids_, delay);
  }
  Result<std::vector<Placement>> attempt(const Texts& texts, int node = 1) {
    return c.on(node, c.broker(node).send(make(texts)));
  }
  Placement put(const std::string& text, int node = 1) { return attempt({text}, node).value()[0]; }
  Texts stored(const Topic& topic) {
    Texts texts;
    for (const StoredRecord& record : records(topic)) texts.push_back(record.payload);
    return texts;
  }
  void ack_all(const Topic& topic, const std::vector<api::LeasedMessage>& leased) {
    for (const api::LeasedMessage& message : leased)
      ASSERT_TRUE(settle(topic, message, SettleMode::ack));
  }
  Result<void> ack_at(int node, const api::LeasedMessage& message) {
    return c.on(node, c.broker(node).settle(parent.name, parent.incarnation, message.handle,
                                            SettleMode::ack));
  }

 private:
  MessageIdSource ids_{3, 4};
};

// ---- the window --------------------------------------------------------------------------------

TEST_F(OrderedTest, OnlyCopyOfTheLeasesIsDamaged_ConsumesAreRefusedUntilTheyCouldHaveEnded) {
  begin_with(1, kOrdered);
  put("a1");
  ASSERT_EQ(take(parent).size(), 1U);
  restart(1, true, [&] {
    const std::string journal = "/data/topics/payments/p00000/consumer.leases";
    ASSERT_TRUE(c.machine(1).disk().corrupt(journal, 9, std::byte{1}));
  });
  const auto refused = consume_once(c, 1, parent);
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().text(), HasSubstr("its leases are damaged"));
  c.sim.run_for(std::chrono::milliseconds(parent.visibility_timeout_ms));
  EXPECT_THAT(texts_of(take(parent)), ElementsAre("a1"));
}

using Window = OrderedTest;

TEST_F(Window, Repeat_GetsTheOriginalsPlaceThroughAnyNodeAndAfterEveryChange) {
  begin_with(3, kWindow);
  const Placement first = put("a1");
  EXPECT_FALSE(first.duplicate);
  ack_all(parent, take(parent));
  const Placement again{first.offset, first.id, true};
  for (const int node : {1, 2, 3}) EXPECT_EQ(put("a1", node), again);
  through_every_change([&] { EXPECT_EQ(put("a1"), again); });
  EXPECT_THAT(stored(parent), ElementsAre("a1"));
}

TEST_F(Window, RepeatWithinOneBatch_IsStoredOnce) {
  begin_with(1, kWindow);
  put("a1");
  const std::vector<Placement> places = attempt({"a2", "a1", "a2", "a3"}).value();
  EXPECT_EQ(places[2], (Placement{Offset(1), places[0].id, true}));
  EXPECT_TRUE(places[1].duplicate);
  EXPECT_EQ(places[3].offset, Offset(2));
  EXPECT_THAT(stored(parent), ElementsAre("a1", "a2", "a3"));
}

TEST_F(Window, IdIsKeptForTheWindowAndNoLonger_WhateverRetentionOrAPurgeDoes) {
  options.log.segment_bytes = 1000;
  begin_with(1, kWindow, 60'000);
  put("a1");
  for (const std::string& text : numbered('b', 40)) put(text);
  EXPECT_EQ(c.on(1, queues().purge(row_of(parent), {})).value().messages, 41u);
  c.sim.run_for(280s);
  restart(1, false);
  EXPECT_TRUE(put("a1").duplicate);
  c.sim.run_for(25s);
  EXPECT_FALSE(put("a1").duplicate);
  EXPECT_TRUE(put("a1").duplicate);
}

TEST_F(Window, ScopeAndLengthChange_TheStoredIdsFollow) {
  begin_with(1, {.window_ms = 30'000});
  Message other_key = *make({"a1"})[0];
  other_key.key = "b";
  const auto send_other = [&] {
    return c.on(1, c.broker(1).send({std::make_shared<const Message>(other_key)})).value()[0];
  };
  put("a1");
  EXPECT_FALSE(send_other().duplicate);
  c.sim.run_for(40s);
  set(parent, &metastore::TopicPatch::ordering, OrderingPatch{60'000, true});
  other_key.key = "c";
  EXPECT_TRUE(send_other().duplicate);
}

TEST_F(Window, WrittenButNotConfirmedWhenTheOwnerDies_TheRepeatFindsIt) {
  begin_with(3, kWindow);
  replicate();
  put("a1");
  // The followers store the record, and the owner does not hear of it.
  for (const int follower : {1, 3}) c.net.block(c.machine(follower).id(), c.machine(2).id());
  const auto outcome = std::make_shared<std::optional<Result<std::vector<Placement>>>>();
  c.running(2).tasks.spawn("send", keep(c.broker(2).send(make({"a2"})), outcome));
  c.sim.run_for(100ms);
  ASSERT_FALSE(*outcome);
  c.machine(2).kill(sim::Machine::Kill::power_cut);
  Result<std::vector<Placement>> repeat = attempt({"a2"});
  for (int n = 0; n < 5 && !repeat; ++n) repeat = attempt({"a2"});
  EXPECT_TRUE(repeat.value()[0].duplicate);
  EXPECT_THAT(stored(parent), ElementsAre("a1", "a2"));
}

TEST_F(Window, PartitionCannotCommit_TheSendFailsSoonAndNothingArrivesLater) {
  begin_with(3, kWindow);
  put("a1");
  restart(2, false, [&] {
    const Nanos began = c.sim.now();
    const Error error = attempt({"a2"}).error();
    EXPECT_EQ(error.code(), Errc::unknown_outcome);
    EXPECT_THAT(error.text(), HasSubstr("repeat the request with the same ids"));
    EXPECT_LT(c.sim.now() - began, 6s);
  });
  c.sim.run_for(30s);
  EXPECT_THAT(stored(parent), ElementsAre("a1"));
  EXPECT_FALSE(put("a2").duplicate);
}

TEST_F(Window, MemoryIsUsedUp_NewIdsAreRefusedUntilOldOnesExpire) {
  configure = [](Config& config) { config.storage.ordering_memory_bytes = 1U << 20U; };
  begin_with(1, kWindow);
  ASSERT_TRUE(attempt(numbered('a', 12'288)));
  EXPECT_EQ(c.running(1).node.partitions().id_memory().used, 768U << 10U);
  const Error error = attempt({"b1"}).error();
  EXPECT_TRUE(error.has(reasons::kDeduplicationFull));
  EXPECT_THAT(error.text(), HasSubstr("storage.ordering_memory_bytes"));
  EXPECT_TRUE(put("a0").duplicate) << "no id is forgotten early, and a repeat needs no room";
  c.sim.run_for(302s);
  EXPECT_EQ(c.running(1).node.partitions().id_memory().used, 0u);
  EXPECT_FALSE(put("b1").duplicate);
}

TEST_F(Window, OutageOutlastsIt_ItBeginsWithTheCommitAlsoForTheNextOwner) {
  begin_with(3, {.window_ms = 30'000});
  replicate();
  put("a1");
  cut_off(1);
  cut_off(3);
  for (int n = 0; n < 8; ++n) ASSERT_FALSE(attempt({"a2"}, 2));
  c.net.heal();
  c.sim.run_for(10s);
  EXPECT_TRUE(put("a2").duplicate);
  EXPECT_FALSE(put("a1").duplicate);
  lose_owner();
  EXPECT_TRUE(put("a2").duplicate);
  c.sim.run_for(30s);
  EXPECT_FALSE(put("a2").duplicate);
}

TEST_F(Window, OwnerChangesAfterIt_ItDoesNotBeginAgain) {
  begin_with(3, {.window_ms = 30'000});
  const auto put_and_wait = [&] {
    EXPECT_FALSE(put("a1").duplicate);
    c.sim.run_for(31s);
  };
  put_and_wait();
  through_every_change(put_and_wait);
}

TEST_F(Window, OwnerDiesAtOnceAndNoRequestComes_ItStillEnds) {
  begin_with(3, {.window_ms = 30'000});
  replicate();
  put("a1", 2);
  lose_owner();
  c.sim.run_for(35s);
  EXPECT_FALSE(put("a1").duplicate);
}

TEST_F(Window, PurgeForgetsTheIds_TheyStayForgottenAndNewOnesCount) {
  begin_with(3, {.window_ms = kWindowMillisMax});
  ASSERT_TRUE(attempt(numbered('a', 10)));
  ASSERT_TRUE(c.on(1, queues().purge(row_of(parent), {.forgets_ids = true})));
  int n = 0;
  const auto check = [&] {
    EXPECT_FALSE(put(cat('a', n++)).duplicate);
    EXPECT_TRUE(put("a0").duplicate);
  };
  check();
  through_every_change(check);
}

TEST_F(Window, RetentionIsShorter_ItEndsDeliveriesUnderSteadyTrafficAndKeepsTheIds) {
  begin_with(1, kOrdered, 60'000);
  for (const std::string& text : numbered('a', 100)) {
    put(text);
    c.sim.run_for(1s);
  }
  EXPECT_THAT(take(parent, 1000, 1s).size(), testing::AllOf(testing::Ge(58u), testing::Le(70u)));
  restart(1, false);
  c.sim.run_for(70s);
  EXPECT_THAT(take(parent), IsEmpty());
  EXPECT_TRUE(put("a0").duplicate);
}

TEST_F(Window, CopiesHaveHalfOfTheIds_TheyWaitAndProducesGetTheRest) {
  const Topic child = begin_with_little_memory();
  for (int n = 0; n < 9; ++n) accept(parent, 1000);
  c.sim.run_for(20s);
  restart(1, true);
  c.sim.run_for(20s);
  EXPECT_LE(progress(child).backlog, 6'144u);
  parent = create("direct", kOrdered);
  EXPECT_TRUE(attempt(numbered('a', 6'144)));
  c.sim.run_for(11min);
  EXPECT_EQ(progress(child).backlog, 9'000u);
}

TEST_F(Window, BatchOfCopiesExceedsTheRoom_TheCopiesFillItAndNoneIsStoredTwice) {
  const Topic child = begin_with_little_memory();
  script.refuse = [](const TopicPartition&) { return true; };
  for (int n = 0; n < 14; ++n) accept(parent, 1000);
  script.refuse = nullptr;
  for (const std::uint64_t copied : {6'144, 12'288, 14'000}) {
    c.sim.run_for(20s);
    EXPECT_EQ(progress(child).backlog, copied);
    restart(1, false);
    c.sim.run_for(290s);
  }
}

TEST_F(Window, ProducesLeaveLittleRoomOnAnotherNode_TheCopiesFillIt) {
  const Topic child = begin_with_little_memory(3);
  const Topic source = std::exchange(parent, child);
  place(child, 3);
  ASSERT_TRUE(attempt(numbered('a', 9'000)));
  accept(source, 4'000);
  c.sim.run_for(20s);
  ASSERT_NE(owner_of(c, child), owner_of(c, source));
  EXPECT_EQ(progress(child).backlog, 12'288u);
}

TEST_F(Window, ProducersIdHasTheFormOfACopys_ItDoesNotUseTheShareOfCopies) {
  const Topic child = begin_with_little_memory();
  accept(parent, 10);
  c.sim.run_for(2s);
  parent = child;
  Texts uuids;
  for (std::uint64_t n = 0; n < 7'000; ++n)
    uuids.push_back(
        to_string(derived_id(Incarnation(1), PartitionId(0), Offset(n), UnixMillis(0))));
  const auto copied_ids = [&] {
    return c.running(1).node.partitions().copied_id_memory().used / 64;
  };
  EXPECT_TRUE(attempt(uuids));
  EXPECT_EQ(copied_ids(), 10u);
  restart(1, true);
  EXPECT_TRUE(put(uuids[0]).duplicate);
  EXPECT_EQ(copied_ids(), 10u);
}

TEST_F(Window, ChildAlsoGetsDeadLettersAndARedrive_NoneIsTakenForItsCopy) {
  begin_with(1, kOrdered);
  const Topic child =
      c.on(1, c.broker(1).create_child({spec_of("review", kWindow), link()})).value();
  set(parent, &metastore::TopicPatch::retries, metastore::RetryPatch{{}, 1, "review"});
  ASSERT_TRUE(attempt({"a1", "b1"}));
  catch_up();
  ASSERT_TRUE(settle(parent, take(parent, 1).at(0), SettleMode::reject));
  c.sim.run_for(2s);
  ASSERT_TRUE(c.on(1, queues().start_redrive(row_of(parent), {"review"})));
  c.sim.run_for(2s);
  EXPECT_THAT(stored(child), ElementsAre("a1", "b1", "a1", "b1"));
}

TEST_F(Window, SourceOfAMoveDies_TheCopyIsNotPromotedWithoutAnOperator) {
  begin_with(3, {.window_ms = 3'600'000});
  put("a1");
  order_move(c, parent, 3);
  wait_until([&] { return !segments_in(c.machine(3), "/.moves/").empty(); });
  c.sim.run_for(1ms);
  restart(2, false, [&] {
    c.sim.run_for(5min);
    EXPECT_EQ(owner_of(c, parent), 2);
  });
  wait_until([&] { return owner_of(c, parent) == 3; });
  EXPECT_TRUE(put("a1").duplicate);
}

TEST_F(Window, OneIdAWindowApart_BothReachTheChildThatCopiesThemTogether) {
  begin_with(1, {.window_ms = 30'000});
  const Topic child =
      c.on(1, c.broker(1).create_child({spec_of("audit", kOrdered), link()})).value();
  script.refuse = [](const TopicPartition&) { return true; };
  put("a1");
  c.sim.run_for(35s);
  put("a1");
  script.refuse = nullptr;
  script.answers_to_lose = 1;
  catch_up();
  EXPECT_THAT(stored(child), ElementsAre("a1", "a1"));
}

class TieredWindow : public StoreSafety {
 protected:
  // Gives a tiered topic with this window 200 messages, of which most are uploaded.
  void fill(std::int64_t window_ms) {
    metastore::TopicSpec spec = topic_spec("t", 1);
    spec.ordering = {.window_ms = window_ms, .ordered = true};
    spec.replication_factor = copies;
    topic = on(1, broker(1).create_topic(spec)).value();
    ASSERT_TRUE(alter(1000));
    for (const std::string& text : texts) put(text);
    sim.run_for(20s);
    ASSERT_GT(objects().size(), 1u);
  }
  Result<std::vector<Placement>> attempt(const std::string& text) {
    return on(1, broker(1).send(messages_of(topic, {text}, machine(1).clock().wall_millis(), ids)));
  }
  Placement put(const std::string& text) { return attempt(text).value()[0]; }

  const Texts texts = numbered('a', 200);
  std::uint32_t copies = 3;
  MessageIdSource ids{3, 4};
};

TEST_F(TieredWindow, AdoptedTopic_KnowsTheIdsInTheStoreAndWaitsForThem) {
  fill(3'600'000);
  const std::uint64_t uploaded = row().remote.end.value();
  restore(Backup(4));
  sim.run_for(10s);
  ASSERT_EQ(adopt(false).value().topic.value().outcome, "adopted");
  sim.run_for(10s);
  bucket.faults.down = true;
  restart_all();
  EXPECT_FALSE(attempt("a0"));
  bucket.faults.down = false;
  sim.run_for(30s);
  for (std::size_t n = 0; n < texts.size(); ++n)
    ASSERT_EQ(put(texts[n]).duplicate, n < uploaded) << n;
}

TEST_F(TieredWindow, WindowIsOnTheNodes_ANewOwnerNeedsNoStore) {
  fill(60'000);
  sim.run_for(11min);  // until the last segment has left
  put("b0");
  bucket.faults.down = true;
  restart_all();
  EXPECT_TRUE(put("b0").duplicate);
  EXPECT_FALSE(put("a199").duplicate);
}

TEST_F(TieredWindow, ShortLocalRetention_KeepsTheWindowOnTheNodeAndOrderInTheStore) {
  copies = 1;
  fill(60'000);
  const int owner = owner_of(*this, topic);
  restart(owner);
  EXPECT_TRUE(put("a0").duplicate);
  ASSERT_TRUE(sim.run_until([&] { return local(owner).size() == 1; }, 5min));

  Texts delivered;
  for (int round = 0; round < 100 && delivered.size() < texts.size(); ++round) {
    const auto got = on(1, broker(1).consume({topic.name, topic.incarnation, {}, 30, 5s}));
    for (const api::LeasedMessage& message : got.value()) {
      delivered.push_back(message.record.payload);
      ASSERT_TRUE(on(1, broker(1).settle("t", topic.incarnation, message.handle, SettleMode::ack)));
    }
  }
  EXPECT_EQ(delivered, texts);
}

// ---- order -------------------------------------------------------------------------------------

using InOrder = OrderedTest;

TEST_F(InOrder, KeyWithALease_WaitsWhileOthersGoOn) {
  begin_with(1, kOrdered);
  ASSERT_TRUE(attempt({"a1", "a2", "b1", "a3", "b2"}));
  const auto first = take(parent, 1);
  EXPECT_THAT(texts_of(first), ElementsAre("a1"));
  EXPECT_THAT(texts_of(take(parent)), ElementsAre("b1", "b2"));
  EXPECT_THAT(take(parent), IsEmpty());
  ASSERT_TRUE(settle(parent, first.at(0), SettleMode::nack));
  const auto batch = take(parent, 2);
  ASSERT_THAT(texts_of(batch), ElementsAre("a1", "a2"));
  ASSERT_TRUE(settle(parent, batch[0], SettleMode::ack));
  EXPECT_THAT(take(parent), IsEmpty());
  ASSERT_TRUE(settle(parent, batch[1], SettleMode::ack));
  EXPECT_THAT(texts_of(take(parent)), ElementsAre("a3"));
}

TEST_F(InOrder, LongPoll_WakesWhenAnAckUnlocksAKey) {
  begin_with(3, kOrdered);
  ASSERT_TRUE(attempt({"a1", "a2"}));
  const auto first = take(parent, 1);
  const auto got = std::make_shared<std::optional<Result<std::vector<api::LeasedMessage>>>>();
  c.running(3).tasks.spawn(
      "poll", keep(c.broker(3).consume({parent.name, parent.incarnation, {}, 10, 20s}), got));
  c.sim.run_for(2s);
  ASSERT_FALSE(*got);
  ack_all(parent, first);
  c.sim.run_for(100ms);
  ASSERT_TRUE(*got);
  EXPECT_THAT(texts_of((*got)->value()), ElementsAre("a2"));
}

TEST_F(InOrder, KeyWithALargeBacklog_BlocksNoOther) {
  begin_with(1, kOrdered);
  set(parent, &metastore::TopicPatch::max_acked_ahead_per_partition, 1);
  ASSERT_TRUE(attempt(numbered('a', 20'000)));
  ASSERT_EQ(take(parent, 1).size(), 1u);
  for (const std::string& text : numbered('b', 5)) {
    put(text);
    const auto got = take(parent);
    ASSERT_THAT(texts_of(got), ElementsAre(text));
    ack_all(parent, got);
  }
}

TEST_F(InOrder, LargeBacklogAndDelaysOfAnotherKey_AllMessagesBehindAKeyAreCounted) {
  begin_with(1, kOrdered);
  ASSERT_TRUE(attempt(numbered('a', 20'001)));
  put("b");
  ASSERT_TRUE(c.on(1, c.broker(1).send(make(numbered('b', 500), 1h))));
  ASSERT_EQ(take(parent, 1).size(), 1u);
  const auto open = c.running(1).node.partitions().find_open({parent.name, PartitionId(0)});
  ASSERT_TRUE(c.on(1, open->delivery->read_keys(open->log->hwm(), delivery::KeyReader::observer,
                                                Deadline::after(c.machine(1).env(), 1min))));
  EXPECT_EQ(open->delivery->behind_keys(), 20'000u);
}

TEST_F(InOrder, MemoryForKeysIsUsedUp_TheLimitIsNamedAndDeliveryGoesOn) {
  configure = [](Config& config) { config.storage.ordering_memory_bytes = 1U << 20U; };
  begin_with(1, {.window_ms = 30'000, .ordered = true});
  for (int round = 0; round < 3; ++round, c.sim.run_for(35s))
    ASSERT_TRUE(attempt(numbered('a', 10'000)));
  put("b1");
  auto held = take(parent, 1);
  EXPECT_THAT(take(parent), IsEmpty());
  EXPECT_EQ(limits, static_cast<DeliveryLimits>(DeliveryLimit::waiting));
  for (int round = 0; round < 400 && !held.empty() && held.back().record.key != "b"; ++round) {
    ack_all(parent, held);
    held = take(parent, 50);
    if (const auto other = take(parent, 1); !other.empty()) held = other;
  }
  EXPECT_THAT(texts_of(held), ::testing::Contains("b1"));
}

TEST_F(InOrder, LeasesAndAcks_SurviveEveryChange) {
  begin_with(3, kOrdered);
  ASSERT_TRUE(attempt(numbered('a', 8)));
  auto held = take(parent, 1);
  int next = 1;
  through_every_change([&] {
    ASSERT_THAT(take(parent), IsEmpty());
    ack_all(parent, held);
    held = take(parent, 1);
    ASSERT_THAT(texts_of(held), ElementsAre(cat('a', next++)));
    EXPECT_EQ(held[0].delivery_count, 1u);
  });
}

TEST_F(InOrder, LeaseOfARepeatedAttempt_IsNotReleasedByTheFirstRequest) {
  begin_with(1, kOrdered);
  put("a1");
  api::ConsumeRequest request{parent.name, parent.incarnation, {}, 10};
  request.attempt.id = 7;
  const auto consume = [&] { return c.on(1, c.broker(1).consume(request)).value(); };
  ASSERT_TRUE(settle(parent, consume().at(0), SettleMode::release));
  const auto first = consume();
  EXPECT_EQ(consume().at(0).handle, first.at(0).handle);
  EXPECT_FALSE(settle(parent, first[0], SettleMode::release));
  EXPECT_THAT(take(parent), IsEmpty());
  ack_all(parent, first);
}

TEST_F(InOrder, AttemptIsRepeatedDuringAMove_ItGetsItsMessages) {
  begin_with(3, kOrdered);
  put("a1");
  api::ConsumeRequest request{parent.name, parent.incarnation, {}, 10};
  request.attempt.id = 7;
  const auto consume = [&] { return texts_of(c.on(1, c.broker(1).consume(request)).value()); };
  for (const char* to : {"n3", "n2"}) {
    ASSERT_TRUE(c.on(1, c.admin(1).start_move({{parent.name, PartitionId(0)}, to, {}})));
    for (int i = 0; i < 100; ++i) {
      ASSERT_THAT(consume(), ElementsAre("a1")) << to << ", " << i;
      c.sim.run_for(30ms);
    }
    ASSERT_EQ(row(parent).owner_node, to);
    replicate();
  }
}

TEST_F(InOrder, AttemptIsRepeatedAtANodeThatLags_ItGetsItsMessages) {
  begin_with(3, kOrdered);
  put("a1");
  const auto leader = [&] { return c.running(2).node.metastore().leader().node; };
  while (leader() == "n1") restart(1, true);
  replicate();
  ASSERT_EQ(owner_of(c, parent), 2);
  api::ConsumeRequest request{parent.name, parent.incarnation, {}, 10};
  request.attempt.id = 7;
  const auto consume = [&] { return texts_of(c.on(1, c.broker(1).consume(request)).value()); };
  ASSERT_THAT(consume(), ElementsAre("a1"));
  sim::SimFs& disk = c.machine(1).disk();
  disk.set_watch([&disk](sim::FsCall, const std::string& path) {
    disk.faults.sync_latency = path.starts_with("/data/metastore") ? 300ms : 0ms;
  });
  ASSERT_TRUE(c.on(2, c.admin(2).start_move({{parent.name, PartitionId(0)}, "n3", {}})));
  const auto owner_for = [&](int node) {
    return c.broker(node).view()->assignment(parent.name, PartitionId(0))->owner_node;
  };
  while (owner_for(2) != "n3") c.sim.run_for(1ms);
  ASSERT_EQ(owner_for(1), "n2");
  EXPECT_THAT(consume(), ElementsAre("a1"));
}

// An attempt holds a message of each of two partitions on node 2. A third partition has one ready.
class SplitAttempt : public QueueTest {
 protected:
  void SetUp() override {
    begin(3);
    metastore::TopicSpec spec = topic_spec("fifo", 6);
    spec.ordering = kOrdered;
    spec.replication_factor = 3;
    topic = c.on(1, c.broker(1).create_topic(spec)).value();
    c.sim.run_for(2s);
    for (std::uint32_t p = 0; p < topic.partitions; ++p) owned[owner(p)].push_back(p);
    ASSERT_EQ(owned["n2"].size(), 2U);
    store(owned["n2"][0], "p0");
    store(owned["n2"][1], "p1");
    request = {topic.name, topic.incarnation, {}, 10};
    request.attempt.id = 7;
    ASSERT_THAT(repeat(), ::testing::UnorderedElementsAre("p0", "p1"));
    store(owned["n3"].at(0), "p2");
    // A change of owner then takes long enough for a repeat to meet it.
    for (const int node : {1, 2, 3}) {
      sim::SimFs& disk = c.machine(node).disk();
      disk.set_watch([&disk](sim::FsCall, const std::string& path) {
        disk.faults.sync_latency = path.starts_with("/data/metastore") ? 200ms : 0ms;
      });
    }
  }
  std::string owner(std::uint32_t partition) {
    return row_of(topic)->assignments[partition].owner_node;
  }
  void store(std::uint32_t partition, const std::string& text) {
    CommitBatch batch;
    batch.incarnation = topic.incarnation;
    const UnixMillis now = c.machine(1).clock().wall_millis();
    batch.records.push_back({Sequence(1), messages_of(topic, {text}, now, id_source).front()});
    auto& target = dynamic_cast<dispatch::CommitTarget&>(c.broker(1));
    ASSERT_TRUE(c.on(1, target.commit({topic.name, PartitionId(partition)}, std::move(batch))));
  }
  Texts repeat() { return texts_of(c.on(1, c.broker(1).consume(request)).value()); }

  Topic topic;
  std::map<std::string, std::vector<std::uint32_t>> owned;
  MessageIdSource id_source{9, 9};
  api::ConsumeRequest request;
};

TEST_F(SplitAttempt, OnePartitionMoves_EveryRepeatGetsAllOfItsMessages) {
  const std::uint32_t moved = owned["n2"][1];
  ASSERT_TRUE(c.on(1, c.admin(1).start_move({{topic.name, PartitionId(moved)}, "n1", {}})));
  for (int i = 0; i < 100; ++i) {
    ASSERT_THAT(repeat(), ::testing::UnorderedElementsAre("p0", "p1")) << i;
    c.sim.run_for(30ms);
  }
  EXPECT_EQ(owner(moved), "n1");
}

TEST_F(SplitAttempt, ItsOwnerExits_TheRepeatWaitsInsteadOfTakingOtherMessages) {
  c.machine(2).kill(sim::Machine::Kill::process_exit);
  c.sim.run_for(20ms);  // its connections are closed, and it has yet to be replaced
  EXPECT_THAT(repeat(), ::testing::UnorderedElementsAre("p0", "p1"));
}

TEST_F(SplitAttempt, TwoOwnersExitInTurn_TheRepeatOfAFullBatchWaitsForBoth) {
  request.max = 2;
  const Nanos began = c.sim.now();
  c.machine(2).kill(sim::Machine::Kill::process_exit);
  c.sim.run_for(20ms);
  ASSERT_THAT(repeat(), ::testing::UnorderedElementsAre("p0", "p1"));
  c.machine(2).boot();
  c.sim.run_for(began + 9s - c.sim.now());
  ASSERT_TRUE(owner(owned["n2"][0]) == "n3" || owner(owned["n2"][1]) == "n3");
  c.machine(3).kill(sim::Machine::Kill::process_exit);
  c.sim.run_for(20ms);
  EXPECT_THAT(repeat(), ::testing::UnorderedElementsAre("p0", "p1"));
}

TEST_F(SplitAttempt, AnOwnerStaysOutOfReach_OnlyTheFirstAttemptWaitsForIt) {
  for (const int node : {2, 3}) c.machine(node).kill(sim::Machine::Kill::process_exit);
  c.sim.run_for(20ms);
  const auto time_of_new_attempt = [&] {
    ++request.attempt.id;
    const Nanos began = c.sim.now();
    (void)c.on(1, c.broker(1).consume(request));
    return c.sim.now() - began;
  };
  const Nanos first = time_of_new_attempt();
  EXPECT_GE(first, 5s);
  EXPECT_LT(time_of_new_attempt(), first - 4s);
}

TEST_F(InOrder, StoredLease_RunsOutAndCountsAsADelivery) {
  begin_with(1, kOrdered);
  put("a1");
  ASSERT_EQ(take(parent, 1, 20s).size(), 1u);
  restart(1, false);
  EXPECT_THAT(take(parent), IsEmpty());
  c.sim.run_for(20s);
  EXPECT_EQ(take(parent).at(0).delivery_count, 2u);
}

TEST_F(InOrder, FirstOfABatchIsReleased_ItWaitsForTheSecondEvenAfterARestart) {
  options.log.frame_raw_bytes = 100;
  begin_with(1, kOrdered);
  ASSERT_TRUE(attempt({"a1"}));
  ASSERT_TRUE(attempt(numbered('b', 3000)));
  const auto one = take(parent, 2);
  ASSERT_THAT(texts_of(one), ElementsAre("a1", "b0"));
  ASSERT_TRUE(attempt({"a2"}));
  ASSERT_THAT(take(parent), IsEmpty());
  ASSERT_TRUE(settle(parent, one[0], SettleMode::release));
  const auto both = take(parent);
  ASSERT_THAT(texts_of(both), ElementsAre("a1", "a2"));
  ASSERT_TRUE(settle(parent, both[0], SettleMode::release));
  restart(1, false);
  EXPECT_THAT(take(parent), IsEmpty());
  ASSERT_TRUE(settle(parent, both[1], SettleMode::release));
  EXPECT_THAT(texts_of(take(parent)), ElementsAre("a1", "a2"));
}

TEST_F(InOrder, AllNodesLosePowerAndTheOwnerStaysAway_TheLeaseHolds) {
  begin_with(3, kOrdered);
  replicate();
  put("a1");
  const auto held = take(parent);
  for (const int node : {1, 2, 3}) c.machine(node).kill(sim::Machine::Kill::power_cut);
  for (const int node : {1, 3}) c.machine(node).boot();
  wait_until([&] { return c.ready(1) && owner_of(c, parent) != 2; });
  c.sim.run_for(5s);
  EXPECT_THAT(take(parent), IsEmpty());
  ack_all(parent, held);
}

TEST_F(InOrder, OwnerIsCutOff_ItLeasesAndSettlesNothing) {
  begin_with(3, kOrdered);
  replicate();
  ASSERT_TRUE(attempt({"a1", "b1"}));
  const auto held = take(parent, 1);
  cut_off(2);
  const auto got = c.on(2, c.broker(2).consume({parent.name, parent.incarnation, {}, 10, 0s}));
  EXPECT_TRUE(!got || got.value().empty());
  for (int n = 0; n < 2; ++n) {
    const Result<void> acked = ack_at(2, held.at(0));
    ASSERT_FALSE(acked);
    EXPECT_NE(acked.error().code(), Errc::gone);
  }
  wait_until([&] { return owner_of(c, parent) != 2; });
  c.sim.run_for(5s);
  EXPECT_THAT(texts_of(take(parent)), ElementsAre("b1"));
  ack_all(parent, held);
}

TEST_F(InOrder, AckReachesNoFollower_ItsRepeatIsNotToldThatItIsAcked) {
  begin_with(3, kOrdered);
  replicate();
  put("a1");
  const auto held = take(parent);
  cut_off(2);
  const auto first = std::make_shared<std::optional<Result<void>>>();
  c.running(2).tasks.spawn("ack", keep(c.broker(2).settle(parent.name, parent.incarnation,
                                                          held.at(0).handle, SettleMode::ack),
                                       first));
  c.sim.run_for(20ms);
  EXPECT_FALSE(is_already_acked(ack_at(2, held[0]).error()));
}

TEST_F(InOrder, JournalOfTheOwnerIsDamaged_AFollowersLeasesAreUsed) {
  begin_with(3, kOrdered);
  replicate();
  put("a1");
  const auto held = take(parent);
  for (const int node : {1, 2, 3}) c.machine(node).kill(sim::Machine::Kill::power_cut);
  int damaged = 0;
  for (const std::string& path : c.machine(2).disk().all_paths()) {
    if (path.ends_with(delivery::kLeasesFileName))
      damaged += c.machine(2).disk().corrupt(path, 10, std::byte{1}) ? 1 : 0;
  }
  ASSERT_EQ(damaged, 1);
  for (const int node : {1, 2, 3}) c.machine(node).boot();
  wait_until([&] { return c.all_ready(); });
  c.sim.run_for(10s);
  EXPECT_THAT(take(parent), IsEmpty());
  ack_all(parent, held);
}

TEST_F(InOrder, JournalsOfTheSuccessorsAreCut_TheyWaitForTheOldOwner) {
  begin_with(3, kOrdered);
  set(parent, &metastore::TopicPatch::replication_factor, 2u);
  wait_until([&] { return row(parent).in_sync.size() == 2 && !row(parent).moving(); });
  put("a1");
  c.sim.run_for(2s);
  const std::string path = "/data/topics/payments/p00000/consumer.leases";
  sim::SimFs& disk = c.machine(row(parent).replica_on("n1") != nullptr ? 1 : 3).disk();
  const Bytes before = disk.seen_bytes(path).value();
  const auto held = take(parent);
  ASSERT_TRUE(replace_file(disk, path, before));
  restart(2, false, [&] {
    c.sim.run_for(1min);
    const auto got = c.on(1, c.broker(1).consume({parent.name, parent.incarnation, {}, 10}));
    EXPECT_TRUE(!got || got.value().empty());
    c.sim.run_for(1min);
  });
  c.sim.run_for(5s);
  EXPECT_THAT(take(parent), IsEmpty());
  ack_all(parent, held);
}

TEST_F(InOrder, FollowersAreDownForLongerThanALease_ItsHolderKeepsIt) {
  begin_with(3, kOrdered);
  replicate();
  put("a1");
  const auto held = take(parent, 1, 10s);
  for (const int node : {1, 3}) c.machine(node).kill(sim::Machine::Kill::process_exit);
  const auto extend = [&] {
    return c.on(2, c.broker(2).settle(parent.name, parent.incarnation, held.at(0).handle,
                                      SettleMode::extend));
  };
  ASSERT_FALSE(attempt({"b1"}, 2));
  ASSERT_FALSE(extend());
  c.sim.run_for(20s);
  for (const int node : {1, 3}) c.machine(node).boot();
  wait_until([&] { return c.all_ready(); });
  c.sim.run_for(2s);
  EXPECT_TRUE(extend());
}

TEST_F(InOrder, BatchRunsOutBeforeANewOwnerHasScanned_OnlyItsFirstHasFailed) {
  begin_with(1, kOrdered);
  ASSERT_TRUE(attempt({"a1", "a2"}));
  ASSERT_EQ(take(parent, 2, 5s).size(), 2u);
  restart(1, false);
  ASSERT_EQ(progress(parent).in_flight, 2u);
  c.sim.run_for(40s);  // the owner first waits for a consumer
  const auto again = take(parent);
  EXPECT_EQ(again.at(0).delivery_count, 2u);
  EXPECT_EQ(again.at(1).delivery_count, 1u);
  EXPECT_EQ(again.at(1).uncounted_receives, 1u);
}

TEST_F(InOrder, DelayOrBackoff_HoldsBackOnlyItsKey) {
  begin_with(1, kOrdered);
  ASSERT_TRUE(c.on(1, c.broker(1).send(make({"a1"}, 60s))));
  ASSERT_TRUE(attempt({"a2", "b1", "b2", "c1"}));
  const auto first = take(parent, 1);
  ASSERT_THAT(texts_of(first), ElementsAre("b1"));
  ASSERT_TRUE(settle(parent, first[0], {SettleMode::nack, 30s}));
  EXPECT_THAT(texts_of(take(parent)), ElementsAre("c1"));
  restart(1, true);
  EXPECT_THAT(take(parent), IsEmpty());
  c.sim.run_for(30s);
  EXPECT_THAT(texts_of(take(parent)), ElementsAre("b1", "b2"));
  c.sim.run_for(30s);
  EXPECT_THAT(texts_of(take(parent)), ElementsAre("a1", "a2"));
}

TEST_F(InOrder, DeadLetter_FreesItsKeyOnceItIsStoredAndReturnsAtTheEnd) {
  begin_with(3, kOrdered);
  const Topic dead = create("dead", kOrdered);
  place(dead, 3);
  set(parent, &metastore::TopicPatch::retries, metastore::RetryPatch{{}, 1, "dead"});
  ASSERT_TRUE(attempt({"a1", "a2"}));
  restart(3, true, [&] {
    ASSERT_TRUE(settle(parent, take(parent, 1).at(0), SettleMode::nack));
    c.sim.run_for(2s);
    EXPECT_THAT(take(parent), IsEmpty());
  });
  c.sim.run_for(15s);
  EXPECT_EQ(progress(parent).backlog, 1u);
  EXPECT_THAT(stored(dead), ElementsAre("a1"));
  ASSERT_TRUE(c.on(1, queues().start_redrive(row_of(dead), {})));
  wait_until([&] { return !row_of(dead)->topic.redrives.back().running(); });
  EXPECT_THAT(texts_of(take(parent)), ElementsAre("a2", "a1"));
}

TEST_F(InOrder, MessageThatKillsItsWorker_TakesNoOtherOfItsBatchToTheDeadLetters) {
  begin_with(1, kOrdered);
  const Topic dead = create("dead", kOrdered);
  set(parent, &metastore::TopicPatch::retries, metastore::RetryPatch{{}, 2, "dead"});
  ASSERT_TRUE(attempt({"a1", "a2", "a3"}));
  ASSERT_THAT(texts_of(take(parent, 10, 1s)), ElementsAre("a1", "a2", "a3"));
  c.sim.run_for(5s);
  const auto again = take(parent);
  for (const std::size_t n : {2, 0, 1}) ASSERT_TRUE(settle(parent, again.at(n), SettleMode::nack));
  c.sim.run_for(5s);
  EXPECT_THAT(stored(dead), ElementsAre("a1"));
  const auto rest = take(parent);
  ASSERT_THAT(texts_of(rest), ElementsAre("a2", "a3"));
  EXPECT_EQ(rest[0].delivery_count, 1u);
}

TEST_F(InOrder, Redrive_LeavesWhatFollowsALeasedMessageOfItsKey) {
  begin_with(1, kOrdered);
  const Topic other = create("other", kOrdered);
  ASSERT_TRUE(attempt({"a1", "b1", "a2", "b2"}));
  ASSERT_EQ(take(parent, 1).size(), 1u);
  ASSERT_TRUE(c.on(1, queues().start_redrive(row_of(parent), {"other", 0, 1})));
  wait_until([&] { return !row_of(parent)->topic.redrives.back().running(); });
  EXPECT_THAT(stored(other), ElementsAre("b1", "b2"));
  EXPECT_EQ(row_of(parent)->topic.redrives.back().tally.skipped, 2u);
}

TEST_F(InOrder, RestOfABatchIsNackedAfterItsFirstHasGone_NoneOfItLosesADelivery) {
  begin_with(3, kOrdered);
  const Topic dead = create("dead", kOrdered);
  place(dead, 1);
  set(parent, &metastore::TopicPatch::retries, metastore::RetryPatch{{}, 1, "dead"});
  ASSERT_TRUE(attempt({"a1", "a2", "a3"}));
  const auto batch = take(parent, 10, 1h);
  ASSERT_TRUE(settle(parent, batch.at(0), SettleMode::nack));
  through_every_change([] {});
  for (const std::size_t n : {1, 2}) ASSERT_TRUE(settle(parent, batch.at(n), SettleMode::nack));
  // After an ack, the next message is the one that has failed.
  const auto rest = take(parent);
  ASSERT_THAT(texts_of(rest), ElementsAre("a2", "a3"));
  ASSERT_TRUE(settle(parent, rest[0], SettleMode::ack));
  ASSERT_TRUE(settle(parent, rest[1], SettleMode::nack));
  c.sim.run_for(5s);
  EXPECT_THAT(stored(dead), ElementsAre("a1", "a3"));
}

TEST_F(InOrder, RedriveByIds_PassesOnlyReadyMessagesThatItDoesNotName) {
  begin_with(1, kOrdered);
  const Topic other = create("other", kOrdered);
  ASSERT_TRUE(c.on(1, c.broker(1).send(make({"d1"}, 1h))));
  const auto places = attempt({"a1", "e1", "b1", "b2", "e2", "d2", "b3", "b4", "a2"}).value();
  const auto first = take(parent, 1);
  ASSERT_THAT(texts_of(take(parent, 1)), ElementsAre("e1"));
  messages::RedriveRequest request{"other", 0, 1};
  for (const std::size_t n : {0, 3, 4, 5, 6, 7, 8}) request.ids.push_back(places[n].id);
  ASSERT_TRUE(c.on(1, queues().start_redrive(row_of(parent), request)));
  c.sim.run_for(500ms);
  ASSERT_TRUE(settle(parent, first.at(0), SettleMode::release));
  restart(1, true);
  wait_until([&] { return !row_of(parent)->topic.redrives.back().running(); });
  EXPECT_THAT(stored(other), ElementsAre("b2", "b3", "b4"));
}

TEST_F(InOrder, LargeMessages_ABatchIsStillFilledFromOneKey) {
  begin_with(1, kOrdered);
  for (const char* text : {"a1", "b1", "c1", "a2", "b2", "c2", "a3", "c3"}) {
    Message large = *make({text})[0];
    large.payload = std::string(1'000'000, 'x');
    ASSERT_TRUE(c.on(1, c.broker(1).send({std::make_shared<const Message>(large)})));
  }
  std::string keys;
  for (const api::LeasedMessage& message : take(parent, 3)) keys += message.record.key;
  EXPECT_EQ(keys, "aaa");
  // A response that its size cuts short leaves the other keys free.
  api::ConsumeRequest request{parent.name, parent.incarnation, {}, 10};
  request.bytes_max = 2'000'000;
  const auto cut = c.on(1, c.broker(1).consume(request)).value();
  EXPECT_EQ(cut.at(0).record.key + cut.at(1).record.key, "bb");
}

TEST_F(InOrder, RedriveRefusesACopy_TheDeadLetterBehindItStillReturns) {
  begin_with(1, kOrdered);
  const Topic child =
      c.on(1, c.broker(1).create_child({spec_of("review", kOrdered), link()})).value();
  set(parent, &metastore::TopicPatch::retries, metastore::RetryPatch{{}, 1, "review"});
  put("a1");
  catch_up();
  ASSERT_TRUE(settle(parent, take(parent).at(0), SettleMode::reject));
  c.sim.run_for(2s);
  ASSERT_TRUE(c.on(1, queues().start_redrive(row_of(child), {"", 0, 1})));
  c.sim.run_for(5s);
  EXPECT_THAT(texts_of(take(parent)), ElementsAre("a1"));
}

TEST_F(InOrder, PauseAndActionsOnOneMessage_KeepTheOrder) {
  begin_with(3, kOrdered);
  replicate();
  const std::vector<Placement> places = attempt({"a1", "a2", "a3"}).value();
  set(parent, &metastore::TopicPatch::paused, true);
  EXPECT_THAT(take(parent), IsEmpty());
  ASSERT_TRUE(c.on(1, queues().change(row_of(parent), {places[0].id}, std::nullopt)));
  ASSERT_TRUE(c.on(1, queues().change(row_of(parent), {places[1].id}, 60s)));
  set(parent, &metastore::TopicPatch::paused, false);
  lose_owner();
  EXPECT_THAT(take(parent), IsEmpty());
  ASSERT_TRUE(c.on(1, queues().change(row_of(parent), {places[1].id}, 0s)));
  EXPECT_THAT(texts_of(take(parent)), ElementsAre("a2", "a3"));
}

TEST_F(InOrder, Purge_EndsTheLeasesForGood) {
  begin_with(3, kOrdered);
  replicate();
  ASSERT_TRUE(attempt({"a1", "a2"}));
  const auto held = take(parent, 1);
  EXPECT_EQ(c.on(1, queues().purge(row_of(parent), {})).value().messages, 2u);
  lose_owner();
  put("a3");
  EXPECT_THAT(texts_of(take(parent)), ElementsAre("a3"));
  EXPECT_EQ(settle(parent, held.at(0), SettleMode::ack).error().code(), Errc::gone);
}

}  // namespace
}  // namespace narad::node
