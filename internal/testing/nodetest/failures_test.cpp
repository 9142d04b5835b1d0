// Reasons, holders, searches and snoozes on whole nodes.
#include "internal/messages/interface/backlogs.h"
#include "internal/messages/interface/consumers.h"
#include "internal/testing/nodetest/queue_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

class Failures : public QueueTest {
 protected:
  void begin_with_dead_letters(std::uint32_t max_deliveries, bool ordered = false) {
    options.serve_http = true;  // for the ages of backlogs
    begin(3);
    metastore::TopicSpec spec = topic_spec("dead", 1);
    if (ordered) spec.ordering = {.window_ms = 60'000, .ordered = true};
    dead = c.on(1, c.broker(1).create_topic(spec)).value();
    place(dead, 3);
    set(parent, &metastore::TopicPatch::retries, metastore::RetryPatch{{}, max_deliveries, "dead"});
  }
  void nack(const api::LeasedMessage& job, std::string reason,
            std::chrono::milliseconds delay = 0s) {
    Settlement how(SettleMode::nack, delay);
    how.reason = std::move(reason);
    ASSERT_TRUE(settle(parent, job, how));
  }
  void fail_all(const std::function<std::string(std::uint64_t offset)>& reason) {
    for (auto jobs = take(parent); !jobs.empty(); jobs = take(parent)) {
      for (const api::LeasedMessage& job : jobs) nack(job, reason(job.record.offset.value()));
    }
    c.sim.run_for(3s);
  }
  // The first call after a crash meets a dead connection.
  PeekedRecord first_job() {
    (void)peek(parent);
    c.sim.run_for(1s);
    return peek(parent).messages.at(0).second;
  }
  messages::TopicBacklog backlog() {
    c.sim.run_for(5s);
    return c.on(1, c.running(1).node.backlogs().summarize({row_of(parent)})).topics.at(0);
  }

  Topic dead;
};

TEST_F(Failures, LastReasonOfANack_OutlastsPlannedChangesAndBecomesTheDetail) {
  begin_with_dead_letters(3);
  accept(parent, 1);
  nack(take(parent).at(0), "first");
  nack(take(parent).at(0), "second");
  restart(2, true);
  ASSERT_TRUE(move_to(c, parent, 3));
  replicate();
  ASSERT_TRUE(move_to(c, parent, 2));
  c.sim.run_for(2s);
  EXPECT_EQ(peek(parent, {.from = {}, .filter = {.reason = "cond"}}).messages.at(0).second.reason,
            "second");
  nack(take(parent).at(0), "");
  c.sim.run_for(5s);
  const StoredRecord letter = peek(dead).messages.at(0).second.record;
  EXPECT_EQ(decode_attributes(letter.attributes).origins.at(0).detail, "second");
}

TEST_F(Failures, LeaseThatRunsOut_IsNotBlamedOnAnEarlierReason) {
  begin_with_dead_letters(3);
  accept(parent, 1);
  nack(take(parent).at(0), "timeout");
  restart(2, true);
  ASSERT_EQ(take(parent, 1, 1s).size(), 1U);
  c.sim.run_for(5s);
  restart(2, true);
  EXPECT_EQ(first_job().reason, "");
  ASSERT_EQ(take(parent, 1, 1s).size(), 1U);
  c.sim.run_for(5s);
  const StoredRecord letter = peek(dead).messages.at(0).second.record;
  EXPECT_EQ(decode_attributes(letter.attributes).origins.at(0).detail, "");
}

TEST_F(Failures, Discard_SettlesOnlyWhatItSelectsAndOutlastsEveryChange) {
  begin_with_dead_letters(5);
  accept(parent, 2500);
  wait_until([&] { return progress(parent).backlog == 2500; });
  for (int round = 0; round < 25; ++round) {
    for (const api::LeasedMessage& job : take(parent, 100))
      nack(job, job.record.offset.value() % 100 == 0 ? "timeout" : "spam", 10h);
  }
  const auto discard = [&](const messages::DiscardRequest& request) {
    const messages::PurgeReport report = c.on(1, queues().discard(row_of(parent), request)).value();
    EXPECT_THAT(report.obstacles, ::testing::IsEmpty());
    return report.messages;
  };
  EXPECT_EQ(discard({.filter = {.reason = "spam"}, .dry_run = true}), 2475U);
  EXPECT_EQ(discard({.filter = {.reason = "spam"}, .state = MessageState::ready}), 0U);
  EXPECT_EQ(progress(parent).backlog, 2500U);
  EXPECT_EQ(discard({.filter = {.reason = "spam"}}), 2475U);
  through_every_change([&] {
    (void)first_job();
    EXPECT_EQ(peek(parent).messages.size(), 25U);
  });
}

TEST_F(Failures, DiscardWhileAnOwnerIsDown_SaysThatItIsIncomplete) {
  begin_with_dead_letters(3);
  accept(parent, 1);
  wait_until([&] { return progress(parent).backlog == 1; });
  c.machine(2).kill(sim::Machine::Kill::power_cut);
  const messages::DiscardRequest request{.filter = {.contains = "0"}};
  const messages::PurgeReport report = c.on(1, queues().discard(row_of(parent), request)).value();
  EXPECT_EQ(report.messages, 0U);
  EXPECT_THAT(report.obstacles, ::testing::Contains(::testing::StartsWith("partition 0: ")));
}

TEST_F(Failures, Holder_IsShownForAsLongAsItsLeaseSurvives) {
  begin_with_dead_letters(3);
  accept(parent, 2);
  c.sim.run_for(1s);
  const Holder who{"ann", "mailer", "10.0.0.7"};
  api::ConsumeRequest request{parent.name, parent.incarnation, {}, 2};
  request.visibility = 1h;
  request.holder = std::make_shared<const Holder>(who);
  ASSERT_EQ(c.on(1, c.broker(1).consume(request)).value().size(), 2U);
  through_every_change([&] {
    const HolderPtr shown = first_job().holder;
    ASSERT_TRUE(shown);
    EXPECT_EQ(*shown, who);
    const auto list = c.on(1, c.running(1).node.consumers().list(parent.incarnation));
    EXPECT_EQ(list.consumers.at(0).load.in_flight, 2U);
  });
}

TEST_F(Failures, SnoozedJob_WaitsThroughEveryChangeAndUsesNoDelivery) {
  begin_with_dead_letters(1);
  accept(parent, 1);
  ASSERT_TRUE(settle(parent, take(parent).at(0), {SettleMode::release, 5min}));
  through_every_change([&] { EXPECT_EQ(first_job().state, MessageState::delayed); });
  c.sim.run_for(5min);
  EXPECT_LT(backlog().ready_age_ms, 240'000U) << "the snooze is no part of its age";
  EXPECT_EQ(take(parent).at(0).delivery_count, 1U);
}

TEST_F(Failures, FilteredRedrive_MovesExactlyWhatItsDryRunCounts) {
  begin_with_dead_letters(1);
  accept(parent, 900);
  fail_all(
      [](std::uint64_t at) { return at % 300 == 0 ? cat("no user ", 10'000 + at) : "timeout"; });
  const messages::PeekedMessages all = peek(dead, {.from = {}, .counts_for = 2s});
  EXPECT_EQ(all.examined, 900U);
  EXPECT_EQ(all.counts.causes.size(), 2U);

  const messages::RedriveRequest users{.to = "", .filter = {.source = "orders", .reason = "user"}};
  EXPECT_EQ(c.on(1, queues().preview_redrive(row_of(dead), users)).value().movable, 3U);
  EXPECT_TRUE(row_of(dead)->topic.redrives.empty());
  EXPECT_EQ(c.on(1, queues().start_redrive(row_of(dead), users)).value().order.total, 3U);
  wait_until([&] { return !row_of(dead)->topic.redrives.back().running(); });
  EXPECT_EQ(row_of(dead)->topic.redrives.back().tally, (RedriveTally{3, 0, 0, {}}));
  EXPECT_EQ(take(parent).size(), 3U);
  EXPECT_EQ(progress(dead).backlog, 897U);
}

TEST_F(Failures, FilteredRedriveOfAnOrderedTopic_LeavesOnlyTheKeyThatIsHeld) {
  begin_with_dead_letters(1, true);
  // Each key has two messages, and only the second is selected.
  constexpr std::uint64_t kKeys = 1200;
  std::vector<MessagePtr> jobs;
  for (std::uint64_t n = 0; n < 2 * kKeys; ++n) {
    jobs.push_back(std::make_shared<const Message>(
        Message{parent.incarnation, parent.name, PartitionId(0), cat('k', n % kKeys),
                c.machine(1).clock().wall_millis(), "job"}));
  }
  ASSERT_TRUE(c.on(1, c.broker(1).produce_batch(jobs)));
  fail_all([](std::uint64_t at) { return at < kKeys ? "first" : "second"; });
  const api::LeasedMessage held = take(dead, 1).at(0);

  const messages::RedriveRequest later{.to = "", .filter = {.reason = "second"}};
  EXPECT_EQ(c.on(1, queues().preview_redrive(row_of(dead), later)).value().movable, kKeys - 1);
  const messages::RedriveRequest named{
      .to = "", .ids = {held.record.id, peek(dead).messages.at(1).second.record.id}};
  EXPECT_EQ(c.on(1, queues().preview_redrive(row_of(dead), named)).value().movable, 1U);
  ASSERT_TRUE(c.on(1, queues().start_redrive(row_of(dead), later)));
  wait_until([&] { return !row_of(dead)->topic.redrives.back().running(); });
  EXPECT_EQ(row_of(dead)->topic.redrives.back().tally, (RedriveTally{kKeys - 1, 0, 1, {}}));
}

TEST_F(Failures, SearchOfALongBacklog_TakesSeveralPagesAndMissesNothing) {
  begin(3);
  for (int n = 0; n < 11; ++n) accept(parent, 10'000);
  wait_until([&] { return progress(parent).backlog == 110'000; });
  messages::PeekRequest request{.from = {}, .filter = {.contains = "109999"}};
  const messages::PeekedMessages first = peek(parent, request);
  EXPECT_TRUE(first.messages.empty());
  ASSERT_TRUE(first.next);
  EXPECT_EQ(first.next->offset, Offset(first.examined));
  request.from = *first.next;
  EXPECT_EQ(peek(parent, request).messages.size(), 1U);
}

TEST_F(Failures, AfterAFailover_DelayedMessagesDoNotCountAsReady) {
  begin_with_dead_letters(3);
  replicate();
  accept(parent, 5);
  accept(parent, 40, delayed_by(30min));
  wait_until([&] { return progress(parent).backlog == 45; });
  lose_owner();
  EXPECT_EQ(backlog().ready(), 5U);
}

TEST_F(Failures, AgeOfTheBacklog_LeavesOutABackoffEvenAfterARestart) {
  begin_with_dead_letters(3);
  accept(parent, 1);
  nack(take(parent).at(0), "busy", 2min);
  EXPECT_GT(backlog().failed_per_ks, 0U);
  c.sim.run_for(2min);
  EXPECT_THAT(backlog().oldest_age_ms, ::testing::AllOf(::testing::Gt(0U), ::testing::Lt(30'000U)));
  restart(2, true);
  EXPECT_LT(backlog().oldest_age_ms, 60'000U);
}

}  // namespace
}  // namespace narad::node
