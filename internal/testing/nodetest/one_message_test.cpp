// Finding, deleting and rescheduling one message, pauses, and the list of consumers, on whole
// nodes.
#include "internal/messages/interface/backlogs.h"
#include "internal/testing/nodetest/queue_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

class OneMessage : public QueueTest {
 protected:
  Result<messages::PlacedRecord> find(messages::MessageName name, int node = 1) {
    return c.on(node, queues(node).find(row_of(parent, node), name));
  }
  Result<void> remove(messages::MessageName name) {
    return c.on(1, queues().change(row_of(parent), name, std::nullopt));
  }
  Result<void> reschedule(const MessagePtr& message, std::chrono::milliseconds delay) {
    return c.on(1, queues().change(row_of(parent), {message->id}, delay));
  }
  void accept_copy(const MessagePtr& of, std::uint32_t partition, MessageId id) {
    Message copy{of->incarnation,     of->topic, PartitionId(partition), "", of->accepted_at,
                 std::string("copy"), id};
    ASSERT_TRUE(c.on(1, c.broker(1).produce(std::make_shared<const Message>(std::move(copy)))));
  }
};

TEST_F(OneMessage, DeletedStraightAfterItsAccept_IsNeverDeliveredEvenAfterAFailover) {
  begin(3);
  replicate();
  const MessagePtr kept = accept(parent, 1);
  const MessagePtr cancelled = accept(parent, 1);
  ASSERT_TRUE(c.on(3, queues(3).change(row_of(parent), {cancelled->id}, std::nullopt)));
  EXPECT_EQ(find({cancelled->id}).error().code(), Errc::not_found);
  lose_owner();
  const auto got = take(parent);
  ASSERT_EQ(got.size(), 1u);
  EXPECT_EQ(got[0].record.id, kept->id);
  ASSERT_TRUE(remove({kept->id})) << "while a node is down, and the message is leased";
  EXPECT_FALSE(is_already_acked(settle(parent, got[0], SettleMode::ack).error()));
  EXPECT_EQ(progress(parent).backlog, 0u);
}

TEST_F(OneMessage, CopiesInSeveralPlaces_GoTogetherUnlessOneIsNamed) {
  begin(3, 3);
  const MessagePtr first = accept(parent, 1);
  accept(parent, 3000);
  for (const std::uint32_t partition : {0, 1, 2}) accept_copy(first, partition, first->id);
  ASSERT_TRUE(remove({first->id, PartitionId(1)}));
  EXPECT_EQ(find({first->id, PartitionId(2), Offset(0)}).value().first, PartitionId(2));
  EXPECT_EQ(find({first->id, PartitionId(0), Offset(7)}).value().second.record.id, first->id)
      << "a wrong place neither hides the message nor names another";
  ASSERT_TRUE(remove({first->id, PartitionId(2), Offset(0)}));
  EXPECT_EQ(remove({first->id, PartitionId(2), Offset(0)}).error().code(), Errc::not_found)
      << "a repeat takes no other copy";
  ASSERT_TRUE(remove({first->id}));
  EXPECT_EQ(find({first->id}).error().code(), Errc::not_found);
  EXPECT_EQ(progress(parent).backlog, 3000u);
}

TEST_F(OneMessage, IdsOfEveryKind_AreFoundBeforeAndAfterARestart) {
  begin(3);
  produce(1);
  const MessageId derived =
      peek(parent).messages.at(0).second.record.id_at(parent.incarnation, PartitionId(0));
  const MessageId random = parse_message_id("7c9e6679-7425-40de-944b-e07fc1f90ae7").value();
  const MessageId future = parse_message_id("ffffffff-0000-7000-8000-000000000001").value();
  const MessagePtr early = accept(parent, 1500);
  accept_copy(early, 0, random);
  c.sim.run_for(1s);
  accept(parent, 1500);
  accept_copy(early, 0, future);
  for (int round = 0; round < 3; ++round) {
    for (const MessageId& id : {future, random, early->id, derived})
      EXPECT_EQ(find({id}).value().second.record.id, id);
    if (round == 0) restart(2, true);
    c.sim.run_for(5s);
  }
}

TEST_F(OneMessage, NodeOrPartitionIsAway_TheAnswerIsNeverNotFound) {
  begin(3);
  const MessagePtr sent = accept(parent, 1);
  const MessageId unknown = MessageIdSource(9, 9).next(UnixMillis(1));
  EXPECT_EQ(find({unknown}).error().code(), Errc::not_found);
  restart(3, false, [&] {
    EXPECT_THAT(find({unknown}).error().text(), HasSubstr("ingress WAL of node n3"));
    EXPECT_TRUE(find({sent->id}));
  });
  restart(2, false, [&] {
    EXPECT_THAT(find({sent->id}).error().text(), HasSubstr("partition 0"));
    EXPECT_EQ(remove({sent->id}).error().code(), Errc::unavailable);
  });
}

TEST_F(OneMessage, WalCannotDispatch_TheAnswerIsNeverNotFound) {
  options.wrap_target = [this](dispatch::CommitTarget& inner) {
    return std::make_unique<ScriptedTarget>(inner, script);
  };
  begin(1);
  script.refuse = [](const TopicPartition&) { return true; };
  const MessagePtr sent = accept(parent, 1);
  EXPECT_EQ(remove({sent->id}).error().code(), Errc::unavailable);
  script.refuse = nullptr;
  c.sim.run_for(10s);
  EXPECT_TRUE(remove({sent->id}));
}

TEST_F(OneMessage, ForcedReschedule_EndsTheLeaseWithoutCountingIt) {
  begin(3);
  const MessagePtr sent = accept(parent, 1);
  const auto held = take(parent);
  EXPECT_THAT(reschedule(sent, 5s).error().text(), HasSubstr("force"));
  ASSERT_TRUE(c.on(1, queues().change(row_of(parent), {sent->id}, 5s, true)));
  EXPECT_EQ(settle(parent, held.at(0), SettleMode::ack).error().code(), Errc::gone);
  EXPECT_EQ(find({sent->id}).value().second.deliveries, 0u);
  EXPECT_TRUE(take(parent).empty());
  c.sim.run_for(5s);
  EXPECT_EQ(take(parent).size(), 1u);
}

class LateCopy : public OneMessage {
 protected:
  void begin_scripted(int nodes, std::uint32_t partitions = 1) {
    options.wrap_target = [this](dispatch::CommitTarget& inner) {
      return std::make_unique<ScriptedTarget>(inner, script);
    };
    begin(nodes, partitions);
  }
  // Commits a message, and leaves a copy of it in the WAL of the last node.
  void strand(int nodes) {
    begin_scripted(nodes);
    id = accept(parent, 1)->id;
    c.sim.run_for(5s);
    script.refuse = [](const TopicPartition&) { return true; };
    send_copy(nodes, "old");
  }
  void send_copy(int node, std::string payload) {
    Message copy{parent.incarnation,
                 parent.name,
                 PartitionId(0),
                 "",
                 c.running(node).node.clock().wall_millis(),
                 std::move(payload),
                 id};
    ASSERT_TRUE(
        c.on(node, c.broker(node).produce(std::make_shared<const Message>(std::move(copy)))));
  }
  // Lets the WALs dispatch, and returns the payloads that are then delivered.
  std::string delivered() {
    script.refuse = nullptr;
    c.sim.run_for(10s);
    std::string payloads;
    for (const auto& message : take(parent)) payloads += message.record.payload;
    return payloads;
  }
  std::size_t remembered() { return c.broker(1).view()->deletions.rows().size(); }

  MessageId id;
};

TEST_F(LateCopy, ItsNodeReturnsWithASlowClock_OnlyALaterMessageIsDelivered) {
  strand(3);
  restart(3, false, [&] {
    EXPECT_TRUE(remove({id}));
    c.machine(3).clock().step_wall(-1h);
  });
  EXPECT_EQ(delivered(), "");
  send_copy(3, "new");
  EXPECT_EQ(delivered(), "new");
}

TEST_F(LateCopy, ClockOfASingleNodeStepsBack_OnlyALaterMessageIsDelivered) {
  strand(1);
  ASSERT_TRUE(remove({id}));
  c.machine(1).clock().step_wall(-1h);
  send_copy(1, "new");
  EXPECT_EQ(delivered(), "new");
}

TEST_F(LateCopy, CommittedBetweenTheSearchAndTheEntry_IsDeletedToo) {
  strand(3);
  const Nanos searched = c.machine(1).clock().mono() + 2500ms;
  script.refuse = [this, searched](const TopicPartition&) {
    return c.machine(1).clock().mono() < searched;
  };
  ASSERT_TRUE(remove({id}));
  ASSERT_EQ(remembered(), 1u);
  ASSERT_EQ(records(parent).size(), 2u);
  EXPECT_EQ(delivered(), "");
}

TEST_F(LateCopy, MirrorRepeatsItAfterARestart_IsNotDelivered) {
  strand(3);
  script.refuse = nullptr;
  replicate();
  c.sim.run_for(5s);
  script.refuse = [](const TopicPartition&) { return true; };
  send_copy(3, "mirrored");
  restart(3, false, [&] { script.refuse = nullptr; });
  ASSERT_TRUE(remove({id}));
  EXPECT_EQ(remembered(), 1u);
  EXPECT_EQ(delivered(), "");
}

TEST_F(LateCopy, ReroutedAndThenRepeatedAfterACrash_IsNotDelivered) {
  begin_scripted(1, 2);
  script.refuse = [](const TopicPartition& to) { return to.partition == PartitionId(0); };
  // Only the first message waits before it is rerouted.
  accept(parent, 1);
  c.sim.run_for(10s);
  ASSERT_TRUE(remove({accept(parent, 1)->id}));
  EXPECT_EQ(remembered(), 1u);
  restart(1, false, [&] { script.refuse = nullptr; });
  EXPECT_EQ(delivered(), "0");

  ASSERT_TRUE(remove({accept(parent, 1)->id}));
  EXPECT_EQ(remembered(), 1u) << "nothing has been rerouted since";
}

TEST_F(LateCopy, BehindAStalledTopicAndReroutedAfterACrash_IsNotDelivered) {
  begin_scripted(1, 2);
  const Topic other = create_child("other");
  script.refuse = [](const TopicPartition& to) { return to.topic == "other"; };
  accept(other, 1);
  id = accept(parent, 1)->id;
  c.sim.run_for(10s);
  ASSERT_TRUE(remove({id}));
  restart(1, false, [&] {
    script.refuse = [](const TopicPartition& to) { return to.partition == PartitionId(0); };
  });
  c.sim.run_for(10s);
  EXPECT_EQ(delivered(), "");
}

TEST_F(LateCopy, AnotherCopyIsNamedByItsOffset_ItStays) {
  strand(3);
  ASSERT_TRUE(remove({id, PartitionId(0), Offset(0)}));
  EXPECT_EQ(delivered(), "old");
  ASSERT_TRUE(remove({id}));
  EXPECT_EQ(remembered(), 0u) << "every WAL has answered";
}

TEST_F(OneMessage, NewDueTimes_SurviveACrashAMoveAndAFailover) {
  begin(3);
  const MessagePtr sooner = accept(parent, 1, delayed_by(std::chrono::days(300)));
  const MessagePtr later = accept(parent, 1);
  const MessagePtr far = accept(parent, 1);
  ASSERT_TRUE(reschedule(later, 5min));
  ASSERT_TRUE(reschedule(far, std::chrono::days(100)));
  ASSERT_TRUE(reschedule(sooner, 0ms));
  restart(2, false);
  c.sim.run_for(40s);
  ASSERT_TRUE(move_to(c, parent, 3));
  replicate();
  c.sim.run_for(2s);
  lose_owner();
  for (int delivery = 0; delivery < 2; ++delivery) {
    const auto got = take(parent);
    ASSERT_EQ(got.size(), 1u);
    EXPECT_EQ(got[0].record.id, sooner->id);
    EXPECT_EQ(reschedule(sooner, 1s).error().code(), Errc::conflict);
    ASSERT_TRUE(settle(parent, got[0], delivery == 0 ? SettleMode::nack : SettleMode::ack));
  }
  EXPECT_GT(std::chrono::milliseconds(find({far->id}).value().second.wait_ms),
            std::chrono::days(99));
  c.sim.run_for(5min);
  EXPECT_EQ(take(parent).at(0).record.id, later->id);
  EXPECT_EQ(progress(parent).delayed, 1u);
}

TEST_F(OneMessage, OwnerIsLostRightAfterAReschedule_TheNewTimeHolds) {
  begin(3);
  replicate();
  const MessagePtr sent = accept(parent, 1, delayed_by(1h));
  c.sim.run_for(2s);
  // The answer of the owner itself takes no time, in which an entry could reach the followers.
  ASSERT_TRUE(c.on(2, queues(2).change(row_of(parent), {sent->id}, 0ms)));
  lose_owner();
  EXPECT_EQ(take(parent).size(), 1u);
}

TEST_F(OneMessage, OwnerHasJustBeenKilled_TheRequestWaitsForTheFailover) {
  begin(3);
  replicate();
  const MessagePtr sent = accept(parent, 1);
  c.sim.run_for(1s);
  c.machine(2).kill(sim::Machine::Kill::process_exit);
  EXPECT_TRUE(remove({sent->id, PartitionId(0), Offset(0)}));
  EXPECT_TRUE(take(parent).empty());
}

TEST_F(OneMessage, OwnerWakesFromAPause_ItDoesNotDeliverWhatItsSuccessorHasDeleted) {
  begin(3);
  replicate();
  const MessagePtr sent = accept(parent, 1);
  c.sim.run_for(1s);
  c.machine(2).pause();
  wait_until([&] { return owner_of(c, parent) != 2; });
  ASSERT_TRUE(remove({sent->id, PartitionId(0), Offset(0)}));
  c.machine(2).resume();
  api::ConsumeRequest request;
  request.topic = parent.name;
  request.incarnation = parent.incarnation;
  const auto got = c.on(2, c.broker(2).consume(std::move(request)));
  EXPECT_TRUE(!got || got.value().empty());
}

TEST_F(OneMessage, AllNodesWakeFromAPause_TheOwnerLeasesAgain) {
  begin(3);
  replicate();
  accept(parent, 1);
  c.sim.run_for(1s);
  for (const int node : {1, 2, 3}) c.machine(node).pause();
  c.sim.run_for(5s);
  for (const int node : {1, 2, 3}) c.machine(node).resume();
  c.sim.run_for(3s);
  EXPECT_EQ(take(parent).size(), 1u);
}

TEST_F(OneMessage, Retention_LimitsARescheduleAndIsComparedWithTheWaitingMessages) {
  begin(3);
  set(parent, &metastore::TopicPatch::retention_ms, 36'000'000);
  EXPECT_EQ(c.on(1, queues().retention_needed(row_of(parent))), 0ms);
  accept(parent, 1);
  const MessagePtr sent = accept(parent, 1, delayed_by(2h));
  EXPECT_EQ(
      std::chrono::round<std::chrono::minutes>(c.on(1, queues().retention_needed(row_of(parent)))),
      2h);
  EXPECT_THAT(reschedule(sent, 10h).error().text(), HasSubstr("retention deletes the message"));
  EXPECT_TRUE(reschedule(sent, 9h));
}

TEST_F(OneMessage, SnoozeBeyondTheRetention_EndsAMinuteBeforeIt) {
  begin(1);
  set(parent, &metastore::TopicPatch::retention_ms, 3'600'000);
  const MessagePtr older = accept(parent, 1);
  c.sim.run_for(10min);
  const MessagePtr newer = accept(parent, 1);
  std::vector<ReceiptHandle> handles;
  for (const api::LeasedMessage& job : take(parent)) handles.push_back(job.handle);
  for (const Result<void>& result :
       c.on(1, c.broker(1).settle_batch(parent.name, parent.incarnation, handles,
                                        {SettleMode::release, 55min})))
    ASSERT_TRUE(result);
  EXPECT_NEAR(find({older->id}).value().second.wait_ms, 49 * 60'000, 5'000);
  EXPECT_NEAR(find({newer->id}).value().second.wait_ms, 55 * 60'000, 5'000);
}

TEST_F(OneMessage, NackWithADelayBeyondTheRetention_EndsAMinuteBeforeIt) {
  begin(1);
  set(parent, &metastore::TopicPatch::retention_ms, 3'600'000);
  const MessagePtr sent = accept(parent, 1);
  ASSERT_TRUE(settle(parent, take(parent).at(0), {SettleMode::nack, 2h}));
  EXPECT_NEAR(find({sent->id}).value().second.wait_ms, 59 * 60'000, 10'000);
}

TEST_F(OneMessage, PausedTopic_TakesMessagesAndAcksAndWakesItsPollsWhenResumed) {
  begin(3);
  accept(parent, 1);
  const api::LeasedMessage held = take(parent).at(0);
  set(parent, &metastore::TopicPatch::paused, true);
  accept(parent, 1);
  EXPECT_TRUE(take(parent).empty());
  EXPECT_EQ(limits, static_cast<DeliveryLimits>(DeliveryLimit::paused));
  EXPECT_TRUE(settle(parent, held, SettleMode::ack));

  api::ConsumeRequest poll{parent.name, parent.incarnation, std::nullopt, 1, 30s};
  const auto waiting = std::make_shared<std::optional<Result<std::vector<api::LeasedMessage>>>>();
  c.running(3).tasks.spawn("poll", keep(c.broker(3).consume(std::move(poll)), waiting));
  c.sim.run_for(6s);
  ASSERT_FALSE(waiting->has_value());
  set(parent, &metastore::TopicPatch::paused, false);
  ASSERT_TRUE(waiting->has_value());
  EXPECT_EQ(waiting->value().value().size(), 1u);
}

TEST_F(OneMessage, Consumers_AreMergedOverTheNodesAndForgottenAfterFiveMinutes) {
  begin(3);
  const auto on = [&](int node) { return &c.running(node).node.consumers(); };
  const auto list = [&] { return c.on(1, on(1)->list(parent.incarnation)); };
  const auto counted = [&] {
    return c.on(1, c.running(1).node.backlogs().summarize({row_of(parent)})).topics.at(0).consumers;
  };
  const messages::Poller worker{"ann", "mailer", "10.0.0.7"};
  for (const int node : {2, 3})
    messages::Consumers::Poll(on(node), parent.incarnation, worker).delivered(2);
  {
    const messages::Consumers::Poll waiting(on(3), parent.incarnation,
                                            {"bob", "boto3", "10.0.0.8", true});
    const std::vector<SeenConsumer> seen = list().consumers;
    ASSERT_EQ(seen.size(), 2u);
    EXPECT_EQ(seen[0].deliveries, 4u);
    EXPECT_EQ(seen[1], (SeenConsumer{"bob", "boto3", "10.0.0.8", 0, 1, 0, true}));
    EXPECT_EQ(counted(), 2u);
    c.sim.run_for(301s);
    EXPECT_EQ(counted(), 1u);
  }
  restart(3, false, [&] { EXPECT_TRUE(list().unavailable_nodes.contains("n3")); });
}

}  // namespace
}  // namespace narad::node
