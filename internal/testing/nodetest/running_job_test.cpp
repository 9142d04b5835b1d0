// The leases of an ordinary topic outlast its owners, and none stays without a holder.
#include "internal/messages/broker/local_broker.h"
#include "internal/storage/delivery/journal/stored_leases.h"
#include "internal/testing/nodetest/four_nodes_for_test.h"
#include "internal/testing/nodetest/queue_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class RunningJob : public QueueTest {
 protected:
  static constexpr const char* kJournal = "/data/topics/orders/p00000/consumer.leases";

  api::ConsumeRequest request() const {
    return {.topic = parent.name,
            .incarnation = parent.incarnation,
            .partition = {},
            .max = 10,
            .visibility = 1h};
  }
  std::size_t stored_on(int node) {
    return delivery::decode_leases(c.machine(node).disk().seen_bytes(kJournal).value(), 0)
        .state.leases.size();
  }
};

TEST_F(RunningJob, EveryChangeOfOwner_KeepsItsLease) {
  begin(3);
  produce(6);
  auto held = take(parent, 6, 1h);
  through_every_change([&] {
    c.sim.run_for(40s);  // for the old connections to close
    ASSERT_THAT(take(parent), IsEmpty());
    ASSERT_TRUE(settle(parent, held.back(), SettleMode::ack));
    held.pop_back();
    c.sim.run_for(1s);
  });
  EXPECT_EQ(progress(parent).backlog, 0u);
}

TEST_F(RunningJob, AckAfterTheFinalEntry_IsLeftToTheNextOwner) {
  begin(3);
  replicate();
  produce(1);
  const auto held = take(parent, 1, 1h);
  c.running(2)
      .node.partitions()
      .find_open({"orders", PartitionId(0)})
      ->delivery->stored_leases()
      .seal();
  EXPECT_EQ(settle(parent, held.at(0), SettleMode::ack).error().code(), Errc::not_owner);
  ASSERT_TRUE(move_to(c, parent, 3));
  EXPECT_TRUE(settle(parent, held[0], SettleMode::ack));
}

TEST_F(RunningJob, NackJustBeforeAFailover_DoesNotBringTheLeaseBack) {
  begin(3);
  replicate();
  produce(1);
  const auto held = take(parent, 1, 1h);
  c.sim.run_for(2s);
  ASSERT_TRUE(settle(parent, held.at(0), SettleMode::nack));
  lose_owner();
  EXPECT_THAT(take(parent), SizeIs(1));
}

TEST_F(RunningJob, LateExtendBeforeAnyAck_OutlastsItsOwner) {
  begin(3);
  replicate();
  produce(1);
  const auto held = take(parent, 1, 1s);
  c.sim.run_for(3s);
  Settlement extend(SettleMode::extend);
  extend.late = true;
  extend.visibility = 1h;
  ASSERT_TRUE(settle(parent, held.at(0), extend));
  c.sim.run_for(3s);
  lose_owner();
  EXPECT_TRUE(settle(parent, held[0], SettleMode::ack));
}

TEST_F(RunningJob, OwnerStartsLongBeforeALeaderExists_TheLeaseCanBeExtended) {
  begin(3);
  produce(1);
  const auto held = take(parent, 1, 10s);
  c.sim.run_for(2s);
  for (const int node : {1, 2, 3}) c.machine(node).kill(sim::Machine::Kill::power_cut);
  c.machine(2).boot();
  c.sim.run_for(70s);
  ASSERT_TRUE(c.on(2, c.running(2).node.partitions().open(
                          {"orders", PartitionId(0)}, parent.incarnation, storage::OpenFor::read)));
  c.sim.run_for(30s);
  for (const int node : {1, 3}) c.machine(node).boot();
  wait_until([&] { return c.ready(1) && c.ready(2); });
  EXPECT_TRUE(settle(parent, held.at(0), SettleMode::extend));
}

TEST_F(RunningJob, LeaseRunsOutAtAnOwnerThatIsBeingReplaced_ItMakesNoDeadLetter) {
  begin(3);
  replicate();
  const Topic dead = c.on(1, c.broker(1).create_topic(topic_spec("dead", 1))).value();
  place(dead, 1);
  set(parent, &metastore::TopicPatch::retries,
      metastore::RetryPatch{.max_deliveries = 1, .dead_letter_topic = "dead"});
  produce(1);
  const auto held = take(parent, 1, 3s);
  c.sim.run_for(2900ms);
  cut_off(2);
  wait_until([&] { return owner_of(c, parent) != 2; });
  ASSERT_TRUE(settle(parent, held.at(0), SettleMode::ack));
  c.net.heal();
  c.sim.run_for(20s);
  EXPECT_THAT(take(dead), IsEmpty());
}

TEST_F(RunningJob, LeaseOfTheSuccessor_IsNotCalledLostByTheOwnerThatIsCutOff) {
  begin(3);
  replicate();
  produce(1);
  c.sim.run_for(2s);
  cut_off(2);
  wait_until([&] { return owner_of(c, parent) != 2; });
  std::vector<api::LeasedMessage> held;
  for (int tries = 0; held.empty() && tries < 20; ++tries) held = take(parent, 1, 1h);
  // At first, the old owner has yet to notice anything.
  for (const SettleMode mode : {SettleMode::extend, SettleMode::nack, SettleMode::ack}) {
    const Result<void> settled =
        c.on(2, c.broker(2).settle(parent.name, parent.incarnation, held.at(0).handle, mode));
    EXPECT_EQ(settled.error().code(), Errc::unavailable) << settled.error().text();
    c.sim.run_for(5s);
  }
  EXPECT_TRUE(settle(parent, held.at(0), SettleMode::ack));
}

TEST_F(RunningJob, RepeatedAck_IsKnownToAnOwnerThatIsAlone) {
  begin(3);
  replicate();
  produce(1);
  const ReceiptHandle handle = take(parent, 1, 1h).at(0).handle;
  for (const int node : {1, 3}) c.machine(node).kill(sim::Machine::Kill::power_cut);
  c.sim.run_for(10s);
  const auto ack = [&] {
    return c.on(2, c.broker(2).settle(parent.name, parent.incarnation, handle, SettleMode::ack));
  };
  ASSERT_TRUE(ack());
  EXPECT_TRUE(is_already_acked(ack().error()));
}

class UnknownLease : public FourNodes {
 protected:
  Errc ack_at_owner() {
    const ReceiptHandle handle{PartitionId(0), Offset(0), 17};
    return on(2, broker(2).settle(topic.name, topic.incarnation, handle, {})).error().code();
  }
};

TEST_F(UnknownLease, OwnerLacksAFollower_ItIsGone) {
  create({"n2", "n3", "n4"});
  machine(4).kill(sim::Machine::Kill::power_cut);
  sim.run_for(5s);
  EXPECT_EQ(ack_at_owner(), Errc::gone);
}

TEST_F(UnknownLease, OwnerLacksALeader_ItIsGone) {
  create({"n2", "n4"});
  for (const int node : {1, 3}) machine(node).kill(sim::Machine::Kill::power_cut);
  sim.run_for(10s);
  ASSERT_FALSE(on(2, broker(2).catch_up()));
  EXPECT_EQ(ack_at_owner(), Errc::gone);
}

TEST_F(RunningJob, LeasesOfAnOwnerThatWasCutOff_DoNotReturnWithIt) {
  begin(3);
  replicate();
  produce(1);
  cut_off(2);
  ASSERT_THAT(c.on(2, c.broker(2).consume(request())).value(), SizeIs(1));
  c.sim.run_for(10s);
  ASSERT_EQ(stored_on(2), 1u);
  c.net.heal();
  wait_until([&] { return row(parent).in_sync.size() == 3; });
  c.sim.run_for(2s);
  EXPECT_EQ(stored_on(2), 0u);
}

TEST_F(RunningJob, ResponseOfTheOwnerIsLost_ItsMessagesAreNextAndUncounted) {
  begin(3);
  produce(13);
  ASSERT_THAT(take(parent, 1, 1h), SizeIs(1));
  cut_off(2, false);
  EXPECT_FALSE(c.on(1, c.broker(1).consume(request())));
  c.net.heal();
  wait_until([&] {
    return c.broker(1).view()->members.find("n2")->status == metastore::MemberStatus::alive;
  });
  c.sim.run_for(2s);
  const auto again = take(parent);
  ASSERT_THAT(again, SizeIs(12));
  EXPECT_EQ(again[0].delivery_count + again[0].uncounted_receives, 1u);
}

TEST_F(RunningJob, RevocationOvertakesItsCall_TheCallLeasesNothing) {
  begin(1);
  produce(1);
  Node& node = c.running(1).node;
  broker::LocalBroker owner(c.machine(1).env(), "n1", node.metastore(), node.partitions());
  ASSERT_TRUE(
      c.on(1, owner.revoke({parent.name, parent.incarnation, {PartitionId(0)}, {7}})).at(0));
  const auto consume = [&](std::uint64_t call) {
    return c.on(1, owner.consume(parent.name, parent.incarnation, {}, 1, nullptr, {.call = call}))
        .value();
  };
  EXPECT_THAT(consume(7), IsEmpty());
  EXPECT_THAT(consume(8), SizeIs(1));
}

TEST_F(RunningJob, ClockIsCorrectedBeforeACrash_TheLeaseKeepsItsEnd) {
  begin(1);
  produce(1);
  c.machine(1).clock().step_wall(-1h);
  ASSERT_THAT(take(parent, 1, 10min), SizeIs(1));
  c.sim.run_for(2s);
  c.machine(1).clock().step_wall(1h);
  c.sim.run_for(10s);
  restart(1, false);
  EXPECT_GT(peek(parent).messages.at(0).second.wait_ms, 500'000u);
}

TEST_F(RunningJob, JournalLosesEntries_TheScrubRepairsIt) {
  begin(3);
  replicate();
  produce(2);
  ASSERT_THAT(take(parent, 1, 12h), SizeIs(1));
  c.sim.run_for(2s);
  const Bytes before = c.machine(2).disk().seen_bytes(kJournal).value();
  ASSERT_THAT(take(parent, 1, 12h), SizeIs(1));
  c.sim.run_for(2s);
  for (const int node : {2, 3}) ASSERT_TRUE(replace_file(c.machine(node).disk(), kJournal, before));
  for (int n = 0; n < 120 && stored_on(2) + stored_on(3) < 4; ++n) c.sim.run_for(10s);
  EXPECT_EQ(stored_on(2) + stored_on(3), 4u);
}

// Version 1 of the journal has the lease of "a1". "a2" has the same key, and "b1" has another.
TEST_F(QueueTest, OrderedLeaseOfAnEarlierRelease_HoldsItsKeyUntilItIsAcked) {
  const ReceiptHandle handle{PartitionId(0), Offset(0),
                             start_recorded("ordered-lease").note("nonce0")};
  const std::vector<api::LeasedMessage> others = take(parent);
  ASSERT_EQ(others.size(), 1U);
  EXPECT_EQ(others[0].record.payload, "b1");
  restart(1, false);
  EXPECT_TRUE(take(parent).empty());
  EXPECT_TRUE(
      c.on(1, c.broker(1).settle(parent.name, parent.incarnation, handle, SettleMode::ack)));
  EXPECT_EQ(take(parent).at(0).record.payload, "a2");
}

}  // namespace
}  // namespace narad::node
