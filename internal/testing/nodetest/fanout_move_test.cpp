// Tests fan-out in a cluster while the parent's partition is moved, promoted or reset, and while
// nodes are down or cut off. Node 2 owns the parent's partition, and node 1 those of the children.
#include "internal/testing/nodetest/fanout_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;

class FanoutMove : public FanoutTest {
 protected:
  // Keeps the node's cursors from writing their files, so that a new one cannot start.
  void hold_cursors(int node) {
    c.machine(node).disk().fail_call(sim::FsCall::pwrite, 1, true, ENOSPC,
                                     "/topics/orders/p00000/fanout-");
  }
  void kill(int node) { c.machine(node).kill(sim::Machine::Kill::power_cut); }
  // Starts a slow move to node 3, and promotes its incomplete copy after `meanwhile` and the death
  // of node 2. Returns the end of that copy.
  int promote_part_of_the_log(const std::function<void()>& meanwhile) {
    EXPECT_TRUE(c.on(1, c.admin(1).set_move_rate(64'000)));
    order_move(c, parent, 3);
    wait_until([&] { return segments_in(c.machine(3), "/.moves/").size() == 2; });
    meanwhile();
    kill(2);
    c.sim.run_for(20s);
    wire::PromoteRequest request;
    request.partition = {parent.name, PartitionId(0)};
    request.accept_loss = true;
    const wire::Promotion done = c.on(1, c.admin(1).promote_move(std::move(request))).value();
    EXPECT_EQ(done.outcome, wire::PromoteOutcome::promoted) << done.detail;
    return static_cast<int>(done.copy.end.value());
  }
};

TEST_F(FanoutMove, CUR_3_MovesUnderLoad_LoseNothingAndRepeatAtMostABatchEach) {
  configure = [](Config& config) { config.fanout.max_batch_records = 8; };
  start(3);
  const Topic child = create_child("copy");
  produce(100);
  for (const int to : {3, 2, 1}) {
    order_move(c, parent, to);
    for (int i = 0; i < 5000 && owner_of(c, parent) != to; ++i) {
      send(1);
      c.sim.run_for(5ms);
    }
    ASSERT_EQ(owner_of(c, parent), to);
    produce(10);
  }
  catch_up();
  EXPECT_EQ(first_copies(child), numbers(0, produced));
  EXPECT_LE(received(child).size(), static_cast<std::size_t>(produced) + 3 * 8);
}

TEST_F(FanoutMove, CUR_7_CUR_9_CUR_10_LinkWithoutACursor_BeginsAtItsAttachOffset) {
  start(3);
  produce(5);
  const Topic lost = create_child("lost");
  produce(5);
  hold_cursors(2);
  const Topic fresh = create_child("fresh");
  produce(5);
  ASSERT_EQ(cursor_path(2, fresh), "");
  // The new owner cannot read its cursor files until one of them has been lost.
  sim::SimFs& disk = c.machine(3).disk();
  disk.fail_call(sim::FsCall::pread, 1, true, EIO, "/topics/orders/p00000/fanout-");
  ASSERT_TRUE(move_to(c, parent, 3));
  EXPECT_EQ(stored_cursor(3, fresh), Offset(10));
  ASSERT_TRUE(disk.remove(cursor_path(3, lost)));
  disk.clear_failures();
  const Topic late = create_child("late");
  produce(5);
  catch_up();
  EXPECT_EQ(first_copies(lost), numbers(5, 20));
  EXPECT_EQ(std::ranges::count(received(lost), 5), 2);
  EXPECT_EQ(received(fresh), numbers(10, 20));
  EXPECT_EQ(received(late), numbers(15, 20));
}

TEST_F(FanoutMove, PendingDelayWindow_MovesToANodeWhoseClockIsBehind_AndNothingIsEarly) {
  start(3);
  const Topic child = create_child("later", 30'000);
  c.machine(3).clock().step_wall(-20s);
  produce(20);
  ASSERT_TRUE(move_to(c, parent, 3));
  produce(20);
  EXPECT_TRUE(received(child).empty());
  catch_up();
  const std::vector<StoredRecord> originals = records(parent), copies = records(child);
  EXPECT_TRUE(std::ranges::is_sorted(originals, {}, &StoredRecord::commit_time));
  ASSERT_EQ(received(child), numbers(0, 40));
  for (std::size_t i = 0; i < copies.size(); ++i) {
    EXPECT_GE(copies[i].commit_time, originals[i].commit_time.plus(30'000));
  }
}

TEST_F(FanoutMove, CUR_6_ForcePromoteBelowTheCursorAndTheAttachOffset_SkipsNoNewRecord) {
  options.log.segment_bytes = 100'000;
  start(3);
  const Topic early = create_child("early");
  place(early, 3);
  padding = 3000;
  // Moved by an operator, so that the balancer does not give it to the node that will die.
  const Topic late = c.on(1, c.broker(1).create_topic(topic_spec("late", 1))).value();
  produce_some(c, late, 0, 1);
  place(late, 3);
  place(late, 1);
  for (int i = 0; i < 20; ++i) produce(10);
  const int end = promote_part_of_the_log([&] {
    EXPECT_TRUE(c.on(1, c.broker(1).attach_child(late.name, late.incarnation, link())));
    hold_cursors(3);
  });
  ASSERT_LT(end, 190);
  // The new log grows past the old offsets before a new cursor can start.
  padding = 0;
  produce(250);
  c.machine(3).disk().clear_failures();
  catch_up();
  EXPECT_EQ(first_copies(early), numbers(0, 450));
  EXPECT_TRUE(std::ranges::includes(first_copies(late), numbers(200, 450)));
}

TEST_F(FanoutMove, Reset_CopiesTheNewLogFromItsBeginning) {
  start(3);
  produce(5);
  const Topic child = create_child("copy");
  produce(2);
  kill(2);
  c.sim.run_for(20s);
  ResetRequest request;
  request.partition = TopicPartition{parent.name, PartitionId(0)};
  ASSERT_TRUE(c.on(1, c.admin(1).reset_partitions(std::move(request))));
  produce(10);
  catch_up();
  EXPECT_EQ(received(child), numbers(5, 17));
}

TEST_F(FanoutMove, ChildsOwnerDown_IsWaitedFor) {
  start(3);
  const Topic child = create_child("copy");
  place(child, 3);
  produce(5);
  kill(3);
  produce(5);
  c.sim.run_for(20s);
  EXPECT_EQ(lags().at(0).messages(), 5u);
  c.machine(3).boot();
  catch_up();
  EXPECT_EQ(received(child), numbers(0, 10));
}

TEST_F(FanoutMove, ParentsOwnerSilent_LagIsIncompleteWithinTwoSecondsAndAnAttachFails) {
  start(3, 2);
  create_child("copy");
  produce(5);
  c.machine(2).pause();
  const Nanos asked = c.machine(1).clock().mono();
  const api::ChildLag lag = lags().at(0);
  EXPECT_LT(c.machine(1).clock().mono() - asked, 2s);
  EXPECT_EQ(lag.partitions, (std::vector<std::optional<std::uint64_t>>{std::nullopt, 0}));
  c.sim.run_for(10s);
  const auto refused = c.on(1, c.broker(1).create_child({topic_spec("other", 1), link()}));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code(), Errc::unavailable);
}

// A metastore whose barriers fail while `*confirms` is false, although it seems to be caught up.
class Unconfirmed final : public metastore::Proposer {
 public:
  Unconfirmed(metastore::Proposer& inner, std::shared_ptr<bool> confirms)
      : inner_(inner), confirms_(std::move(confirms)) {}
  Task<Result<RaftIndex>> barrier(Nanos deadline) override {
    if (!*confirms_) co_return Error(Errc::unavailable, "no leader");
    co_return co_await inner_.barrier(deadline);
  }
  Task<Result<metastore::CommandResult>> propose(metastore::Command command) override {
    return inner_.propose(std::move(command));
  }
  metastore::ViewPtr view() const override { return inner_.view(); }
  Event& changed() override { return inner_.changed(); }
  metastore::LeaderView leader() const override { return inner_.leader(); }
  bool caught_up() const override { return inner_.caught_up(); }

 private:
  metastore::Proposer& inner_;
  const std::shared_ptr<bool> confirms_;
};

TEST_F(FanoutMove, WithoutTheLeadersConfirmation_NoCursorFileIsCreatedOrDeleted) {
  const auto confirms = std::make_shared<bool>(true);
  options.fanout.metastore = [confirms](metastore::Proposer& inner) {
    return std::make_unique<Unconfirmed>(inner, confirms);
  };
  start(3);
  const Topic detached = create_child("detached");
  produce(1);
  catch_up();
  *confirms = false;
  ASSERT_TRUE(c.on(1, c.broker(1).detach_child(parent.name, detached.name)));
  const Topic attached = create_child("attached");
  produce(1);
  c.sim.run_for(65s);
  EXPECT_NE(cursor_path(2, detached), "");
  EXPECT_EQ(cursor_path(2, attached), "");
  *confirms = true;
  c.sim.run_for(35s);
  EXPECT_EQ(cursor_path(2, detached), "");
  EXPECT_EQ(received(attached), Numbers{1});
}

}  // namespace
}  // namespace narad::node
