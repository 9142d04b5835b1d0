// Delays, the options of leases, peeks and purges on whole nodes.
#include "internal/testing/nodetest/queue_for_test.h"
#include "pkg/reasons/reasons.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

class WorkQueue : public QueueTest {
 protected:
  Result<messages::PurgeReport> purge(messages::PurgeRequest request = {}) {
    return c.on(1, queues().purge(row_of(parent), request));
  }
  static Settlement late(SettleMode mode) {
    Settlement how(mode);
    how.late = true;
    return how;
  }
};

TEST_F(WorkQueue, DelayedMessage_KeepsItsIdAndHeadersAndWaitsAcrossAMoveAndACrash) {
  begin(3);
  const Topic child = create_child("audit");
  MessageAttributes attributes = delayed_by(100s);
  attributes.headers = {{"tenant", "a"}};
  const MessagePtr sent = accept(parent, 1, attributes);
  c.sim.run_for(1s);
  EXPECT_EQ(progress(parent).delayed, 1u) << "before any consumer has looked";
  ASSERT_TRUE(move_to(c, parent, 3));
  EXPECT_EQ(progress(parent).delayed, 1u);
  restart(3, false);
  c.sim.run_for(40s);  // until the connections from before the crash are closed as idle
  EXPECT_TRUE(take(parent).empty());
  EXPECT_TRUE(take(child).empty());
  c.sim.run_for(60s);
  for (const Topic& topic : {parent, child}) {
    const api::LeasedMessage got = take(topic).at(0);
    EXPECT_EQ(got.record.id, sent->id);
    EXPECT_EQ(got.record.attributes, sent->attributes);
    EXPECT_EQ(got.delivery_count, 1u);
  }
}

TEST_F(WorkQueue, ChildFromTheEarliest_IsRefusedIfACopyWouldExpireBeforeItIsDue) {
  begin(3, 2);
  accept(parent, 1500, delayed_by(1h), 1);
  accept(parent, 1, delayed_by(5h), 1);
  metastore::ChildSpec spec{topic_spec("copy", 1), link()};
  spec.link.from = metastore::CopyFrom::earliest;
  spec.topic.retention_ms = 4 * 3'600'000;
  const auto created = c.on(1, c.broker(1).create_child(spec));
  EXPECT_THAT(created.error().text(), HasSubstr("would delete its copy before that"));
  EXPECT_EQ(created.error().code(), Errc::conflict);

  const Topic copy = c.on(1, c.broker(1).create_topic(spec.topic)).value();
  const auto attach = [&] {
    return c.on(1, c.broker(1).attach_child(copy.name, copy.incarnation, spec.link));
  };
  EXPECT_EQ(attach().error().code(), Errc::conflict);
  spec.link.delay_ms = 2 * 3'600'000;  // the copy waits in the parent for that long
  EXPECT_TRUE(attach());
}

TEST_F(WorkQueue, ChildWithAShorterRetention_IsRefusedWhileTheDelaysOfItsParentAreUnknown) {
  begin(3);
  accept(parent, 1, delayed_by(5h));
  c.sim.run_for(1s);
  c.machine(2).kill(sim::Machine::Kill::power_cut);
  c.sim.run_for(30s);
  metastore::ChildSpec spec{topic_spec("copy", 1), link()};
  spec.link.from = metastore::CopyFrom::earliest;
  spec.topic.retention_ms = 3'600'000;
  EXPECT_THAT(c.on(1, c.broker(1).create_child(spec)).error().text(),
              HasSubstr("may have delayed messages"));
}

// More of them than a basic history or a listing's JSON holds.
TEST_F(WorkQueue, ManyDelaysBetweenAcks_SurviveAMoveAndAFailover) {
  constexpr std::uint64_t kPairs = 66'000;
  begin(3);
  std::vector<MessagePtr> pair{accept(parent, 1, delayed_by(1h)), accept(parent, 1)};
  for (std::uint64_t sent = 1; sent < kPairs;) {
    std::vector<MessagePtr> batch;
    for (; sent < kPairs && batch.size() < 8000; ++sent)
      batch.insert(batch.end(), pair.begin(), pair.end());
    ASSERT_TRUE(c.on(1, c.broker(1).produce_batch(std::move(batch))));
  }
  for (auto got = take(parent); !got.empty(); got = take(parent)) {
    std::vector<ReceiptHandle> handles;
    for (const api::LeasedMessage& message : got) handles.push_back(message.handle);
    (void)c.on(1, c.broker(1).settle_batch("orders", parent.incarnation, handles, SettleMode::ack));
  }
  const ConsumerProgress expected{Offset(0), kPairs, 0, kPairs};
  EXPECT_EQ(progress(parent), expected);
  ASSERT_TRUE(move_to(c, parent, 3));
  EXPECT_EQ(progress(parent), expected);
  replicate();
  c.sim.run_for(3s);
  lose_owner();
  EXPECT_EQ(progress(parent), expected);
}

TEST_F(WorkQueue, TooManyDelayed_RefusesOnlyThatPartitionUntilSomeAreDue) {
  options.delayed_messages_max = 5;
  begin(3, 2);
  const auto admit = [&](std::uint32_t p) {
    return c.on(1, queues().admit_delayed(row_of(parent), PartitionId(p)));
  };
  EXPECT_TRUE(admit(0));
  accept(parent, 5, delayed_by(30s));
  c.sim.run_for(11s);
  EXPECT_THAT(admit(0).error().text(), HasSubstr("limit of 5 waiting messages"));
  EXPECT_TRUE(admit(1));
  c.sim.run_for(20s);
  EXPECT_TRUE(admit(0));
}

TEST_F(WorkQueue, Visibility_SetsTheLeaseAtAnotherOwnerAndAnEmptyAnswerNamesTheLimit) {
  begin(3);
  set(parent, &metastore::TopicPatch::max_in_flight_per_partition, 1);
  accept(parent, 2);
  const api::LeasedMessage first = take(parent, 1, 2h).at(0);
  EXPECT_NEAR(first.lease_ends.minus(c.machine(1).clock().wall_millis()), 7'200'000, 100);
  c.sim.run_for(40s);

  EXPECT_TRUE(take(parent).empty());
  EXPECT_EQ(limits, static_cast<DeliveryLimits>(DeliveryLimit::in_flight));
  Settlement shorten(SettleMode::extend);
  shorten.visibility = 100ms;
  ASSERT_TRUE(settle(parent, first, shorten));
  EXPECT_EQ(take(parent).at(0).delivery_count, 2u);
}

TEST_F(WorkQueue, ExtendWithoutALength_NeverShortensALeaseAtAnotherOwner) {
  begin(3);
  accept(parent, 2);
  const auto held = take(parent, 2, 1h);
  ASSERT_EQ(held.size(), 2u);
  ASSERT_TRUE(settle(parent, held[0], late(SettleMode::extend)));
  const auto batch = c.on(1, c.broker(1).settle_batch("orders", parent.incarnation,
                                                      {held[1].handle}, SettleMode::extend));
  ASSERT_TRUE(batch.at(0));
  c.sim.run_for(2min);
  EXPECT_TRUE(take(parent).empty());
}

TEST_F(WorkQueue, LeasesEndedByACrash_UseNoDeliveryAndCanBeSettledLate) {
  begin(3);
  accept(parent, 3);
  const auto held = take(parent);
  restart(2, false);
  c.sim.run_for(40s);  // for the old connections to close
  EXPECT_FALSE(settle(parent, held[0], SettleMode::ack));
  api::LeasedMessage other_record = held[0];
  other_record.handle.nonce = held[1].handle.nonce;
  EXPECT_FALSE(settle(parent, other_record, late(SettleMode::ack)));
  EXPECT_TRUE(settle(parent, held[0], late(SettleMode::ack)));
  EXPECT_TRUE(is_already_acked(settle(parent, held[0], late(SettleMode::ack)).error()));
  EXPECT_TRUE(settle(parent, held[2], late(SettleMode::extend)));
  const auto again = take(parent);
  ASSERT_EQ(again.size(), 1u);
  EXPECT_EQ(again[0].delivery_count, 1u);
  EXPECT_TRUE(settle(parent, held[2], SettleMode::ack));
  EXPECT_EQ(settle(parent, again[0], SettleMode::reject).error().code(), Errc::conflict);
}

TEST_F(WorkQueue, Peek_PagesThroughAllPartitionsAndTakesNoLease) {
  begin(3, 3);
  accept(parent, 3);
  const auto held = take(parent, 2);
  ASSERT_TRUE(settle(parent, held.at(0), SettleMode::ack));
  accept(parent, 1, delayed_by(60s), 1);
  accept(parent, 2, {}, 2);
  c.sim.run_for(1s);
  std::string seen;
  for (std::optional<messages::PeekPlace> from = messages::PeekPlace(); from;) {
    const messages::PeekedMessages page = peek(parent, {.from = *from, .limit = 2});
    for (const auto& [partition, m] : page.messages)
      seen += cat(m.record.payload, ":", to_string(m.state), " ");
    from = page.next;
  }
  EXPECT_EQ(seen, "1:leased 2:ready 3:delayed 4:ready 5:ready ");
  EXPECT_EQ(peek(parent, {.from = {}, .state = MessageState::delayed}).messages.size(), 1u);
  EXPECT_EQ(progress(parent).in_flight, 1u);
  c.machine(2).kill(sim::Machine::Kill::power_cut);
  EXPECT_EQ(peek(parent).unavailable.at(0).first, PartitionId(0));
}

TEST_F(WorkQueue, PeekAfterACrashOfAllNodes_IsCompleteOrNamesThePartition) {
  begin(3);
  replicate();
  accept(parent, 5);
  wait_until([&] { return peek(parent).messages.size() == 5; });
  for (int node = 1; node <= 3; ++node) c.machine(node).kill(sim::Machine::Kill::power_cut);
  for (int node = 1; node <= 3; ++node) c.machine(node).boot();
  wait_until([&] { return c.ready(2); });
  messages::PeekedMessages page;
  wait_until([&] {
    page = c.on(2, queues(2).peek(row_of(parent, 2), {})).value();
    return page.unavailable.empty();
  });
  EXPECT_EQ(page.messages.size(), 5u);
}

TEST_F(WorkQueue, OwnerHasNoLeaderSinceItsStart_DoesNotCallItsPartitionUnused) {
  begin(3);
  for (int node = 1; node <= 3; ++node) c.machine(node).kill(sim::Machine::Kill::power_cut);
  c.machine(2).boot();
  c.sim.run_for(2s);
  ASSERT_FALSE(row_of(parent, 2)->assignments.at(0).used);
  EXPECT_EQ(c.on(2, queues(2).peek(row_of(parent, 2), {})).value().unavailable.size(), 1U);
}

TEST_F(WorkQueue, PeekWhileARestartedOwnerCannotCommit_NamesThePartitionOnlyAtFirst) {
  begin(3);
  replicate();
  set(parent, &metastore::TopicPatch::min_in_sync, 3u);
  accept(parent, 2);
  c.sim.run_for(10s);
  accept(parent, 1);
  wait_until([&] { return peek(parent).messages.size() == 3; });
  for (int node = 1; node <= 3; ++node) c.machine(node).kill(sim::Machine::Kill::power_cut);
  for (int node = 1; node <= 2; ++node) c.machine(node).boot();
  wait_until([&] { return c.ready(1) && c.ready(2); });
  EXPECT_EQ(peek(parent).unavailable.size(), 1u);
  c.sim.run_for(20s);
  const messages::PeekedMessages page = peek(parent);
  EXPECT_TRUE(page.unavailable.empty());
  EXPECT_GE(page.messages.size(), 2u);
}

TEST_F(WorkQueue, Purge_SettlesWhatWasAcceptedEvenInAWalAndSurvivesACrash) {
  options.wrap_target = [this](dispatch::CommitTarget& inner) {
    return std::make_unique<ScriptedTarget>(inner, script);
  };
  begin(3, 2);
  accept(parent, 2);
  accept(parent, 1, delayed_by(5s), 1);
  const auto held = take(parent, 1);
  script.refuse = [](const TopicPartition&) { return true; };
  accept(parent, 4);
  EXPECT_EQ(purge({.dry_run = true}).value().messages, 7u);
  EXPECT_THAT(purge().error().text(), HasSubstr("node n1 still holds 4 messages"));
  EXPECT_EQ(progress(parent).backlog, 2u);

  script.refuse = [&, until = c.sim.now() + 2s](const TopicPartition&) {
    return c.sim.now() < until;
  };
  EXPECT_EQ(purge().value().messages, 7u);
  EXPECT_EQ(settle(parent, held.at(0), SettleMode::ack).error().code(), Errc::gone);
  accept(parent, 1);
  restart(2, false);
  c.sim.run_for(10s);
  // After the power cut, the first consume may find a dead connection.
  std::set<std::string> delivered = consume_all(c, 1, parent);
  delivered.merge(consume_all(c, 1, parent));
  EXPECT_EQ(delivered, std::set<std::string>{"7"});
}

TEST_F(WorkQueue, Purge_SurvivesAFailoverAndNeedsEveryUnmirroredWalUnlessItIsPartial) {
  begin(3);
  replicate();
  accept(parent, 3);
  EXPECT_EQ(purge().value().messages, 3u);
  lose_owner();
  EXPECT_EQ(progress(parent).backlog, 0u);
  accept(parent, 1);
  EXPECT_EQ(purge().value().messages, 1U);
  metastore::TopicPatch without_mirrors;
  without_mirrors.min_in_sync = 1;
  ASSERT_TRUE(c.on(1, c.broker(1).alter_topic(parent.name, without_mirrors)));
  accept(parent, 2);
  const Error refusal = purge().error();
  EXPECT_THAT(refusal.text(), HasSubstr("nothing was purged"));
  EXPECT_EQ(reasons::encode(refusal), "nothing_changed, purge_incomplete");
  const messages::PurgeReport report = purge({.partial = true}).value();
  EXPECT_EQ(report.messages, 2u);
  EXPECT_THAT(report.obstacles, ::testing::ElementsAre(HasSubstr("node n2")));
}

TEST_F(WorkQueue, PurgeOfADelayChild_DropsWhatWaitsInTheParentAndNothingElse) {
  begin(3);
  const Topic later = create_child("later", 60'000);
  const Topic other = create_child("other", 60'000);
  accept(parent, 3);
  EXPECT_EQ(c.on(1, queues().purge(row_of(later), {.dry_run = true})).value().messages, 3u);
  EXPECT_EQ(c.on(1, queues().purge(row_of(later), {})).value().messages, 3u);
  accept(parent, 1);
  restart(2, false);
  c.sim.run_for(90s);
  EXPECT_EQ(consume_all(c, 1, later), std::set<std::string>{"3"});
  EXPECT_EQ(consume_all(c, 1, other).size(), 4u);
  EXPECT_EQ(consume_all(c, 1, parent).size(), 4u);
}

TEST_F(WorkQueue, PurgeOfADelayChild_IsRefusedWhileItsMessagesAreAProtectedBacklog) {
  begin(3);
  const Topic later = create_child("later", 60'000);
  const Topic plain = create_child("plain");
  set(parent, &metastore::TopicPatch::fanout_only, true);
  set(parent, &metastore::TopicPatch::is_protected, true);
  accept(parent, 3);
  EXPECT_TRUE(c.on(1, queues().purge(row_of(later), {})).error().has(reasons::kTopicProtected));
  EXPECT_EQ(c.on(1, queues().purge(row_of(later), {.dry_run = true})).value().messages, 3u);
  EXPECT_TRUE(c.on(1, queues().purge(row_of(plain), {})));
  c.sim.run_for(90s);
  EXPECT_EQ(consume_all(c, 1, later).size(), 3u);
}

TEST_F(WorkQueue, ShortBatch_FillsUpFromOtherOwners) {
  begin(3, 3);
  for (std::uint32_t p = 0; p < 3; ++p) accept(parent, 2, {}, p);
  c.sim.run_for(2s);
  EXPECT_EQ(take(parent, 10).size(), 6u);
}

TEST_F(WorkQueue, OwnerTooSlowToFillABatch_StillDeliversBeforeAConsumeIsEmpty) {
  begin(3, 3);
  for (std::uint32_t p = 0; p < 3; ++p) accept(parent, 2, {}, p);
  c.sim.run_for(2s);
  for (const int node : {2, 3}) restart(node, true);
  c.sim.run_for(5s);
  for (const int node : {2, 3}) c.machine(node).disk().faults.call_latency = 3ms;
  EXPECT_EQ(consume_all(c, 1, parent).size(), 6u);
}

TEST_F(WorkQueue, Gauges_CountADelayedMessageAsDelayedAndNotAsLate) {
  options.serve_http = true;
  begin(1);
  accept(parent, 1, delayed_by(10min));
  c.sim.run_for(5min);
  accept(parent, 3);
  take(parent, 1);
  c.sim.run_for(30s);
  metrics::Registry& registry = c.running(1).node.metrics();
  EXPECT_EQ(registry.gauge("narad_delayed_messages", {"orders"}).value(), 1);
  EXPECT_EQ(registry.gauge("narad_leased_messages", {"orders"}).value(), 1);
  EXPECT_EQ(registry.gauge("narad_ready_messages", {"orders"}).value(), 2);
  EXPECT_NEAR(
      registry.gauge("narad_oldest_unconsumed_message_age_seconds", {"orders", "0"}).value(), 25,
      10);
}

}  // namespace
}  // namespace narad::node
