// Redrives on whole nodes. With three nodes, node 3 owns "dead", the dead-letter topic of "orders".
#include "internal/testing/nodetest/queue_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

class Redrives : public QueueTest {
 protected:
  void begin_with_dead_letters(int nodes) {
    begin(nodes);
    dead = create("dead");
    if (nodes > 1) place(dead, 3);
    set(parent, &metastore::TopicPatch::retries, metastore::RetryPatch{{}, 5, "dead"});
  }
  Topic create(std::string name, std::optional<std::string> schema = {}) {
    metastore::TopicSpec spec = topic_spec(std::move(name), 1);
    spec.schema = std::move(schema);
    return c.on(1, c.broker(1).create_topic(spec)).value();
  }
  void reject_all(const Topic& topic) {
    Settlement reject(SettleMode::reject);
    reject.reason = "no such account";
    for (const api::LeasedMessage& message : take(topic))
      ASSERT_TRUE(settle(topic, message, reject));
    c.sim.run_for(2s);
  }
  Result<Redrive> start_redrive(messages::RedriveRequest request = {}) {
    return c.on(1, queues().start_redrive(row_of(dead), std::move(request)));
  }
  Redrive latest() { return row_of(dead)->topic.redrives.back(); }
  Redrive finish() {
    wait_until([&] { return !latest().running(); });
    return latest();
  }
  Redrive redrive(messages::RedriveRequest request = {}) {
    EXPECT_TRUE(start_redrive(std::move(request)));
    return finish();
  }

  Topic dead;
};

TEST_F(Redrives, RejectedMessage_RecordsItsOriginAndReturnsThereWithoutReachingTheChildren) {
  begin_with_dead_letters(3);
  const Topic child = create_child("billing");
  const MessagePtr sent = accept(parent, 1, {{{"tenant", "a"}}});
  reject_all(parent);
  const StoredRecord letter = peek(dead).messages.at(0).second.record;
  EXPECT_EQ(letter.id, sent->id);
  const DeadLetterOrigin origin{
      "orders", parent.incarnation, PartitionId(0), Offset(0), true, "no such account",
      1,        sent->accepted_at};
  EXPECT_EQ(decode_attributes(letter.attributes).origins, std::vector{origin});

  EXPECT_EQ(redrive().tally, (RedriveTally{1, 0, 0, {}}));
  const api::LeasedMessage back = take(parent).at(0);
  EXPECT_EQ(back.record.id, sent->id);
  EXPECT_EQ(decode_attributes(back.record.attributes),
            (MessageAttributes{{{"tenant", "a"}}, {}, {}, true}));
  EXPECT_EQ(back.delivery_count, 1u);
  EXPECT_EQ(progress(dead).backlog, 0u);
  accept(parent, 1);
  catch_up();
  EXPECT_EQ(received(child), numbers(0, 2));
}

// A report of the old owner could displace that of the new one, with its count.
TEST_F(Redrives, DuringAHandOver_TheOldOwnerReportsNothing) {
  begin_with_dead_letters(3);
  set(dead, &metastore::TopicPatch::replication_factor, 3U);
  wait_until([&] { return row(dead).in_sync.size() == 3 && !row(dead).moving(); });
  accept(parent, 1);
  reject_all(parent);
  ASSERT_EQ(take(dead).size(), 1U);  // the hand-over waits for this lease
  ASSERT_TRUE(c.on(1, c.admin(1).start_move({{"dead", PartitionId(0)}, "n1", {}})));
  const auto open = c.running(3).node.partitions().find_open({"dead", PartitionId(0)});
  wait_until([&] { return open->standing().handing_over; });
  ASSERT_EQ(owner_of(c, dead), 3);
  const Redrive done = redrive();
  EXPECT_EQ(done.tally, (RedriveTally{0, 0, 1, {}}));
  EXPECT_EQ(done.steps, 1U);
}

TEST_F(Redrives, HandOverWhileAStepWaitsForTheRate_EveryMessageIsCounted) {
  begin_with_dead_letters(3);
  set(dead, &metastore::TopicPatch::replication_factor, 3U);
  wait_until([&] { return row(dead).in_sync.size() == 3 && !row(dead).moving(); });
  accept(parent, 4);
  reject_all(parent);
  ASSERT_TRUE(start_redrive({.to = "", .rate = 1}));
  ASSERT_TRUE(c.on(1, c.admin(1).start_move({{"dead", PartitionId(0)}, "n1", {}})));
  const Redrive done = finish();
  EXPECT_EQ(done.tally, (RedriveTally{4, 0, 0, {}}));
  EXPECT_EQ(done.steps, 4U) << "the old owner has reported a step that moved nothing";
}

TEST_F(Redrives, WithIds_MovesOnlyThoseAndNamesTheMissingOnes) {
  begin_with_dead_letters(3);
  const MessagePtr first = accept(parent, 2), second = accept(parent, 3);
  accept(parent, 1);
  reject_all(parent);
  const MessageId unknown = MessageIdSource(9, 9).next(UnixMillis(1));
  const Redrive done = redrive({.to = "", .ids = {second->id, unknown, first->id, first->id}});
  EXPECT_EQ(done.tally, (RedriveTally{2, 0, 0, {}}));
  EXPECT_EQ(done.order.missing_ids, std::vector{to_string(unknown)});
  const auto back = take(parent);
  ASSERT_EQ(back.size(), 2u);
  EXPECT_EQ(back[0].record.id, first->id);
  EXPECT_EQ(back[1].record.id, second->id);
  EXPECT_EQ(redrive({.to = "", .ids = {first->id}}).tally.moved, 0u);
  EXPECT_EQ(progress(dead).backlog, 4u);
  EXPECT_EQ(row_of(dead)->topic.redrives.front().order.missing_ids, done.order.missing_ids);
}

TEST_F(Redrives, RecordWithoutAnId_KeepsItsDerivedIdInEveryCopy) {
  begin_with_dead_letters(1);
  const Topic child = create_child("billing");
  produce(1);
  const MessageId id = records(parent).at(0).id_at(parent.incarnation, PartitionId(0));
  reject_all(parent);
  EXPECT_EQ(records(child).at(0).id, id);
  EXPECT_EQ(records(dead).at(0).id, id);
}

TEST_F(Redrives, DelayChild_TakesBackOnlyItsOwnMessagesAndRefusedOnesDoNotChange) {
  begin_with_dead_letters(1);
  const Topic later = create_child("later", 300);
  set(later, &metastore::TopicPatch::retries, metastore::RetryPatch{{}, 1, "dead"});
  accept(parent, 2);
  reject_all(parent);
  reject_all(later);
  const RedriveTally tally = redrive({.to = "later"}).tally;
  EXPECT_EQ(tally.moved, 2u);
  EXPECT_EQ(tally.refused, 2u);
  EXPECT_THAT(tally.refusals.at(0), HasSubstr("offset 0: later is a delay child"));
  EXPECT_EQ(take(later).size(), 2u);
  EXPECT_EQ(take(dead).at(0).delivery_count, 1u);
}

TEST_F(Redrives, MessagesThatCannotMove_StayAndAreCounted) {
  begin_with_dead_letters(1);
  create("small", R"({"maximum":1})");
  accept(dead, 4);
  ASSERT_EQ(take(dead, 1).size(), 1u);
  EXPECT_THAT(redrive().tally.refusals.at(0), HasSubstr("does not record its source"));
  const RedriveTally tally = redrive({.to = "small"}).tally;
  EXPECT_EQ(std::tuple(tally.moved, tally.refused, tally.skipped), std::tuple(1u, 2u, 1u));
  EXPECT_THAT(tally.refusals.at(0), HasSubstr("schema"));
  EXPECT_EQ(progress(dead).backlog, 3u);
  EXPECT_EQ(start_redrive({.to = "nowhere"}).error().code(), Errc::not_found);
  EXPECT_EQ(start_redrive({.to = "dead"}).error().code(), Errc::invalid_argument);
  EXPECT_THAT(redrive({.to = "orders", .user = "nobody"}).problem,
              HasSubstr("user nobody was deleted"));
}

TEST_F(Redrives, CountRateAndCancel_BoundWhatMoves) {
  begin_with_dead_letters(3);
  accept(parent, 100);
  reject_all(parent);
  EXPECT_EQ(redrive({.to = "", .count = 7}).tally.moved, 7u);
  const RaftIndex id = start_redrive({.to = "", .rate = 10}).value().id;
  EXPECT_EQ(start_redrive().error().code(), Errc::conflict);
  c.sim.run_for(3s);
  EXPECT_EQ(c.on(1, queues().cancel_redrive(row_of(dead), id)).value().state,
            RedriveState::cancelled);
  c.sim.run_for(5s);
  const std::uint64_t moved = latest().tally.moved;
  EXPECT_NEAR(moved, 30, 4);
  EXPECT_EQ(progress(dead).backlog, 93 - moved);
  EXPECT_EQ(progress(parent).backlog, 7 + moved);
}

TEST_F(Redrives, RateWithOneMessageInEachPartition_HoldsAcrossTheirOwners) {
  begin(3);
  dead = c.on(1, c.broker(1).create_topic(topic_spec("dead", 6))).value();
  for (std::uint32_t partition = 0; partition < 6; ++partition) accept(dead, 1, {}, partition);
  c.sim.run_for(2s);
  const Nanos began = c.sim.now();
  EXPECT_EQ(redrive({.to = "orders", .rate = 1}).tally.moved, 6U);
  EXPECT_GE(c.sim.now() - began, 5s);
  EXPECT_LT(c.sim.now() - began, 8s);
}

TEST_F(Redrives, CrashesOfEveryNodeAndAMove_DoNotEndIt) {
  begin_with_dead_letters(3);
  accept(parent, 100);
  reject_all(parent);
  ASSERT_TRUE(start_redrive({.to = "", .rate = 5}));
  for (const int node : {1, 3}) restart(node, false);
  restart(2, false, [&] {
    wait_until([&] { return latest().problem.starts_with("committing to orders/0"); });
  });
  ASSERT_TRUE(move_to(c, dead, 1));
  ASSERT_TRUE(latest().running());
  accept(dead, 1);  // after the start, so it stays
  EXPECT_EQ(finish().state, RedriveState::done);
  EXPECT_EQ(consume_all(c, 1, parent).size(), 100u);
  EXPECT_EQ(progress(dead).backlog, 1u);
}

TEST_F(Redrives, DeletedTarget_FailsIt) {
  begin_with_dead_letters(1);
  create("other");
  accept(dead, 10);
  c.sim.run_for(1s);
  ASSERT_TRUE(start_redrive({.to = "other", .rate = 1}));
  ASSERT_TRUE(c.on(1, c.broker(1).delete_topic("other")));
  EXPECT_EQ(finish().problem, "the target other was deleted");
  EXPECT_EQ(latest().state, RedriveState::failed);
  EXPECT_GE(progress(dead).backlog, 9u);
}

TEST_F(Redrives, CountOfOneBehindManyThatStay_TakesFewRaftEntries) {
  begin_with_dead_letters(1);
  accept(dead, 500);  // they have no source
  accept(parent, 2);
  reject_all(parent);
  const RaftIndex before = c.broker(1).view()->applied;
  const RedriveTally tally = redrive({.to = "", .count = 1}).tally;
  EXPECT_EQ(std::tuple(tally.moved, tally.refused), std::tuple(1u, 500u));
  EXPECT_LT(c.broker(1).view()->applied.value() - before.value(), 10u);
  EXPECT_EQ(progress(dead).backlog, 501u);
}

}  // namespace
}  // namespace narad::node
