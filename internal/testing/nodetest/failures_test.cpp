// Reasons, holders, searches and snoozes on whole nodes.
#include "internal/messages/interface/backlogs.h"
#include "internal/messages/interface/consumers.h"
#include "internal/testing/nodetest/queue_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

class Failures : public QueueTest {
 protected:
  void begin_with_dead_letters(std::uint32_t max_deliveries) {
    begin(3);
    wait_until([&] { return c.broker(1).view()->feature_level >= kCausesFeatureLevel; });
    dead = c.on(1, c.broker(1).create_topic(topic_spec("dead", 1))).value();
    place(dead, 3);
    set(parent, &metastore::TopicPatch::retries, metastore::RetryPatch{{}, max_deliveries, "dead"});
  }
  void nack(const api::LeasedMessage& job, std::string reason,
            std::chrono::milliseconds delay = 0s) {
    Settlement how(SettleMode::nack, delay);
    how.reason = std::move(reason);
    ASSERT_TRUE(settle(parent, job, how));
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
  ASSERT_EQ(take(parent, 1, 1s).size(), 1U);  // the lease runs out
  c.sim.run_for(5s);
  const StoredRecord letter = peek(dead).messages.at(0).second.record;
  EXPECT_EQ(decode_attributes(letter.attributes).origins.at(0).detail, "second");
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
    const HolderPtr shown = peek(parent).messages.at(1).second.holder;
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
  through_every_change([&] { EXPECT_TRUE(take(parent).empty()); });
  c.sim.run_for(5min);
  EXPECT_LT(backlog().ready_age_ms, 240'000U) << "the snooze is no part of its age";
  EXPECT_EQ(take(parent).at(0).delivery_count, 1U);
}

TEST_F(Failures, FilteredRedrive_MovesExactlyWhatItsDryRunCounts) {
  begin_with_dead_letters(1);
  accept(parent, 900);
  for (const api::LeasedMessage& job : take(parent)) {
    const std::uint64_t at = job.record.offset.value();
    nack(job, at % 300 == 0 ? cat("no user ", 10'000 + at) : "timeout");
  }
  c.sim.run_for(3s);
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
  EXPECT_EQ(take(dead).size(), 897U);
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
