// MoveStateMachine under a pause: where it suspends, and which steps it completes first.
#include <gtest/gtest.h>

#include "internal/placement/moves/destination/move_state_machine_for_test.h"

namespace narad::moves {
namespace {

using namespace testing;

TEST_F(MoveStateMachineTest, Paused_InACopyPass_IsBrokenOffAndTakenUpAgain) {
  nothing_installed();
  ASSERT_EQ(after_wait(), Action::pass);
  EXPECT_FALSE(m.must_suspend());
  m.on_view(now, paused());
  EXPECT_TRUE(m.must_suspend());
  m.on_interrupted(now);
  expect_rest();
  m.on_view(now, running());
  EXPECT_FALSE(m.must_suspend());
  nothing_installed();
  EXPECT_EQ(what(), Action::pass);
  EXPECT_EQ(m.phase(), "copying");
}

TEST_F(MoveStateMachineTest, PausedFromTheBeginning_OnlyLooksWhatIsThere) {
  m.on_view(now, paused());
  nothing_installed();
  expect_rest();
}

// At each step under a freeze.
class PausedMoveStateMachine : public MoveStateMachineTest,
                               public ::testing::WithParamInterface<Action> {};

TEST_P(PausedMoveStateMachine, UnderAFreeze_LetsItGoFirst) {
  const Action last = GetParam();
  converge();
  freeze(5);
  if (last != Action::pass) drain();
  if (last == Action::finish || last == Action::fence) {
    m.on_verified(now, 0s, "", Offset(1000), Offset(1000));
  }
  if (last == Action::fence) m.on_finished(now);
  ASSERT_EQ(what(), last);
  m.on_view(now, paused(running(5, true)));
  ASSERT_EQ(what(), Action::unfreeze);
  EXPECT_EQ(step().epoch, 5u);
  m.on_unfrozen(now);
  expect_rest();
  m.on_view(now, running(6, false));
  nothing_installed();
  EXPECT_EQ(what(), Action::pass) << "everything anew, over what is staged";
}

INSTANTIATE_TEST_SUITE_P(Steps, PausedMoveStateMachine,
                         ::testing::Values(Action::pass, Action::verify, Action::finish,
                                           Action::fence),
                         [](const auto& info) { return std::string(to_string(info.param)); });

TEST_F(MoveStateMachineTest, Paused_BetweenFenceAndInstall_NothingIsInstalled) {
  converge();
  freeze(5);
  drain();
  verify_and_finish();
  m.on_fenced(now);
  m.on_view(now, paused(running(5, true)));
  ASSERT_EQ(what(), Action::unfreeze);
  m.on_unfrozen(now);
  expect_rest();
}

TEST_F(MoveStateMachineTest, Paused_WithAFlipUnderWay_ItIsResolvedFirst) {
  to_flip();
  m.on_view(now, paused(running(5, true)));
  EXPECT_FALSE(m.must_suspend());
  ASSERT_EQ(what(), Action::flip);
  m.on_proposed(now, 0s, ProposalOutcome::unknown);
  ASSERT_EQ(after_wait(), Action::resolve);
  EXPECT_EQ(m.phase(), "flipping");
  now += 20s;
  m.on_row(now, now, paused(running(6, false)));
  ASSERT_EQ(after_wait(), Action::uninstall) << "that flip can never apply";
  m.on_uninstalled(now);
  expect_rest();
}

TEST_F(MoveStateMachineTest, Paused_WithAFlipThatApplies_IsDone) {
  to_flip();
  m.on_view(now, paused(running(5, true)));
  m.on_proposed(now, 0s, ProposalOutcome::done);
  EXPECT_EQ(what(), Action::done);
  EXPECT_EQ(m.phase(), "done");
}

TEST_F(MoveStateMachineTest, Paused_WhileTheSourceIsDead_TakesOverOnlyOnceItIsResumed) {
  m.on_view(now, paused(dead(60)));
  now += 121s;
  m.on_view(now, paused(dead(60)));
  nothing_installed();
  expect_rest();
  m.on_view(now, dead(60));
  nothing_installed();
  EXPECT_EQ(what(), Action::heartbeat_age) << "it has been dead for long enough";
}

TEST_F(MoveStateMachineTest, Paused_InATakeOverNotYetInstalled_RestsAndAsksAgain) {
  to_promotion();
  m.on_heartbeat_age(now, 121s);
  ASSERT_EQ(what(), Action::prepare);
  m.on_view(now, paused(dead(60)));
  expect_rest();
  m.on_view(now, dead(60));
  nothing_installed();
  EXPECT_EQ(what(), Action::heartbeat_age);
}

TEST_F(MoveStateMachineTest, Paused_BeforeWhatIsStagedIsThrownAway_KeepsItUntilThen) {
  converge();
  freeze(5);
  drain();
  fail_verify();
  m.on_fenced(now);
  ASSERT_EQ(what(), Action::unfreeze);
  m.on_view(now, paused(running(5, true)));
  ASSERT_EQ(what(), Action::unfreeze);
  m.on_unfrozen(now);
  expect_rest();
  m.on_view(now, running(6, false));
  EXPECT_EQ(what(), Action::start_over);
}

TEST_F(MoveStateMachineTest, Paused_WhileBlocked_StaysBlocked) {
  fail_twice();
  ASSERT_EQ(m.phase(), "blocked");
  m.on_view(now, paused());
  expect_rest();
  m.on_view(now, running());
  EXPECT_EQ(what(), Action::wait);
  EXPECT_EQ(m.phase(), "blocked");
}

TEST_F(MoveStateMachineTest, PausedAndAborted_IsOver) {
  nothing_installed();
  m.on_view(now, paused());
  expect_rest();
  m.on_view(now, aborted());
  EXPECT_EQ(what(), Action::dispose);
}

}  // namespace
}  // namespace narad::moves
