// Tests dead letters on whole nodes. The topic "orders" allows two deliveries, and its dead-letter
// topic is "dead".
#include "internal/testing/nodetest/fanout_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

constexpr std::string_view kWarning =
    "cannot move messages to the dead-letter topic; they are kept";

class DeadLetters : public FanoutTest {
 protected:
  // With three nodes, node 2 owns "orders" and node 3 owns "dead".
  void begin(int nodes) {
    options.wrap_dead_letter_target = [this](dispatch::CommitTarget& inner) {
      return std::make_unique<ScriptedTarget>(inner, script);
    };
    start(nodes);
    create_target();
    if (nodes > 1) place(dead, 3);
    set({{}, 2, "dead"});
  }
  void create_target() {
    metastore::TopicSpec spec = topic_spec("dead", 1);
    spec.schema = "false";  // which refuses every produce
    dead = c.on(1, c.broker(1).create_topic(spec)).value();
  }
  void set(metastore::RetryPatch retries) {
    metastore::TopicPatch patch;
    patch.retries = std::move(retries);
    patch.visibility_timeout_ms = 5'000;
    ASSERT_TRUE(c.on(1, c.broker(1).alter_topic("orders", patch)));
    c.sim.run_for(2s);
  }
  std::vector<api::LeasedMessage> consume() { return consume_once(c, 1, parent).value(); }
  // Consumes and nacks the available messages, `times` times.
  void fail(int times) {
    for (; times > 0; --times) {
      for (const api::LeasedMessage& message : consume()) {
        EXPECT_TRUE(c.on(
            1, c.broker(1).settle("orders", parent.incarnation, message.handle, SettleMode::nack)));
      }
    }
    c.sim.run_for(2s);
  }
  void refuse_commits() {
    script.refuse = [](const TopicPartition&) { return true; };
  }
  metrics::Registry& metrics() { return c.running(owner_of(c, parent)).node.metrics(); }
  double blocked() {
    return metrics().gauge("narad_dead_letter_blocked_messages", {"orders"}).value();
  }
  std::uint64_t unacked() {
    storage::Partitions& partitions = c.running(owner_of(c, parent)).node.partitions();
    return partitions.find_open({"orders", PartitionId(0)})->delivery->stats().lag;
  }

  Topic dead;
};

TEST_F(DeadLetters, LastLeaseRunsOutWhileNobodyPolls_MessagesMoveWithKeyAndBytes) {
  begin(1);
  produce(3);
  fail(1);
  EXPECT_EQ(consume().size(), 3U);
  EXPECT_TRUE(received(dead).empty());
  c.sim.run_for(7s);
  EXPECT_EQ(received(dead), numbers(0, 3));
  for (const StoredRecord& r : records(dead)) EXPECT_EQ(r.key, key_of(std::stoi(r.payload)));
  EXPECT_EQ(unacked(), 0U);
  EXPECT_EQ(metrics().counter("narad_dead_letter_messages_total", {"orders"}).value(), 3);
}

TEST_F(DeadLetters, TargetRefuses_MessagesStayAndAreReportedWhileOthersAreDelivered) {
  begin(1);
  refuse_commits();
  produce(3);
  fail(2);
  c.sim.run_for(50s);
  EXPECT_EQ(unacked(), 3U);
  EXPECT_EQ(blocked(), 3);
  EXPECT_GT(metrics().counter("narad_dead_letter_failures_total", {"orders"}).value(), 5);
  EXPECT_EQ(c.machine(1).log().count(kWarning), 1U);
  produce(1);
  EXPECT_EQ(consume_all(c, 1, parent), std::set<std::string>{"3"});
  script.refuse = nullptr;
  c.sim.run_for(6s);
  EXPECT_EQ(received(dead), numbers(0, 3));
  EXPECT_EQ(blocked(), 0);
  EXPECT_EQ(unacked(), 0U);
}

TEST_F(DeadLetters, AnswerOfACommitIsLost_MessageIsDuplicated) {
  begin(1);
  script.answers_to_lose = 1;
  produce(1);
  fail(2);
  EXPECT_EQ(received(dead), (Numbers{0, 0}));
  EXPECT_EQ(unacked(), 0U);
}

TEST_F(DeadLetters, TargetIsDeletedAndRecreated_MessagesWaitAcrossARestartUntilItIsSetAgain) {
  begin(1);
  ASSERT_TRUE(c.on(1, c.broker(1).delete_topic("dead")));
  create_target();
  produce(2);
  fail(2);
  restart(1, true);
  c.sim.run_for(10s);
  EXPECT_EQ(blocked(), 2);
  EXPECT_TRUE(received(dead).empty());
  set({{}, {}, "dead"});
  EXPECT_EQ(received(dead), numbers(0, 2));
}

TEST_F(DeadLetters, LimitIsTurnedOff_WaitingMessagesAreDeliveredAgain) {
  begin(1);
  refuse_commits();
  produce(2);
  fail(2);
  set({{}, 0, {}});
  EXPECT_EQ(consume_all(c, 1, parent), (std::set<std::string>{"0", "1"}));
}

TEST_F(DeadLetters, SourceMovesWhileTheTargetsOwnerIsDown_NewOwnerSendsThemWithoutAConsumer) {
  begin(3);
  produce(2);
  fail(2);
  ASSERT_EQ(received(dead), numbers(0, 2));
  restart(3, false, [&] {
    c.sim.run_for(10s);
    produce(2);
    fail(2);
    EXPECT_EQ(blocked(), 2);
    EXPECT_TRUE(move_to(c, parent, 1));
    c.sim.run_for(5s);
    EXPECT_EQ(blocked(), 2);
  });
  c.sim.run_for(10s);
  EXPECT_EQ(received(dead), numbers(0, 4));
  EXPECT_EQ(unacked(), 0U);
}

TEST_F(DeadLetters, MakerOfTheLinkLosesItsGrant_MessagesWaitUntilItIsRestored) {
  begin(1);
  const auto propose = [&](metastore::Command command) {
    ASSERT_TRUE(c.on(1, c.running(1).node.metastore().propose(std::move(command))).value().done());
  };
  propose(metastore::CreateUser{"ann", "$2b$04$" + std::string(53, 'h'), {}, false, UnixMillis(1)});
  set({.dead_letter_topic = "dead", .dead_letter_user = "ann"});
  produce(2);
  fail(2);
  c.sim.run_for(10s);
  EXPECT_EQ(blocked(), 2);
  EXPECT_TRUE(received(dead).empty());
  propose(metastore::SetUserGrants{"ann",
                                   c.broker(1).view()->users.find("ann")->changed_at,
                                   {{GrantAction::produce, {"dead"}}},
                                   UnixMillis(2)});
  c.sim.run_for(6s);
  EXPECT_EQ(received(dead), numbers(0, 2));
}

TEST_F(DeadLetters, OnePartitionOfTheTargetRefuses_TheOthersTakeItsShare) {
  begin(1);
  const Topic wide = c.on(1, c.broker(1).create_topic(topic_spec("wide", 3))).value();
  set({{}, {}, "wide"});
  script.refuse = [](const TopicPartition& to) { return to.partition == PartitionId(1); };
  produce(30);
  fail(2);
  c.sim.run_for(10s);
  EXPECT_EQ(unacked(), 0U);
  EXPECT_EQ(received(wide, 0).size() + received(wide, 2).size(), 30U);
}

}  // namespace
}  // namespace narad::node
