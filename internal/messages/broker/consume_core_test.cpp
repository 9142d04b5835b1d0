#include "internal/messages/broker/consume_core.h"

#include <gtest/gtest.h>

#include "internal/core/model/disks/store_errors.h"

namespace narad::broker {
namespace {

using namespace std::chrono_literals;
using StepKind = ConsumeCore::Step::Kind;

ConsumeCore::Options waiting(ConsumeCore::Time wait) { return {0s, wait, 2s}; }
ConsumeCore::EmptyPoll outage(bool replicated) {
  return {.outage = Error(Errc::unavailable, "no partition"), .replicated = replicated};
}

TEST(ConsumeCore, NoWait_EndsAfterOnePoll) {
  ConsumeCore core(waiting(0s));
  EXPECT_EQ(core.on_empty_poll({}, {1ms}).value().kind, StepKind::end);
  EXPECT_EQ(core.finish(1ms).value(), ConsumeEnd::no_wait);
}

TEST(ConsumeCore, LongPoll_WaitsUntilItsDeadline) {
  ConsumeCore core(waiting(20s));
  const ConsumeCore::Step step = core.on_empty_poll({}, {1s}).value();
  EXPECT_EQ(step.kind, StepKind::await_wake_up);
  EXPECT_EQ(step.until, 20s);
  EXPECT_TRUE(step.is_last);
  EXPECT_EQ(core.finish(20s).value(), ConsumeEnd::timeout);
}

TEST(ConsumeCore, WakeUpMayNotCome_PollsAgainSooner) {
  ConsumeCore core(waiting(20s));
  const ConsumeCore::Step step = core.on_empty_poll({}, {0s}).value();
  EXPECT_EQ(ConsumeCore::with_peers(step, true, 0s).until, 5s);
  EXPECT_EQ(ConsumeCore::with_peers(step, false, 0s).until, 1s);
  EXPECT_FALSE(ConsumeCore::with_peers(step, true, 0s).is_last);
  EXPECT_TRUE(ConsumeCore::with_peers(step, true, 16s).is_last);
  EXPECT_EQ(core.on_empty_poll({.incomplete = true}, {0s}).value().until, 1s);
}

TEST(ConsumeCore, NodeStops_EndsEveryWait) {
  ConsumeCore core(waiting(20s));
  EXPECT_EQ(core.on_empty_poll({}, {1s, true}).value().kind, StepKind::end);
  EXPECT_EQ(core.on_paused({1s, true}).kind, StepKind::end);
  EXPECT_EQ(core.finish(1s).value(), ConsumeEnd::cancelled);
  EXPECT_EQ(core.on_empty_poll({.failure = store_fetching()}, {1s, true}).error().code(),
            Errc::unavailable);
}

TEST(ConsumeCore, OutageWithReplicas_WaitsForOneFailover) {
  ConsumeCore core(waiting(20s));
  EXPECT_EQ(core.on_empty_poll(outage(true), {1s}).value().kind, StepKind::await_metadata);
  EXPECT_EQ(core.on_empty_poll(outage(true), {2s}).value().until, 3s);
  EXPECT_TRUE(core.on_empty_poll({}, {2500ms}));
  EXPECT_EQ(core.on_empty_poll(outage(true), {4s}).value().until, 6s) << "a new outage";
  EXPECT_EQ(core.on_empty_poll(outage(true), {6s}).error().code(), Errc::unavailable);
}

TEST(ConsumeCore, OutageWithoutReplicas_FailsAtOnce) {
  EXPECT_EQ(ConsumeCore(waiting(20s)).on_empty_poll(outage(false), {0s}).error().text(),
            "no partition");
}

TEST(ConsumeCore, RequestOutlastsOutages_EndsEmptyAtItsDeadline) {
  ConsumeCore core({.deadline = 20s, .outlasts_outage = true});
  EXPECT_EQ(core.on_empty_poll(outage(false), {10s}).value().until, 20s);
  EXPECT_EQ(core.on_empty_poll(outage(false), {20s}).value().kind, StepKind::end);
  EXPECT_EQ(core.on_empty_poll({.failure = store_failure("down")}, {20s}).value().kind,
            StepKind::end);
  EXPECT_EQ(core.on_empty_poll({.failure = Error(Errc::not_found, "")}, {20s}).error().code(),
            Errc::not_found);
  EXPECT_EQ(core.finish(20s).value(), ConsumeEnd::timeout);
}

TEST(ConsumeCore, RecordsAreBeingFetched_WaitsBeyondTheDeadlineAndThenFails) {
  ConsumeCore core(waiting(0s));
  const ConsumeCore::EmptyPoll poll{.store = store_fetching(), .incomplete = true};
  const ConsumeCore::Step step = core.on_empty_poll(poll, {1s}).value();
  EXPECT_EQ(step.kind, StepKind::await_wake_up);
  EXPECT_FALSE(step.is_last);
  EXPECT_EQ(ConsumeCore::with_peers(step, true, 1s).until, 1100ms);
  EXPECT_EQ(core.on_empty_poll(poll, {2s}).value().until, 3s);
  EXPECT_EQ(core.on_empty_poll(poll, {3s}).value().kind, StepKind::end);
  EXPECT_EQ(core.finish(3s).error().code(), Errc::unavailable);
}

TEST(ConsumeCore, TopicIsPausedAfterAStoreFailure_EndsEmpty) {
  ConsumeCore core(waiting(3s));
  EXPECT_TRUE(core.on_empty_poll({.store = store_failure("down"), .incomplete = true}, {0s}));
  EXPECT_TRUE(core.on_paused({1s}).is_last);
  EXPECT_EQ(core.finish(3s).value(), ConsumeEnd::timeout);
}

}  // namespace
}  // namespace narad::broker
