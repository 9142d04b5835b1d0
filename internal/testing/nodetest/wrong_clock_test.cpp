// One clock is wrong and is corrected: nothing expires early, and nothing is late afterwards.
#include <gmock/gmock.h>

#include "internal/storage/delivery/history_file.h"
#include "internal/testing/nodetest/queue_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class WrongClock : public QueueTest {
 protected:
  static constexpr Nanos kYear = std::chrono::days(365);

  void step(int node, Nanos by) { c.machine(node).clock().step_wall(by); }
  void keep_for(std::chrono::milliseconds time) {
    set(parent, &metastore::TopicPatch::retention_ms, time.count());
  }
  std::vector<std::string> files(int node) {
    return segments_in(c.machine(node), "/topics/orders/");
  }
  bool has_first_record(int node) {
    return files(node).at(0).ends_with(seglog::segment_name(Offset(0)));
  }
  // Commits one record with the clock of a single node a year ahead.
  void produce_in_the_future() {
    step(1, kYear);
    produce(1);
    step(1, -kYear);
  }
  // The partition holds a message that is due in two minutes.
  void start_owner_ahead_beside_a_dead_member() {
    begin(3);
    accept(parent, 1, delayed_by(2min));
    c.sim.run_for(5s);
    c.machine(3).kill(sim::Machine::Kill::power_cut);
    restart(2, false, [&] { step(2, kYear); });
    EXPECT_LT(c.running(2).node.clock().wall(), c.machine(1).clock().wall() + 3s);
  }
  // The partition's only message is due in five minutes.
  void expect_wait_to_survive_moves_between_clocks() {
    const Nanos due = c.sim.now() + 5min;
    for (int move = 0; move < 12; ++move) {
      ASSERT_TRUE(move_to(c, parent, move % 2 == 0 ? 3 : 2));
      const std::chrono::milliseconds wait(peek(parent).messages.at(0).second.wait_ms);
      ASSERT_LT(std::chrono::abs(c.sim.now() + wait - due), 2s) << "after move " << move;
    }
    c.sim.run_for(due - 2s - c.sim.now());
    EXPECT_THAT(take(parent), IsEmpty());
    c.sim.run_for(5s);
    EXPECT_THAT(take(parent), SizeIs(1));
  }
  void backdate_files(int node) {
    const UnixMillis then(c.machine(node).clock().wall_millis().value() - 7'200'000);
    for (const std::string& path : files(node))
      ASSERT_TRUE(c.machine(node).disk().set_mtime(path, then));
    keep_for(1h);
  }
};

TEST_F(WrongClock, SlowForOneWriteBeforeACrash_ExpiresNothing) {
  begin(1);
  keep_for(2h);
  accept(parent, 2);
  c.sim.run_for(5s);
  step(1, -3h);
  accept(parent, 1);
  wait_until([&] { return c.running(1).node.undispatched() == 0U; });
  // The error is on record before the file is written, and not only at the next check.
  const auto saved = c.machine(1).disk().seen_bytes("/data/clock");
  EXPECT_THAT(std::string(as_chars(saved.value())), ::testing::EndsWith(" 10800000\n"));
  restart(1, false, [&] { step(1, 3h); });
  c.sim.run_for(2min);
  EXPECT_THAT(take(parent), SizeIs(3));
}

TEST_F(WrongClock, ErrorWithinTheTolerance_DoesNotShortenAShortRetention) {
  begin(1);
  keep_for(1min);
  for (const Nanos error : {4min, -4min}) {
    accept(parent, 1);
    c.sim.run_for(1s);
    step(1, error);
    accept(parent, 1);
    c.sim.run_for(20s);
    step(1, -error);
    c.sim.run_for(20s);
    EXPECT_THAT(take(parent), SizeIs(2));
  }
  c.sim.run_for(1min);
  EXPECT_FALSE(has_first_record(1));
}

TEST_F(WrongClock, ClocksDifferWithinTheTolerance_MovesDoNotAddUpTheDifference) {
  begin(3);
  step(2, 1500ms);
  const MessagePtr sent = accept(parent, 1);
  c.sim.run_for(5s);
  ASSERT_TRUE(c.on(1, queues().change(row_of(parent), {sent->id}, 5min)));
  expect_wait_to_survive_moves_between_clocks();
}

TEST_F(WrongClock, ClocksDifferWithinTheTolerance_HandOversDoNotAddUpTheDifference) {
  begin(3);
  replicate();
  step(2, 1500ms);
  produce(1);
  Settlement later(SettleMode::nack);
  later.delay = 5min;
  ASSERT_TRUE(settle(parent, take(parent).at(0), later));
  expect_wait_to_survive_moves_between_clocks();
}

TEST_F(WrongClock, ClocksDifferWithinTheTolerance_ALeaseKeepsItsEnd) {
  begin(3);
  replicate();
  step(2, 1500ms);
  produce(1);
  Settlement longer(SettleMode::extend);
  longer.visibility = 5min;
  ASSERT_TRUE(settle(parent, take(parent).at(0), longer));
  expect_wait_to_survive_moves_between_clocks();
}

TEST_F(WrongClock, OwnerExpiresYoungRecords_FollowersKeepThem) {
  begin(3);
  replicate();
  produce(3);
  backdate_files(2);
  c.sim.run_for(30s);
  ASSERT_FALSE(has_first_record(2));
  EXPECT_TRUE(has_first_record(1) && has_first_record(3));
}

TEST_F(WrongClock, OwnerExpiresYoungRecordsWhileAFollowerIsDown_ItQuarantinesThem) {
  begin(3);
  replicate();
  produce(3);
  restart(3, true, [&] {
    c.sim.run_for(10s);
    produce(3);
    c.sim.run_for(5s);
    backdate_files(2);
    c.sim.run_for(30s);
  });
  wait_until([&] { return row(parent).in_sync.size() == 3; });
  EXPECT_THAT(segments_in(c.machine(3), "quarantine"), SizeIs(1));
}

TEST_F(WrongClock, MemberIsAYearAhead_ItsCommitsAndDelaysUseTheClustersTime) {
  begin(3);
  replicate();
  step(2, kYear);
  const MessagePtr sent = accept(parent, 1, delayed_by(30s));
  c.sim.run_for(25s);
  EXPECT_THAT(take(parent), IsEmpty());
  c.sim.run_for(6s);
  EXPECT_LT(take(parent).at(0).record.commit_time, sent->accepted_at.plus(2'000));
}

TEST_F(WrongClock, OwnerStartsAYearAheadWhileAMemberIsDown_ReleasesNoDelayedMessage) {
  start_owner_ahead_beside_a_dead_member();
  EXPECT_THAT(take(parent), IsEmpty());
  c.sim.run_for(2min);
  EXPECT_THAT(take(parent), SizeIs(1));
}

TEST_F(WrongClock, OneOfTwoClocksStoodStillWhileTheClusterWasOff_ExpiresNothing) {
  begin(3);
  keep_for(5min);
  c.sim.run_for(5s);
  for (int i = 1; i <= 3; ++i) c.machine(i).kill(sim::Machine::Kill::power_cut);
  c.sim.run_for(10min);
  step(2, -10min);
  for (int i = 1; i <= 2; ++i) c.machine(i).boot();
  wait_until([&] { return c.ready(1) && c.ready(2); });
  produce(3);
  restart(2, false, [&] { step(2, 10min); });
  c.machine(3).boot();
  c.sim.run_for(2min);
  EXPECT_THAT(take(parent), SizeIs(3));
  c.sim.run_for(5min);
  EXPECT_FALSE(has_first_record(2));
}

TEST_F(WrongClock, StartIn1970_DelaysAndBackoffsEndOnTimeAfterTheCorrection) {
  begin(1);
  accept(parent, 1);
  Settlement later(SettleMode::nack);
  later.delay = 3min;
  ASSERT_TRUE(settle(parent, take(parent).at(0), later));
  accept(parent, 1, delayed_by(3min));
  c.sim.run_for(2min);
  restart(1, false, [&] { step(1, -55 * kYear); });
  EXPECT_THAT(take(parent), IsEmpty());
  c.sim.run_for(15s);
  step(1, 55 * kYear);
  c.sim.run_for(30s);
  EXPECT_THAT(take(parent), IsEmpty());
  c.sim.run_for(16s);
  EXPECT_THAT(take(parent), SizeIs(2));
}

TEST_F(WrongClock, SingleNodeStepsAYearAhead_ReleasesNoDelayedMessage) {
  begin(1);
  accept(parent, 1, delayed_by(1h));
  c.sim.run_for(5s);
  step(1, kYear);
  c.sim.run_for(1min);
  EXPECT_THAT(take(parent), IsEmpty());
}

TEST_F(WrongClock, EarlierReleaseStoredAWaitOfAYear_TheMessageIsDelivered) {
  begin(1);
  accept(parent, 1, delayed_by(10s));
  c.sim.run_for(15s);
  restart(1, true, [&] {
    const delivery::DeliveryHistory history{{{Offset(0), 0, kYear / 1ms}}, {}};
    ASSERT_TRUE(delivery::store_history(c.machine(1).disk(), "/data/topics/orders/p00000",
                                        parent.incarnation.value(), history,
                                        c.machine(1).clock().wall_millis()));
  });
  const std::size_t at_opening = take(parent).size();
  EXPECT_EQ(at_opening + take(parent).size(), 1u);
}

TEST_F(WrongClock, EarlierLevelDatedThePartitionInTheFuture_ItRecoversAfterTheUpgrade) {
  // The parent's first record is dated a year ahead, and the second has the same time.
  start_recorded("dated-in-the-future");
  const Topic child = c.broker(1).view()->topics.get("later")->topic;
  c.sim.run_for(20s);
  produce(1);
  EXPECT_LE(records(parent).at(2).commit_time, c.machine(1).clock().wall_millis());
  EXPECT_THAT(received(child), IsEmpty());
  c.sim.run_for(15s);
  EXPECT_EQ(received(child), numbers(0, 2));
  c.sim.run_for(50s);
  EXPECT_EQ(received(child), numbers(0, 3));
}

TEST_F(WrongClock, LastWriteIsDatedInTheFuture_ItExpiresOneRetentionAfterTheCorrection) {
  begin(1);
  keep_for(2min);
  c.sim.run_for(5s);
  produce_in_the_future();
  c.sim.run_for(110s);
  EXPECT_TRUE(has_first_record(1));
  c.sim.run_for(30s);
  EXPECT_FALSE(has_first_record(1));
}

TEST_F(WrongClock, CorrectedWhileNothingWaits_TheNextDelayedMessageCountsAsDelayed) {
  begin(1);
  produce(1);
  restart(1, true, [&] { step(1, -kYear); });
  (void)peek(parent);  // opens the partition
  step(1, kYear);
  c.sim.run_for(10s);
  accept(parent, 1, delayed_by(1h));
  c.sim.run_for(10s);
  EXPECT_EQ(progress(parent).delayed, 1U);
}

TEST_F(WrongClock, StepForward_MakesNoLoopLookStale) {
  begin(1);
  const auto polled = [this](const char* loop) {
    return c.running(1)
        .node.metrics()
        .gauge("narad_poller_last_success_timestamp_seconds", {loop})
        .value();
  };
  const double before = polled("vitals");
  step(1, kYear);
  wait_until([&] { return polled("vitals") > before + 3'600; });
  EXPECT_NEAR(polled("inventory"), polled("vitals"), 300);
}

}  // namespace
}  // namespace narad::node
