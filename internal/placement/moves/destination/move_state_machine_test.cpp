// The rules of a move's destination, one by one. The ids in test names are defined in
// testdata/requirements.txt.
#include "internal/placement/moves/destination/move_state_machine.h"

#include <gtest/gtest.h>

#include "internal/cluster/metastore/rules/move_blocks.h"
#include "internal/placement/moves/destination/move_state_machine_for_test.h"

namespace narad::moves {
namespace {

using namespace testing;

// By a word that people get explained.
void expect_blocked(const MoveStateMachine& m, std::string_view word) {
  EXPECT_EQ(m.blocked(), word);
  EXPECT_NE(metastore::explain_block(m.blocked(), "s", "d"), "") << m.blocked();
}

TEST_F(MoveStateMachineTest, NoRoom_GivesTheMoveBackWhileTheSourceLives) {
  nothing_installed();
  ASSERT_EQ(what(), Action::pass);
  m.on_disk_full(now, 0s, "7 bytes left");
  EXPECT_EQ(times(Note::disk_full), 1u);
  ASSERT_EQ(what(), Action::abandon);
  m.on_abandoned(now, 0s);  // the entry was lost
  ASSERT_EQ(after_wait(), Action::check_installed) << "tried again";
  m.on_install_checked(now, std::nullopt);
  m.on_disk_full(now, 0s, "7 bytes left");
  EXPECT_EQ(times(Note::disk_full), 1u);
  ASSERT_EQ(what(), Action::abandon);
  m.on_view(now, aborted());
  EXPECT_EQ(what(), Action::dispose);
}

TEST_F(MoveStateMachineTest, NoRoomUnderAFreeze_LetsItGoAfterwards) {
  converge();
  freeze();
  ASSERT_EQ(what(), Action::pass);
  m.on_disk_full(now, 0s, "7 bytes left");
  ASSERT_EQ(what(), Action::abandon);
  m.on_abandoned(now, 0s);
  EXPECT_EQ(what(), Action::unfreeze);
}

TEST_F(MoveStateMachineTest, NoRoomAndADeadSource_KeepsTheMove) {
  nothing_installed();
  m.on_view(now, dead(9));
  m.on_disk_full(now, 0s, "7 bytes left");
  EXPECT_EQ(after_wait(), Action::check_installed) << "what is staged may be the last copy";
  EXPECT_EQ(times(Note::disk_full), 0u);
}

TEST_F(MoveStateMachineTest, CPY_9_PhasesFollowEachOther) {
  EXPECT_EQ(m.phase(), "queued");
  converge();
  EXPECT_EQ(m.phase(), "copying");
  freeze();
  EXPECT_EQ(m.phase(), "draining");
  EXPECT_TRUE(step().frozen) << "the listing that came with the freeze";
  drain();
  m.on_verified(now, 0s, "", Offset(1000), Offset(1000));
  EXPECT_EQ(what(), Action::finish);
  EXPECT_EQ(step().epoch, 5u);
  EXPECT_EQ(m.phase(), "fencing");
  m.on_finished(now);
  EXPECT_EQ(what(), Action::fence);
  m.on_fenced(now);
  EXPECT_EQ(what(), Action::install);
  EXPECT_EQ(m.phase(), "installing");
  m.on_installed(now);
  EXPECT_EQ(what(), Action::flip);
  EXPECT_EQ(step().epoch, 5u);
  EXPECT_EQ(m.phase(), "flipping");
  m.on_proposed(now, 0s, ProposalOutcome::done);
  EXPECT_EQ(what(), Action::done);
  EXPECT_EQ(m.phase(), "done");
  EXPECT_TRUE(m.flipped());
}

// ---- pre-copy
// ------------------------------------------------------------------------------------

TEST_F(MoveStateMachineTest, CPY_3_PassOfLagBytesOrLess_Converges) {
  nothing_installed();
  m.on_pass(now, kMiB, Offset(1));  // the first says nothing about what comes in
  EXPECT_EQ(after_wait(), Action::pass);
  m.on_pass(now, 4 * kMiB + 1, Offset(2));
  EXPECT_EQ(after_wait(), Action::pass);
  m.on_pass(now, 4 * kMiB, Offset(3));
  EXPECT_EQ(after_wait(), Action::prepare);
  EXPECT_TRUE(m.converged());
  EXPECT_FALSE(noted(Note::not_converged));
}

TEST_F(MoveStateMachineTest, CPY_4_CPY_7_TwentyPasses_EndThePreCopy) {
  nothing_installed();
  for (std::uint64_t n = 1; n <= 20; ++n) {
    ASSERT_EQ(after_wait(), Action::pass) << n;
    EXPECT_FALSE(noted(Note::not_converged));
    m.on_pass(now, (1000 - n) * kMiB, Offset(n));  // always progress
  }
  EXPECT_EQ(after_wait(), Action::prepare) << "it freezes anyway";
  EXPECT_FALSE(m.converged());
  EXPECT_TRUE(noted(Note::not_converged));
}

TEST_F(MoveStateMachineTest, CPY_4_ThreePassesWithoutProgress_EndThePreCopy) {
  nothing_installed();
  std::uint64_t passes = 0;
  for (std::uint64_t mib : {500, 50, 50, 40, 41, 40, 60}) {
    ASSERT_EQ(after_wait(), Action::pass) << passes;
    m.on_pass(now, mib * kMiB, Offset(passes++));
  }
  EXPECT_EQ(after_wait(), Action::prepare);
  EXPECT_TRUE(noted(Note::not_converged));
}

TEST_F(MoveStateMachineTest, Passes_AreFiftyMillisecondsApart) {
  nothing_installed();
  m.on_pass(now, 100 * kMiB, Offset(1));
  EXPECT_EQ(step().what, Action::wait);
  EXPECT_EQ(step().until, now + 50ms);
}

TEST_F(MoveStateMachineTest, RUN_11_FailedAttempt_IsTriedAgain) {
  for (int i = 0; i < 500; ++i) {
    nothing_installed();
    ASSERT_EQ(what(), Action::pass);
    m.on_failed(now, 300ms, "no answer");
    EXPECT_EQ(step().what, Action::wait);
    EXPECT_EQ(step().until, now + 2300ms);
    EXPECT_EQ(m.phase(), i < 4 ? "waiting_for_source" : "blocked");
  }
  EXPECT_EQ(m.last_error(), "no answer");
  EXPECT_EQ(m.blocked(), "repeated_failure");
  EXPECT_EQ(times(Note::keeps_failing), 1u);
  EXPECT_EQ(m.attempts(), 500u);
}

TEST_F(MoveStateMachineTest, FailuresThatDifferOrComeWithProgress_DoNotBlock) {
  for (int i = 0; i < 20; ++i) {
    nothing_installed();
    ASSERT_EQ(what(), Action::pass);
    if (i >= 10) m.on_copied(now);
    m.on_failed(now, 0s, i < 10 && i % 2 == 0 ? "no answer" : "connection reset");
    EXPECT_EQ(m.blocked(), "");
  }
}

TEST_F(MoveStateMachineTest, INC_4_INC_5_RefusedPreparation_IsSaidOnceAndRetriedForEver) {
  for (int i = 0; i < 20; ++i) {
    converge();
    ASSERT_EQ(after_wait(), Action::prepare);
    m.on_failed(now, 0s, "the topic names another incarnation");
  }
  EXPECT_EQ(times(Note::prepare_refused), 1u);
  converge();
  freeze();
  EXPECT_EQ(what(), Action::pass);
}

// ---- drain
// ---------------------------------------------------------------------------------------

TEST_F(MoveStateMachineTest, CPY_8_OneQuietPass_IsNotTheEnd) {
  converge();
  freeze();
  m.on_pass(now, 5000, Offset(1000));
  m.on_pass(now, 0, Offset(1000));
  EXPECT_EQ(what(), Action::pass) << "one quiet pass";
  m.on_pass(now, 0, Offset(1001));
  EXPECT_EQ(what(), Action::pass) << "another HWM";
  m.on_pass(now, 7, Offset(1001));
  m.on_pass(now, 0, Offset(1001));
  EXPECT_EQ(what(), Action::pass);
  m.on_pass(now, 0, Offset(1001));
  EXPECT_EQ(what(), Action::verify);
}

TEST_F(MoveStateMachineTest, CPY_6_DrainThatDoesNotEnd_IsGivenUp) {
  converge();
  freeze();
  int passes = 0;
  while (what() == Action::pass && passes < 1000) m.on_pass(now, 1, Offset(1000 + ++passes));
  EXPECT_LT(passes, 30);
  EXPECT_EQ(what(), Action::unfreeze);
  EXPECT_EQ(step().epoch, 5u);
}

TEST_F(MoveStateMachineTest, FEN_1_FreezeIsExtendedEveryQuarter_WhileTheDrainAdvances) {
  converge();
  freeze();
  auto keeping = m.keep(now);
  EXPECT_EQ(keeping.what, MoveStateMachine::Keep::wait);
  EXPECT_EQ(keeping.until, now + 7500ms);
  for (int quarter = 0; quarter < 40; ++quarter) {  // one long pass
    now += 7500ms;
    m.on_progress(now);
    ASSERT_EQ(m.keep(now).what, MoveStateMachine::Keep::rearm);
    m.on_rearmed(now);
  }
}

TEST_F(MoveStateMachineTest, HungDrain_LetsTheFreezeGo) {
  converge();
  freeze();
  for (int quarter = 0; quarter < 4; ++quarter) {
    now += 7500ms;
    if (m.keep(now).what == MoveStateMachine::Keep::rearm) m.on_rearmed(now);
  }
  now += 1ms;
  const auto keeping = m.keep(now);
  EXPECT_EQ(keeping.what, MoveStateMachine::Keep::unfreeze);
  EXPECT_EQ(keeping.epoch, 5u);
  EXPECT_TRUE(noted(Note::hung));
  EXPECT_EQ(m.keep(now).what, MoveStateMachine::Keep::nothing) << "once";
  m.on_pass(now, 10, Offset(1000));  // the hung pass comes back
  EXPECT_EQ(what(), Action::unfreeze);
  m.on_unfrozen(now);
  EXPECT_EQ(step().what, Action::wait);
  EXPECT_FALSE(m.last_error().empty());
}

TEST_F(MoveStateMachineTest, FreezeIsNotHeld_BetweenAttempts) {
  converge();
  freeze();
  m.on_failed(now, 0s, "no answer");
  EXPECT_EQ(what(), Action::unfreeze);
  EXPECT_EQ(step().epoch, 5u);
  EXPECT_EQ(m.keep(now).what, MoveStateMachine::Keep::nothing);
  m.on_unfrozen(now);
  EXPECT_EQ(after_wait(), Action::check_installed);
}

// ---- fence
// ---------------------------------------------------------------------------------------

TEST_F(MoveStateMachineTest, FEN_2_FEN_6_RefusedFence_FreezesAndDrainsAgainBeforeTheFlip) {
  converge();
  freeze(5);
  drain();
  verify_and_finish();
  ASSERT_EQ(what(), Action::fence);
  m.on_refused(now, 0s, "that freeze is not active");
  ASSERT_EQ(what(), Action::freeze) << "no flip, no pre-copy";
  m.on_frozen(now, 6, true, 30s);
  EXPECT_TRUE(step().frozen);
  drain();
  verify_and_finish();
  install();
  EXPECT_EQ(step().epoch, 6u);
}

TEST_F(MoveStateMachineTest, FencesRefusedAgainAndAgain_ArePaced) {
  converge();
  freeze();
  drain();
  verify_and_finish();
  m.on_refused(now, 0s, "");
  m.on_frozen(now, 6, true, 30s);
  drain();
  verify_and_finish();
  m.on_refused(now, 0s, "");
  EXPECT_EQ(what(), Action::unfreeze);
  m.on_unfrozen(now);
  EXPECT_EQ(step().what, Action::wait);
}

TEST_F(MoveStateMachineTest, FEN_7_SourceWithoutTokens_IsMovedWithoutAFence) {
  converge();
  freeze(9, false);
  EXPECT_TRUE(noted(Note::no_token));
  drain();
  now += 7500ms;
  EXPECT_EQ(m.keep(now).what, MoveStateMachine::Keep::rearm);
  m.on_rearmed(now);
  verify_and_finish();
  ASSERT_EQ(what(), Action::install);
  m.on_installed(now);
  EXPECT_EQ(what(), Action::flip);
  EXPECT_EQ(step().epoch, 9u);
}

// ---- verify
// --------------------------------------------------------------------------------------

TEST_F(MoveStateMachineTest, VER_2_FirstFailureUnderAFreezeThatHeld_RedoesTheCopyOnce) {
  converge();
  freeze();
  drain();
  fail_verify();
  m.on_fenced(now);  // it held
  ASSERT_EQ(what(), Action::unfreeze);
  m.on_unfrozen(now);
  ASSERT_EQ(what(), Action::start_over);
  m.on_started_over(now);
  EXPECT_TRUE(noted(Note::verify_failed));
  EXPECT_FALSE(noted(Note::unverifiable));
  converge();
  freeze(6);
  drain();
  verify_and_finish();
  install();
}

TEST_F(MoveStateMachineTest, VER_3_VER_5_VER_6_SecondFailure_BlocksTheMoveAndArmsNoMoreFreezes) {
  fail_twice();
  EXPECT_EQ(times(Note::unverifiable), 1u);
  expect_blocked(m, "copy_unverifiable");
  EXPECT_EQ(m.phase(), "blocked");
  for (int i = 0; i < 100; ++i) {
    now += 1h;
    m.on_view(now, running());
    ASSERT_EQ(what(), Action::wait);
  }
  m.on_view(now, aborted());
  EXPECT_EQ(what(), Action::dispose) << "until it is aborted";
}

TEST_F(MoveStateMachineTest, VER_7_RestartedDestination_TriesABlockedMoveOnceMore) {
  fail_twice();
  MoveStateMachine fresh(RunnerTiming{}, kKey, now);
  fresh.on_view(now, running());
  EXPECT_EQ(fresh.next(now).what, Action::check_installed);
  fresh.on_install_checked(now, std::nullopt);
  EXPECT_EQ(fresh.next(now).what, Action::pass);
  EXPECT_EQ(fresh.blocked(), "");
}

TEST_F(MoveStateMachineTest, VER_9_FailureAfterALapsedFreeze_IsNotCounted) {
  for (std::uint64_t n = 0; n < 6; ++n) {
    converge();
    freeze(5 + n);
    drain();
    fail_verify();
    if (n % 2 == 0) m.on_refused(now, 0s, "409");
    if (n % 2 == 1) m.on_failed(now, 0s, "no answer");
    ASSERT_EQ(what(), Action::unfreeze);
    m.on_unfrozen(now);
  }
  EXPECT_EQ(m.blocked(), "");
  EXPECT_EQ(times(Note::unverifiable) + times(Note::verify_failed), 0u);
  converge();
  freeze(20);
  drain();
  m.on_rearm_refused(now);
  m.on_verified(now, 0s, "the copy ends at 990", Offset(990), Offset(1000));
  EXPECT_EQ(what(), Action::freeze);
}

// ---- unknown flips
// -------------------------------------------------------------------------------

TEST_F(MoveStateMachineTest, FLP_4_FLP_5_FLP_8_ErrorIsNoEvidence_TheInstallStaysUntilTheRowSpeaks) {
  to_flip();
  m.on_proposed(now, 0s, ProposalOutcome::unknown);
  ASSERT_EQ(after_wait(), Action::resolve);
  m.on_row(now, now, flipped());
  EXPECT_EQ(what(), Action::done);
  EXPECT_TRUE(m.flipped());
  EXPECT_FALSE(m.uninstalled());
}

TEST_F(MoveStateMachineTest, FLP_9_OpenFlip_IsProposedAgainWhileTheFreezeHolds) {
  to_flip();
  for (int i = 0; i < 5; ++i) {
    m.on_proposed(now, 0s, ProposalOutcome::unknown);
    ASSERT_EQ(after_wait(), Action::resolve);
    m.on_row(now, now, running(5, true));
    ASSERT_EQ(what(), Action::fence) << "freeze and HWM are asked for first";
    m.on_fenced(now);
    ASSERT_EQ(what(), Action::flip);
    EXPECT_EQ(step().epoch, 5u);
  }
  // The source cannot be asked: the row shows that it has committed nothing.
  m.on_proposed(now, 0s, ProposalOutcome::not_applied);
  ASSERT_EQ(after_wait(), Action::resolve);
  m.on_row(now, now, running(5, true));
  m.on_failed(now, 0s, "unreachable");
  EXPECT_EQ(what(), Action::flip);
}

TEST_F(MoveStateMachineTest, FLP_10_AfterTwoMinutes_ItVoidsTheFreezeItself) {
  to_flip();
  const Nanos first = now;
  while (now - first <= 120s) {
    m.on_proposed(now, 0s, ProposalOutcome::unknown);
    ASSERT_EQ(after_wait(), Action::resolve);
    if (now - first > 120s) break;
    EXPECT_NE(m.keep(now).what, MoveStateMachine::Keep::nothing) << "the freeze is kept meanwhile";
    m.on_row(now, now, running(5, true));
    ASSERT_EQ(what(), Action::fence);
    m.on_fenced(now);
    now += 5s;
  }
  EXPECT_EQ(m.keep(now).what, MoveStateMachine::Keep::nothing);
  m.on_row(now, now, running(5, true));
  ASSERT_EQ(what(), Action::unfreeze);
  EXPECT_EQ(step().epoch, 5u);
  EXPECT_TRUE(noted(Note::flip_unresolved));
  m.on_unfrozen(now);
  ASSERT_EQ(after_wait(), Action::resolve) << "and reads again";
  m.on_row(now, now, running(5, true));  // the void has not applied either
  EXPECT_EQ(after_wait(), Action::unfreeze) << "no more flips";
}

TEST_F(MoveStateMachineTest,
       FLP_13_FLP_14_UndoWaitsForAReadThatBeganFifteenSecondsAfterTheLastUnknown) {
  to_flip();
  const Nanos unknown = now;
  m.on_proposed(now, 0s, ProposalOutcome::unknown);
  ASSERT_EQ(after_wait(), Action::resolve);
  const Nanos began = now;
  m.on_row(now + 20s, began, running(6, false));  // began too soon, however late it answers
  now += 20s;
  ASSERT_EQ(what(), Action::resolve);
  EXPECT_GE(now, unknown + 15s);
  m.on_row(now, now, running(6, false));
  EXPECT_EQ(what(), Action::uninstall);
}

TEST_F(MoveStateMachineTest, FLP_11_FLP_12_RefusedFlip_WithNothingUnknown_IsUndoneAtOnce) {
  to_flip();
  m.on_proposed(now, 0s, ProposalOutcome::refused);
  ASSERT_EQ(what(), Action::resolve);
  m.on_row(now, now, running(6, false));
  EXPECT_EQ(what(), Action::uninstall);
}

TEST_F(MoveStateMachineTest, FLP_15_FLP_18_LapsedFlip_GoesOnFromTheStagedCopy) {
  to_flip();
  m.on_proposed(now, 0s, ProposalOutcome::refused);
  m.on_row(now, now, running(6, false));
  ASSERT_EQ(what(), Action::uninstall);
  m.on_uninstalled(now);
  converge();
  EXPECT_EQ(m.attempts(), 2u);
  freeze(7);
  drain();
  verify_and_finish();
  install();
  EXPECT_EQ(step().epoch, 7u);
  m.on_proposed(now, 0s, ProposalOutcome::done);
  EXPECT_TRUE(m.flipped());
}

TEST_F(MoveStateMachineTest, FLP_17_LaterMoveToThisNode_EndsThisOne) {
  converge();
  AssignmentView again = running();
  again.row->move_id = RaftIndex(70);
  m.on_view(now, again);
  EXPECT_EQ(what(), Action::dispose);
}

TEST_F(MoveStateMachineTest, FLP_16_FLP_17_RefusedForGood_TakesOffAndEnds) {
  to_flip();
  m.on_proposed(now, 0s, ProposalOutcome::refused);
  AssignmentView replanned = running();
  replanned.row->move_id = RaftIndex(70);
  replanned.row->target_node = "e";
  m.on_row(now, now, replanned);
  ASSERT_EQ(what(), Action::uninstall);
  m.on_uninstalled(now);
  ASSERT_EQ(what(), Action::dispose);
  m.on_disposed(now);
  EXPECT_EQ(what(), Action::done);
  EXPECT_FALSE(m.flipped());
}

TEST_F(MoveStateMachineTest, FLP_19_WithoutALeaderRead_TheInstallStays) {
  to_flip();
  m.on_proposed(now, 0s, ProposalOutcome::unknown);
  for (int i = 0; i < 200; ++i) {
    ASSERT_EQ(after_wait(), Action::resolve);
    m.on_failed(now, 0s, "no leader");
    now += 10s;
    // What its own replica shows may confirm, and never undoes.
    m.on_view(now, aborted());
  }
  ASSERT_EQ(after_wait(), Action::resolve);
  m.on_view(now, flipped());
  EXPECT_EQ(what(), Action::done);
  EXPECT_TRUE(m.flipped());
}

TEST_F(MoveStateMachineTest, FLP_20_SourceThatDiesWithTheFlipOpen_LosesToTheInstalledCopy) {
  to_flip();
  m.on_proposed(now, 0s, ProposalOutcome::unknown);
  ASSERT_EQ(after_wait(), Action::resolve);
  // Nobody voids the freeze of a dead source but the destination: the flip stays open.
  m.on_row(now, now, dead(60, running(5, true)));
  ASSERT_EQ(what(), Action::fence);
  m.on_failed(now, 0s, "unreachable");
  EXPECT_EQ(what(), Action::flip);
  m.on_proposed(now, 0s, ProposalOutcome::done);
  EXPECT_TRUE(m.flipped());
}

TEST_F(MoveStateMachineTest, INS_8_RefusedRenameBack_LeavesEverythingInPlace) {
  to_flip();
  m.on_proposed(now, 0s, ProposalOutcome::refused);
  m.on_row(now, now, running(6, false));
  ASSERT_EQ(what(), Action::uninstall);
  m.on_refused(now, 0s, "the topic directory is of another incarnation");
  EXPECT_TRUE(noted(Note::uninstall_refused));
  EXPECT_EQ(after_wait(), Action::check_installed);
  EXPECT_FALSE(m.uninstalled());
}

TEST_F(MoveStateMachineTest, INS_7_RefusedInstall_FailsTheAttemptOnly) {
  converge();
  freeze();
  drain();
  verify_and_finish();
  m.on_fenced(now);
  ASSERT_EQ(what(), Action::install);
  m.on_failed(now, 0s, "the topic directory is of another incarnation");
  ASSERT_EQ(what(), Action::unfreeze);
  m.on_unfrozen(now);
  ASSERT_EQ(after_wait(), Action::check_installed) << "it may be there all the same";
  m.on_install_checked(now, std::nullopt);
  EXPECT_EQ(what(), Action::pass);
}

TEST_F(MoveStateMachineTest, InstallFoundAtTheStart_IsResolvedFirst) {
  ASSERT_EQ(what(), Action::check_installed);
  m.on_install_checked(now, MoveStateMachine::Found{false, 5});
  ASSERT_EQ(what(), Action::sync_rename) << "a rename that is seen need not be on the disk";
  m.on_rename_synced(now);
  ASSERT_EQ(what(), Action::resolve);
  m.on_row(now, now, running(5, true));
  ASSERT_EQ(what(), Action::flip) << "its token is lost, its epoch is not";
  EXPECT_EQ(step().epoch, 5u);
}

TEST_F(MoveStateMachineTest, InstallFoundAtTheStart_IsNotUndoneBeforeTheQuietTime) {
  m.on_install_checked(now, MoveStateMachine::Found{false, 5});
  m.on_rename_synced(now);
  const Nanos start = now;
  m.on_row(now, now, running(7, true));  // another freeze is in force by now
  ASSERT_EQ(after_wait(), Action::resolve);
  EXPECT_GE(now, start + 15s) << "what was proposed before the restart is unknown";
  m.on_row(now, now, running(7, true));
  EXPECT_EQ(what(), Action::uninstall);
}

TEST_F(MoveStateMachineTest, MoveThatEnded_WithAnInstallAtThePath_IsResolvedBeforeItIsDisposedOf) {
  to_flip();
  m.on_view(now, aborted());
  ASSERT_EQ(what(), Action::resolve);
  m.on_row(now, now, aborted());
  ASSERT_EQ(what(), Action::uninstall);
  m.on_uninstalled(now);
  EXPECT_EQ(what(), Action::dispose);
}

TEST(ClassifyFlip, RowsThatCanNeverTakeIt) {
  const Proposal flip{false, 5, std::nullopt};
  EXPECT_EQ(classify_flip(kKey, running(5, true), flip), FlipStatus::open);
  EXPECT_EQ(classify_flip(kKey, running(5, false), flip), FlipStatus::lapsed);
  EXPECT_EQ(classify_flip(kKey, running(6, true), flip), FlipStatus::lapsed);
  EXPECT_EQ(classify_flip(kKey, aborted(), flip), FlipStatus::ended);
  EXPECT_EQ(classify_flip(kKey, flipped(), flip), FlipStatus::done);
  AssignmentView none = running();
  none.row.reset();
  EXPECT_EQ(classify_flip(kKey, none, flip), FlipStatus::elsewhere);
  // A later move has flipped: ours may have flipped before it.
  AssignmentView later = aborted();
  later.row->owned_by_move = RaftIndex(50);
  EXPECT_EQ(classify_flip(kKey, later, flip), FlipStatus::elsewhere);
  // It is on its way elsewhere, and ours was not applied: the owner is still of an earlier move.
  AssignmentView replanned = running(5, true);
  replanned.row->move_id = RaftIndex(41);
  EXPECT_EQ(classify_flip(kKey, replanned, flip), FlipStatus::ended);
  // Ours flipped, and it is on its way back already.
  AssignmentView back = flipped();
  back.row->move_id = RaftIndex(55);
  back.row->target_node = "s";
  EXPECT_EQ(classify_flip(kKey, back, flip), FlipStatus::done);
}

TEST(ClassifyFlip, PromotionIsTiedToOneDeadMark) {
  const Proposal promotion{true, 0, RaftIndex(60)};
  EXPECT_EQ(classify_flip(kKey, dead(60), promotion), FlipStatus::open);
  EXPECT_EQ(classify_flip(kKey, dead(61), promotion), FlipStatus::lapsed);
  EXPECT_EQ(classify_flip(kKey, running(), promotion), FlipStatus::lapsed);
  AssignmentView removed = running();
  removed.source_is_member = false;
  EXPECT_EQ(classify_flip(kKey, removed, {true, 0, RaftIndex(0)}), FlipStatus::open);
  EXPECT_EQ(classify_flip(kKey, dead(60), {true, 0, std::nullopt}), FlipStatus::open);
}

// ---- a dead source
// -------------------------------------------------------------------------------

TEST_F(MoveStateMachineTest, SRC_2_SRC_3_SRC_6_BothClocksPastTwoMinutes_PromoteWithoutAFreeze) {
  to_promotion();
  m.on_heartbeat_age(now, 121s);
  ASSERT_EQ(what(), Action::prepare);
  m.on_prepared(now);
  ASSERT_EQ(what(), Action::verify) << "no freeze, no drain";
  m.on_verified(now, 0s, "", Offset(1000), Offset(1000));
  ASSERT_EQ(what(), Action::finish);
  EXPECT_EQ(step().epoch, 0u);
  m.on_finished(now);
  ASSERT_EQ(what(), Action::install) << "no fence";
  m.on_installed(now);
  ASSERT_EQ(what(), Action::promote);
  EXPECT_EQ(step().dead_mark, RaftIndex(60));
  m.on_proposed(now, 0s, ProposalOutcome::done);
  EXPECT_TRUE(m.flipped());
}

TEST_F(MoveStateMachineTest, SRC_3_LeaderThatHasNotWaitedItself_Refuses) {
  to_promotion();
  m.on_heartbeat_age(now, 120s);
  EXPECT_EQ(what(), Action::pass) << "the ordinary attempt instead";
}

TEST_F(MoveStateMachineTest, SRC_3_SRC_4_SRC_5_OldStampOnTheFirstLook_DoesNotPromote) {
  m.on_view(now, dead(60));
  nothing_installed();
  EXPECT_EQ(what(), Action::pass);
  now += 120s;
  m.on_view(now, dead(60));
  m.on_failed(now, 0s, "");
  ASSERT_EQ(after_wait(), Action::check_installed);
  m.on_view(now, running());  // it came back, and died again
  m.on_view(now, dead(77));
  now += 60s;
  m.on_view(now, dead(77));
  m.on_install_checked(now, std::nullopt);
  EXPECT_EQ(what(), Action::pass);
  now += 61s;
  m.on_view(now, dead(77));
  m.on_failed(now, 0s, "");
  ASSERT_EQ(after_wait(), Action::check_installed);
  m.on_install_checked(now, std::nullopt);
  EXPECT_EQ(what(), Action::heartbeat_age);
}

TEST_F(MoveStateMachineTest, SRC_8_SRC_9_SRC_10_CopyBehind_IsSaidOnceADeathAndWaits) {
  for (int i = 0; i < 5; ++i) {
    if (i == 0) to_promotion();
    if (i > 0) {
      ASSERT_EQ(after_wait(), Action::check_installed);
      m.on_install_checked(now, std::nullopt);
      ASSERT_EQ(what(), Action::heartbeat_age);
    }
    m.on_heartbeat_age(now, 300s);
    m.on_prepared(now);
    m.on_verified(now, 0s, "segment 900 has 10 bytes, not 20", Offset(990), Offset(1000));
    ASSERT_EQ(what(), Action::pass) << "it may answer though it is called dead";
    m.on_failed(now, 0s, "unreachable");
    expect_blocked(m, "source_dead_copy_behind");
  }
  EXPECT_EQ(times(Note::copy_behind), 1u);
  EXPECT_EQ(m.copy_end(), Offset(990));
  m.on_view(now, running());
  EXPECT_EQ(m.blocked(), "") << "until it returns";
  to_promotion(90);
  m.on_heartbeat_age(now, 300s);
  m.on_prepared(now);
  m.on_verified(now, 0s, "short", Offset(990), Offset(1000));
  EXPECT_EQ(times(Note::copy_behind), 2u) << "another death";
}

TEST_F(MoveStateMachineTest, SRC_7_SourceThatWasNeverReached_IsNotReplaced) {
  to_promotion();
  m.on_heartbeat_age(now, 300s);
  m.on_prepared(now);
  m.on_verified(now, 0s, "", Offset(0), std::nullopt);
  EXPECT_EQ(what(), Action::pass);
  expect_blocked(m, "source_dead_copy_behind");
}

TEST_F(MoveStateMachineTest, SRC_11_CopyThatReachesTheHwmButDoesNotVerify_CountsAsUnverifiable) {
  to_promotion();
  m.on_heartbeat_age(now, 300s);
  m.on_prepared(now);
  m.on_verified(now, 0s, "segment 0 is missing", Offset(1000), Offset(1000));
  expect_blocked(m, "copy_unverifiable");
  EXPECT_EQ(times(Note::unverifiable), 1u);
  EXPECT_EQ(times(Note::copy_behind), 0u);
  EXPECT_EQ(what(), Action::pass);
}

TEST_F(MoveStateMachineTest, SRC_1_SourceThatReturns_IsMovedFromAfterAll) {
  to_promotion();
  m.on_heartbeat_age(now, 300s);
  m.on_prepared(now);
  ASSERT_EQ(what(), Action::verify);
  m.on_view(now, running());
  converge();
  freeze();
}

TEST_F(MoveStateMachineTest, PromotionOfUnknownOutcome_IsResolvedByTheDeadMark) {
  to_promotion();
  m.on_heartbeat_age(now, 300s);
  m.on_prepared(now);
  m.on_verified(now, 0s, "", Offset(1000), Offset(1000));
  m.on_finished(now);
  ASSERT_EQ(what(), Action::install);
  m.on_installed(now);
  m.on_proposed(now, 0s, ProposalOutcome::unknown);
  ASSERT_EQ(after_wait(), Action::resolve);
  m.on_row(now, now, dead(60));
  EXPECT_EQ(what(), Action::promote) << "still open";
  m.on_proposed(now, 0s, ProposalOutcome::unknown);
  ASSERT_EQ(after_wait(), Action::resolve);
  m.on_row(now, now, running());  // it came back: the promotion can never apply
  ASSERT_EQ(after_wait(), Action::resolve);
  m.on_row(now, now, running());
  ASSERT_EQ(what(), Action::uninstall);
  m.on_uninstalled(now);
  converge();
  freeze(6);
}

// ---- a source with less
// --------------------------------------------------------------------------

TEST_F(MoveStateMachineTest, SourceThatWentBack_IsNotFrozen) {
  for (int i = 0; i < 5; ++i) {
    nothing_installed();
    ASSERT_EQ(what(), Action::pass);
    m.on_went_back(now, 0s, "its high watermark is 3 and was 9");
    expect_blocked(m, "source_went_back");
  }
  EXPECT_EQ(times(Note::went_back), 1u);
  converge();
  EXPECT_EQ(m.blocked(), "") << "the right disk is back";
  EXPECT_EQ(after_wait(), Action::prepare);
}

TEST_F(MoveStateMachineTest, SourceThatWentBackUnderAFreeze_IsLetGo) {
  converge();
  freeze();
  m.on_went_back(now, 0s, "it is another log");
  EXPECT_EQ(what(), Action::unfreeze);
}

// ---- whatever happens
// ----------------------------------------------------------------------------

// Random outcomes for a long time: a flip is proposed only behind a verify, a finish, a fence and
// an install under the epoch of the flip; nothing is taken off but behind a row that rules it out.
TEST_F(MoveStateMachineTest, RandomOutcomes_KeepTheOrder) {
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    std::uint64_t state = seed * 0x9e3779b97f4a7c15ull;
    const auto dice = [&](std::uint64_t n) {
      state ^= state << 13;
      state ^= state >> 7;
      state ^= state << 17;
      return (state >> 11) % n;
    };
    MoveStateMachine machine(RunnerTiming{}, kKey, now);
    std::uint64_t epoch = 0, verified = 0, finished = 0, fenced = 0, installed = 0;
    bool in_place = false, ruled_out = false, source_is_dead = false;
    std::uint64_t armed = 0, mark = 60, promoted_under = 0;
    for (int i = 0; i < 400; ++i) {
      AssignmentView row = armed != 0 ? running(epoch, true) : running(epoch, false);
      if (source_is_dead) row = dead(mark, row);
      machine.on_view(now, row);
      const Step s = machine.next(now);
      const bool bad = dice(5) == 0;
      if (bad && s.what != Action::wait && s.what != Action::done && s.what != Action::flip &&
          s.what != Action::promote) {
        if (s.what == Action::check_installed || dice(2) == 0)
          machine.on_failed(now, 0s, "x");
        else if (s.what == Action::fence || s.what == Action::freeze)
          machine.on_refused(now, 0s, "x");
        else
          machine.on_failed(now, 0s, "x");
        if (s.what == Action::install) in_place = dice(2) == 0;
        if (s.what == Action::uninstall) in_place = dice(2) == 0 && in_place;
        continue;
      }
      switch (s.what) {
        case Action::check_installed:
          if (in_place)
            machine.on_install_checked(now, MoveStateMachine::Found{installed == 0, installed});
          else
            machine.on_install_checked(now, std::nullopt);
          break;
        case Action::sync_rename:
          machine.on_rename_synced(now);
          break;
        case Action::resolve: {
          const Proposal p{installed == 0, installed, RaftIndex(promoted_under)};
          ruled_out = classify_flip(kKey, row, p) != FlipStatus::open;
          machine.on_row(now, now, row);
          break;
        }
        case Action::pass:
          if (dice(8) == 0)
            machine.on_disk_full(now, 0s, "x");
          else
            machine.on_pass(now, dice(3) * 8 * kMiB, Offset(100));
          break;
        case Action::abandon:
          ASSERT_FALSE(in_place);
          machine.on_abandoned(now, 0s);
          break;
        case Action::prepare:
          machine.on_prepared(now);
          break;
        case Action::freeze:
          ASSERT_FALSE(in_place);
          armed = ++epoch;
          machine.on_frozen(now, epoch, true, 30s);
          break;
        case Action::verify:
          verified = s.epoch;
          machine.on_verified(now, 0s, dice(6) == 0 ? "x" : "", Offset(100), Offset(100));
          break;
        case Action::fence:
          fenced = armed == s.epoch ? s.epoch : 0;
          if (fenced == 0)
            machine.on_refused(now, 0s, "409");
          else
            machine.on_fenced(now);
          break;
        case Action::start_over:
          ASSERT_FALSE(in_place);
          machine.on_started_over(now);
          break;
        case Action::finish:
          ASSERT_EQ(s.epoch, verified);
          finished = s.epoch;
          machine.on_finished(now);
          break;
        case Action::install:
          ASSERT_FALSE(in_place);
          ASSERT_TRUE(machine.forced() || fenced == finished);
          in_place = true;
          installed = finished;
          machine.on_installed(now);
          break;
        case Action::flip:
          ASSERT_TRUE(in_place);
          ASSERT_EQ(s.epoch, installed);
          ASSERT_NE(s.epoch, 0u);
          machine.on_proposed(now, 0s, ProposalOutcome(1 + dice(3)));
          break;
        case Action::promote:
          ASSERT_TRUE(in_place);
          ASSERT_EQ(installed, 0u);
          promoted_under = s.dead_mark.value();
          ASSERT_NE(promoted_under, 0u);
          machine.on_proposed(now, 0s, ProposalOutcome(1 + dice(3)));
          break;
        case Action::heartbeat_age:
          machine.on_heartbeat_age(now, 300s);
          break;
        case Action::unfreeze:
          if (s.epoch == armed) {
            armed = 0;
            ++epoch;
          }
          machine.on_unfrozen(now);
          break;
        case Action::uninstall:
          ASSERT_TRUE(ruled_out);
          in_place = false;
          machine.on_uninstalled(now);
          break;
        case Action::wait:
          now = s.until == Nanos::max() ? now + 1s : std::max(now, s.until);
          break;
        case Action::dispose:
        case Action::done:
          FAIL() << "nothing ended it";
      }
      now += Nanos(dice(3'000'000'000));
      if (dice(60) == 0) source_is_dead = !source_is_dead;
      if (!source_is_dead) mark = 60 + static_cast<std::uint64_t>(i);  // another for each death
      if (dice(40) == 0 && armed != 0) {                               // the source voids it
        armed = 0;
        ++epoch;
      }
    }
  }
}

TEST_F(MoveStateMachineTest, AcceptedLoss_OutlastsALeaderChangeButNotTheSourcesReturn) {
  to_promotion();
  m.on_heartbeat_age(now, 300s);
  m.on_prepared(now);
  m.on_verified(now, 0s, "short", Offset(990), Offset(1000));
  m.on_failed(now, 0s, "unreachable");
  EXPECT_GE(m.promotion_wait(now, 100s), 20s) << "the leader's heartbeat age counts too";
  ASSERT_EQ(m.promotion_wait(now, 300s), 0s);
  m.on_loss_accepted(now);
  for (const Nanos silent : {Nanos(1s), Nanos(300s)}) {
    nothing_installed();
    ASSERT_EQ(what(), Action::heartbeat_age);
    m.on_heartbeat_age(now, silent);
  }
  m.on_prepared(now);
  ASSERT_EQ(what(), Action::verify);
  m.on_copy_taken(now, Offset(990));
  ASSERT_EQ(what(), Action::finish);
  m.on_view(now, running());
  EXPECT_FALSE(m.loss_accepted());
  EXPECT_EQ(what(), Action::check_installed);
}

}  // namespace
}  // namespace narad::moves
