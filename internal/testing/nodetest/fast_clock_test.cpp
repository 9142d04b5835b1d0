// The clock of a single node is fast and is corrected, with restarts around both steps.
#include "internal/testing/nodetest/queue_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class FastClock : public QueueTest {
 protected:
  static constexpr Nanos kYear = std::chrono::days(365);

  void SetUp() override { begin(1); }
  void step(Nanos by) { c.machine(1).clock().step_wall(by); }
  void stay_off(Nanos time, Nanos clock_step = 0s) {
    restart(1, false, [&] {
      c.sim.run_for(time);
      step(clock_step);
    });
  }
  // Makes a delay, a backoff and a delay child's copy wait for `time`.
  void start_waits(std::chrono::milliseconds time) {
    child = create_child("later", time.count());
    due = c.sim.now() + time;
    accept(parent, 1);
    Settlement later(SettleMode::nack);
    later.delay = time;
    ASSERT_TRUE(settle(parent, take(parent).at(0), later));
    accept(parent, 1, delayed_by(time));
  }
  void expect_on_time(Nanos early_max = 5s) {
    c.sim.run_for(due - early_max - c.sim.now());
    EXPECT_THAT(take(parent), IsEmpty());
    EXPECT_THAT(received(child), IsEmpty());
    c.sim.run_for(due + 5s - c.sim.now());
    EXPECT_THAT(take(parent), SizeIs(2));
    EXPECT_THAT(received(child), SizeIs(2));
  }
  void keep_for(std::chrono::milliseconds time) {
    set(parent, &metastore::TopicPatch::retention_ms, time.count());
  }
  bool has_first_record() {
    const auto files = segments_in(c.machine(1), "/topics/orders/");
    return files.at(0).ends_with(seglog::segment_name(Offset(0)));
  }
  void confirm_clock() {
    ASSERT_TRUE(replace_file(c.machine(1).disk(), "/data/clock.confirmed", {}));
  }

  Topic child;
  Nanos due{0};
};

TEST_F(FastClock, CorrectedWhileTheNodeIsOff_WaitsEndOnTime) {
  step(kYear);
  start_waits(10min);
  c.sim.run_for(2min);
  stay_off(3min, -kYear);
  expect_on_time();
}

TEST_F(FastClock, CorrectedWhileTheNodeIsOff_FurtherRestartsChangeNothing) {
  step(kYear);
  start_waits(10min);
  c.sim.run_for(1min);
  stay_off(1min);
  stay_off(1min, -kYear);
  stay_off(1min);
  expect_on_time();
}

TEST_F(FastClock, CorrectedJustBeforeACrash_WaitsEndOnTime) {
  step(kYear);
  start_waits(10min);
  c.sim.run_for(2min);
  step(-kYear);
  stay_off(3min);
  expect_on_time();
}

TEST_F(FastClock, CommitAfterTheCorrectionKeepsTheFastTime_ItsCopyIsNotEarly) {
  child = create_child("later", 120'000);
  stay_off(3s, 4min);
  accept(parent, 1);
  c.sim.run_for(5s);
  step(-4min);
  c.sim.run_for(2s);
  accept(parent, 1);
  due = c.sim.now() + 2min;
  c.sim.run_for(2s);
  stay_off(3s);
  c.sim.run_for(due - 3s - c.sim.now());
  EXPECT_LE(received(child).size(), 1U);
}

TEST_F(FastClock, CorrectedDuringTheCommitOfADelayedMessage_ItsWaitEndsOnTime) {
  c.machine(1).disk().faults.sync_latency = 20ms;
  for (Nanos after = 0ms; after < 100ms; after += 10ms) {
    step(kYear);
    accept(parent, 1, delayed_by(10s));
    c.sim.run_for(after);
    step(-kYear);
    c.sim.run_for(15s);
    const auto jobs = take(parent);
    ASSERT_THAT(jobs, SizeIs(1)) << format_duration(after);
    ASSERT_TRUE(settle(parent, jobs.front(), SettleMode::ack));
  }
}

TEST_F(FastClock, WrongForLongerThanItsError_WaitsEndOnTime) {
  step(3min);
  start_waits(20min);
  c.sim.run_for(10min);
  step(-3min);
  c.sim.run_for(5s);
  stay_off(1min);
  expect_on_time();
}

TEST_F(FastClock, FromAStartUntilACorrection_WaitsEndOnTime) {
  stay_off(1min, 3h);
  start_waits(10min);
  c.sim.run_for(2min);
  step(-3h);
  c.sim.run_for(2s);
  stay_off(3min);
  expect_on_time();
}

// The node cannot tell how the time that it was off is divided between the two stops.
TEST_F(FastClock, FromOneStartToTheNext_WaitsEndEarlyByTheFirstGapAtMost) {
  stay_off(30s, 3h);
  start_waits(10min);
  c.sim.run_for(2min);
  stay_off(3min, -3h);
  expect_on_time(90s);
}

TEST_F(FastClock, StepBackWasTheError_WaitsEndOnTimeAfterItsCorrection) {
  stay_off(10min);
  start_waits(20min);
  c.sim.run_for(1min);
  step(-10min);
  c.sim.run_for(2s);
  stay_off(5s);
  EXPECT_THAT(take(parent), IsEmpty());
  step(10min);
  expect_on_time();
}

TEST_F(FastClock, TakenForDowntimeAndCorrected_RetentionGoesOn) {
  keep_for(2min);
  accept(parent, 1);
  c.sim.run_for(1s);
  stay_off(1s, 10min);
  c.sim.run_for(10s);
  step(-10min);
  stay_off(1s);
  c.sim.run_for(90s);
  EXPECT_TRUE(has_first_record());
  c.sim.run_for(12min);
  EXPECT_FALSE(has_first_record());
}

TEST_F(FastClock, OperatorConfirmsTheClock_RetentionResumesAndExpiresNothingEarly) {
  keep_for(20min);
  accept(parent, 1);
  c.sim.run_for(1s);
  stay_off(1s, 3h);
  c.sim.run_for(10min);
  confirm_clock();
  c.sim.run_for(5s);
  EXPECT_FALSE(c.machine(1).disk().stat("/data/clock.confirmed"));
  stay_off(1s);
  c.sim.run_for(9min);
  EXPECT_TRUE(has_first_record());
  c.sim.run_for(3min);
  EXPECT_FALSE(has_first_record());
}

TEST_F(FastClock, ConfirmationIsFromBeforeTheStep_IsIgnored) {
  keep_for(1min);
  accept(parent, 1);
  confirm_clock();
  step(kYear);
  c.sim.run_for(5min);
  EXPECT_EQ(c.running(1).node.metrics().gauge("narad_clock_trusted").value(), 0);
  EXPECT_TRUE(has_first_record());
}

}  // namespace
}  // namespace narad::node
