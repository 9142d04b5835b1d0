#include "internal/moves/destination/move_state_machine.h"

#include <algorithm>

#include "pkg/base/assert.h"

namespace narad::moves {
namespace {

std::uint64_t millis(Nanos d) {
  return d <= Nanos(0) ? 0
                       : static_cast<std::uint64_t>(
                             std::chrono::duration_cast<std::chrono::milliseconds>(d).count());
}

}  // namespace

std::string_view to_string(Action what) {
  switch (what) {
    case Action::check_installed:
      return "check_installed";
    case Action::sync_rename:
      return "sync_rename";
    case Action::resolve:
      return "resolve";
    case Action::pass:
      return "pass";
    case Action::prepare:
      return "prepare";
    case Action::freeze:
      return "freeze";
    case Action::verify:
      return "verify";
    case Action::fence:
      return "fence";
    case Action::start_over:
      return "start_over";
    case Action::finish:
      return "finish";
    case Action::install:
      return "install";
    case Action::flip:
      return "flip";
    case Action::heartbeat_age:
      return "heartbeat_age";
    case Action::promote:
      return "promote";
    case Action::unfreeze:
      return "unfreeze";
    case Action::uninstall:
      return "uninstall";
    case Action::wait:
      return "wait";
    case Action::abandon:
      return "abandon";
    case Action::dispose:
      return "dispose";
    case Action::done:
      return "done";
  }
  NARAD_ASSERT(false, "unknown step");
}

AssignmentView assignment_view(const metastore::State& state, const MoveKey& key) {
  AssignmentView seen;
  const Assignment* row = state.assignment(key.partition.topic, key.partition.partition);
  if (row != nullptr && row->incarnation == key.incarnation) {
    seen.row = *row;
    seen.paused = state.paused(*row);
  }
  if (const metastore::Member* source = state.members.find(key.source)) {
    seen.source_is_member = true;
    // The source of a move between two disks is this process. It may be cut off and marked dead,
    // but it still has every record, so such a move is never force-promoted.
    if (key.source == key.self) return seen;
    seen.source_dead = source->status == metastore::MemberStatus::dead;
    seen.dead_mark = source->dead_mark;
  }
  return seen;
}

FlipStatus classify_flip(const MoveKey& key, const AssignmentView& seen, const Proposal& proposal) {
  // The copy at the partition's path is removed or quarantined with its topic's directory.
  if (!seen.row) return FlipStatus::elsewhere;
  const Assignment& row = *seen.row;
  if (row.owned_by_move == key.move_id && row.owner_node == key.self) return FlipStatus::done;
  // A later move has flipped. Ours may have flipped before it; then this node owned the copy for a
  // while, and the sweep decides what happens to it.
  if (row.owned_by_move > key.move_id || row.owned_by_move == key.move_id) {
    return FlipStatus::elsewhere;
  }
  // Neither our flip nor a later one has applied. Ours can still apply only if the row shows its
  // move id and its freeze epoch (for a force-promote, the entry that marked the source dead). None
  // of these is ever reused.
  if (row.move_id != key.move_id) return FlipStatus::ended;
  if (proposal.forced) {
    const bool dead = !seen.source_is_member || seen.source_dead;
    const RaftIndex mark = seen.source_is_member ? seen.dead_mark : RaftIndex(0);
    const bool same = !proposal.dead_mark || *proposal.dead_mark == mark;
    return dead && same ? FlipStatus::open : FlipStatus::lapsed;
  }
  const bool armed = row.freeze_armed && row.freeze_epoch == proposal.epoch;
  return armed ? FlipStatus::open : FlipStatus::lapsed;
}

MoveStateMachine::MoveStateMachine(RunnerTiming timing, MoveKey key, Nanos now)
    : timing_(std::move(timing)), key_(std::move(key)), began_(now) {
  at_path_ = true;  // assumed until check_installed shows otherwise
}

Step MoveStateMachine::next(Nanos now) {
  Step step;
  step.what = Action::done;
  if (flipped_ || stage_ == Action::done) return step;
  if (over_ && stage_ != Action::dispose) {
    const bool finds_out = stage_ == Action::check_installed || stage_ == Action::sync_rename ||
                           stage_ == Action::resolve || stage_ == Action::uninstall;
    if (!at_path_) {
      // The entry that ended the move ended its freeze.
      end_freeze(now);
      stage_ = Action::dispose;
      wait_until_ = Nanos(0);
    } else if (!finds_out) {
      stage_ = proposal_ ? Action::resolve : Action::check_installed;
      wait_until_ = Nanos(0);
    }
  }
  const bool unpromotable = forced_ && !at_path_ && (!dead_ || dead_mark_ != forced_mark_);
  if (unpromotable && stage_ != Action::check_installed)
    begin_attempt(now);  // the source came back
  if (suspend_if_paused(now)) {
    step.what = Action::wait;
    step.until = Nanos::max();
    return step;
  }
  if (stage_ == Action::wait || now < wait_until_) {
    step.what = Action::wait;
    step.until = stage_ == Action::wait ? Nanos::max() : wait_until_;
    return step;
  }
  step.what = stage_;
  acting_ = {stage_, draining_};
  step.frozen = stage_ == Action::pass && draining_ && round_passes_ == 0;
  if (freeze_) step.epoch = freeze_->epoch;
  if (forced_) step.epoch = 0;
  if (stage_ == Action::flip || (stage_ == Action::unfreeze && proposal_))
    step.epoch = proposal_->epoch;
  if (stage_ == Action::promote) step.dead_mark = *proposal_->dead_mark;
  if (stage_ == Action::install) at_path_ = true;
  return step;
}

void MoveStateMachine::on_view(Nanos now, const AssignmentView& seen) {
  if (seen.row && seen.row->owned_by_move == key_.move_id && seen.row->owner_node == key_.self) {
    end_freeze(now);
    flipped_ = true;
    return;
  }
  paused_ = seen.paused;
  over_ = !seen.row || seen.row->move_id != key_.move_id || seen.row->target_node != key_.self;
  const bool dead = !seen.source_is_member || seen.source_dead;
  const RaftIndex mark = seen.source_is_member ? seen.dead_mark : RaftIndex(0);
  if (dead && (!dead_ || mark != dead_mark_)) dead_since_ = now;  // counts from first sight
  if (!dead) {
    behind_ = false;
    behind_noted_.reset();
    unverifiable_without_source_ = false;
  }
  if (!dead || mark != dead_mark_) loss_accepted_ = false;
  dead_ = dead;
  dead_mark_ = mark;
}

// Returns true while the move only waits for a pause to end. A freeze is released first. The staged
// copy stays, and the move resumes at check_installed, or at a start_over that was due.
bool MoveStateMachine::suspend_if_paused(Nanos now) {
  suspended_ = false;
  if (!must_suspend() || stage_ == Action::unfreeze || stage_ == Action::dispose) return false;
  confirming_freeze_ = false;
  if (freeze_) {
    stage_ = Action::unfreeze;
    after_unfreeze_ = Action::check_installed;
    resume_at_ = now;
    wait_until_ = Nanos(0);
    return false;
  }
  if (stage_ != Action::start_over && stage_ != Action::wait) begin_attempt(now);
  forced_tried_ = false;
  suspended_ = true;
  return true;
}

// ---- attempts

void MoveStateMachine::begin_attempt(Nanos now) {
  stage_ = Action::check_installed;
  wait_until_ = now;
  forced_ = false;
}

// Failures that are already reported under a reason of their own are not counted: a dead source,
// and the reasons in blocked().
void MoveStateMachine::count_failure(const std::string& why) {
  step_failed_ = true;
  if (dead_ || over_ || blocked_went_back_) {
    failures_ = {};
    return;
  }
  std::string message = why;
  std::erase_if(message, [](char c) { return c >= '0' && c <= '9'; });
  if (failures_.step != acting_ || failures_.message != message) {
    failures_ = {acting_, std::move(message), 0};
  }
  if (failures_.count < kSameFailuresMax && ++failures_.count == kSameFailuresMax) {
    note(Note::keeps_failing);
  }
}

void MoveStateMachine::on_step_ended() {
  if (!std::exchange(step_failed_, false) && failures_.step == acting_) failures_ = {};
}

void MoveStateMachine::retry_from(Action what, Nanos now, Nanos jitter, std::string why) {
  count_failure(why);
  last_error_ = std::move(why);
  stage_ = what;
  wait_until_ = now + timing_.retry + jitter;
}

// Releases the freeze, if any, so that traffic does not wait, and schedules the next attempt.
void MoveStateMachine::fail_attempt(Nanos now, Nanos jitter, std::string why) {
  count_failure(why);
  last_error_ = std::move(why);
  forced_ = false;
  forced_tried_ = false;
  const Nanos resume = now + timing_.retry + jitter;
  if (freeze_) {
    stage_ = Action::unfreeze;
    after_unfreeze_ = Action::check_installed;
    resume_at_ = resume;
    wait_until_ = Nanos(0);
    return;
  }
  stage_ = Action::check_installed;
  wait_until_ = resume;
}

void MoveStateMachine::end_freeze(Nanos now) {
  if (freeze_) last_frozen_ = now - freeze_->since;
  freeze_.reset();
  draining_ = false;
}

void MoveStateMachine::on_unfrozen(Nanos now) {
  end_freeze(now);
  stage_ = after_unfreeze_;
  wait_until_ = stage_ == Action::resolve ? now + timing_.between_passes : resume_at_;
  if (stage_ == Action::wait || stage_ == Action::start_over) wait_until_ = Nanos(0);
}

void MoveStateMachine::on_install_checked(Nanos now, std::optional<Found> installed) {
  const bool first = std::exchange(first_install_check_, false);
  if (installed) {
    at_path_ = true;
    if (!proposal_) {
      proposal_ = Proposal{installed->forced, installed->epoch, installed->dead_mark};
      first_proposal_ = now;
      // An earlier process may have proposed the flip at any time.
      if (first) last_unknown_ = now;
    }
    stage_ = Action::sync_rename;
    return;
  }
  at_path_ = false;
  proposal_.reset();
  last_unknown_.reset();
  proposing_stopped_ = false;
  if (loss_accepted_) {
    stage_ = Action::heartbeat_age;
    return;
  }
  if (blocked_unverifiable_) {
    stage_ = Action::wait;
    return;
  }
  if (promotable(now) && !forced_tried_) {
    stage_ = Action::heartbeat_age;
    return;
  }
  start_copying();
}

void MoveStateMachine::start_copying() {
  ++attempts_;
  stage_ = Action::pass;
  wait_until_ = Nanos(0);
  forced_ = false;
  draining_ = false;
  converged_ = false;
  round_passes_ = stale_passes_ = 0;
  best_pass_.reset();
  least_lack_ = UINT64_MAX;
}

void MoveStateMachine::on_rename_synced(Nanos now) {
  stage_ = Action::resolve;
  wait_until_ = now;
}

// ---- copying and draining

void MoveStateMachine::on_pass(Nanos now, std::uint64_t bytes, Offset hwm) {
  ++passes_total_;
  ++round_passes_;
  blocked_went_back_ = false;
  waits_for_source_ = false;
  if (draining_) {
    on_progress(now);
    after_drain_pass(now, bytes, hwm);
  } else {
    after_copy_pass(now, bytes);
  }
}

void MoveStateMachine::on_overtaken(Nanos now, std::uint64_t lacks) {
  ++passes_total_;
  blocked_went_back_ = false;
  waits_for_source_ = false;
  if (!draining_) {
    stale_passes_ = lacks < least_lack_ ? 0 : stale_passes_ + 1;
    least_lack_ = std::min(least_lack_, lacks);
    pass_again_or_stop(now);
  } else if (freeze_gone()) {
    freeze_again(now, Nanos(0), "the freeze ended during the drain");
  } else {
    // No limit on passes: a frozen log only shrinks, and keep() ends a drain without progress.
    last_pass_quiet_ = false;
    wait_until_ = now + timing_.between_passes;
  }
}

void MoveStateMachine::on_interrupted(Nanos now) {
  if (!freeze_) begin_attempt(now);
}

// The first pass copies the existing data and each later one the data written since, so only the
// later ones show whether the copy converges.
void MoveStateMachine::after_copy_pass(Nanos now, std::uint64_t bytes) {
  if (round_passes_ >= 2) {
    if (bytes <= timing_.lag_bytes) {
      converged_ = true;
      stage_ = Action::prepare;
      return;
    }
    const bool progress = !best_pass_ || bytes < *best_pass_;
    if (progress) best_pass_ = bytes;
    stale_passes_ = progress ? 0 : stale_passes_ + 1;
  }
  pass_again_or_stop(now);
}

void MoveStateMachine::pass_again_or_stop(Nanos now) {
  if (round_passes_ >= timing_.passes_max || stale_passes_ >= timing_.passes_without_progress_max) {
    note(Note::not_converged);
    stage_ = Action::prepare;
    return;
  }
  stage_ = Action::pass;
  wait_until_ = now + timing_.between_passes;
}

// The drain ends after two empty passes with the same high watermark. One is not enough: it may
// have listed the segments before an append whose high watermark it saw.
void MoveStateMachine::after_drain_pass(Nanos now, std::uint64_t bytes, Offset hwm) {
  if (freeze_gone()) {
    freeze_again(now, Nanos(0), "the freeze ended during the drain");
    return;
  }
  const bool quiet = bytes == 0;
  const bool ended = quiet && last_pass_quiet_ && hwm == last_hwm_;
  last_pass_quiet_ = quiet;
  last_hwm_ = hwm;
  if (ended) {
    stage_ = Action::verify;
    drain_ended_ = now;
    return;
  }
  stage_ = Action::pass;
  if (round_passes_ > timing_.passes_max) {
    fail_attempt(now, Nanos(0),
                 "the drain did not finish: the source keeps changing under the freeze");
  }
}

void MoveStateMachine::on_went_back(Nanos now, Nanos jitter, std::string why) {
  if (!blocked_went_back_) note(Note::went_back);
  blocked_went_back_ = true;
  fail_attempt(now, jitter, std::move(why));
}

void MoveStateMachine::on_disk_full(Nanos now, Nanos jitter, std::string why) {
  if (dead_ || proposal_) {
    on_failed(now, jitter, std::move(why));
    return;
  }
  if (!std::exchange(disk_full_noted_, true)) note(Note::disk_full);
  last_error_ = std::move(why);
  stage_ = Action::abandon;
  wait_until_ = Nanos(0);
}

void MoveStateMachine::on_abandoned(Nanos now, Nanos jitter) {
  fail_attempt(now, jitter, last_error_);
}

void MoveStateMachine::on_prepared(Nanos now) {
  prepare_noted_ = false;
  stage_ = forced_ ? Action::verify : Action::freeze;
  if (!forced_ && copy_ended_ == Nanos(0)) copy_ended_ = now;
}

void MoveStateMachine::on_frozen(Nanos now, std::uint64_t epoch, bool token, Nanos ttl) {
  if (!token) note(Note::no_token);
  freeze_ = Freeze{epoch, token, ttl > Nanos(0) ? ttl : timing_.freeze_ttl, now, now, now};
  draining_ = true;
  round_passes_ = 0;
  last_pass_quiet_ = false;
  drain_began_ = now;
  stage_ = Action::pass;
  wait_until_ = Nanos(0);
}

// The freeze ended too early. The first time, freeze and drain again at once; if it happens again
// or the drain was hung, fail the attempt.
void MoveStateMachine::freeze_again(Nanos now, Nanos jitter, std::string why) {
  const bool hung = freeze_ && freeze_->hung;
  ++fences_refused_;
  if (hung || fences_refused_ > 1) {
    fail_attempt(now, jitter, std::move(why));
    return;
  }
  last_error_ = std::move(why);
  end_freeze(now);
  stage_ = Action::freeze;
}

// ---- verifying

void MoveStateMachine::on_verified(Nanos now, Nanos jitter, std::string problem, Offset end,
                                   std::optional<Offset> highest_hwm) {
  copy_end_ = end;
  verify_ended_ = now;
  on_progress(now);
  if (forced_) {
    classify_without_source(std::move(problem), end, highest_hwm);
    return;
  }
  if (freeze_gone()) {
    freeze_again(now, jitter, "the freeze ended during the verify");  // not a failed verification
    return;
  }
  if (problem.empty()) {
    stage_ = Action::finish;
    return;
  }
  last_error_ = std::move(problem);
  confirming_freeze_ = true;
  stage_ = Action::fence;
  if (!freeze_->token) count_verify_failure(now);
}

// Decides a force-promote. The copy must pass verification and reach the highest high watermark
// that the source ever reported. A refusal blocks the move and is logged once per death.
void MoveStateMachine::classify_without_source(std::string problem, Offset end,
                                               std::optional<Offset> highest_hwm) {
  if (problem.empty() && highest_hwm && end >= *highest_hwm) {
    behind_ = unverifiable_without_source_ = false;
    stage_ = Action::finish;
    return;
  }
  const bool reaches = highest_hwm && end >= *highest_hwm;
  behind_ = !reaches;
  unverifiable_without_source_ = reaches;
  if (behind_noted_ != dead_mark_) note(reaches ? Note::unverifiable : Note::copy_behind);
  behind_noted_ = dead_mark_;
  last_error_ = problem.empty() ? std::string("the source was never reached") : std::move(problem);
  forced_tried_ = true;
  start_copying();
}

// Counts a real verification failure: the copy is damaged, or it differs from the listing although
// the freeze held.
void MoveStateMachine::count_verify_failure(Nanos now) {
  confirming_freeze_ = false;
  ++verify_failures_;
  stage_ = Action::unfreeze;
  wait_until_ = Nanos(0);
  resume_at_ = now;
  if (verify_failures_ == 1) {
    note(Note::verify_failed);
    after_unfreeze_ = Action::start_over;
    return;
  }
  note(Note::unverifiable);
  blocked_unverifiable_ = true;
  after_unfreeze_ = Action::wait;
}

// This needs no fence to confirm it, because it does not depend on the source's listing.
void MoveStateMachine::on_copy_damaged(Nanos now, Nanos jitter, std::string why) {
  const bool known = std::exchange(copy_damaged_, true);
  if (dead_) {
    // It may be the last copy, so it stays. It is fetched anew if the source returns.
    if (!known) note(Note::unverifiable);
    if (!forced_) {
      fail_attempt(now, jitter, std::move(why));
      return;
    }
    last_error_ = std::move(why);
    forced_tried_ = true;
    start_copying();
    return;
  }
  last_error_ = std::move(why);
  count_verify_failure(now);
  if (!freeze_) on_unfrozen(now);
}

void MoveStateMachine::on_started_over(Nanos now) {
  copy_damaged_ = false;
  begin_attempt(now);
}

// ---- fence, install, flip

void MoveStateMachine::on_finished(Nanos now) {
  on_progress(now);
  if (forced_) {
    stage_ = Action::install;
    return;
  }
  if (freeze_gone()) {
    freeze_again(now, Nanos(0), "the freeze ended before the fence");
    return;
  }
  stage_ = freeze_->token ? Action::fence : Action::install;
}

void MoveStateMachine::on_fenced(Nanos now) {
  if (freeze_) freeze_->armed_at = now;  // a fence also renews the freeze
  if (confirming_freeze_) {
    count_verify_failure(now);
    return;
  }
  fences_refused_ = 0;
  stage_ = proposal_ ? Action::flip : Action::install;
}

void MoveStateMachine::on_installed(Nanos now) {
  at_path_ = true;
  proposal_ = Proposal{forced_, forced_ ? 0 : freeze_->epoch, std::nullopt};
  if (forced_) proposal_->dead_mark = forced_mark_;
  first_proposal_ = now;
  proposing_stopped_ = false;
  stage_ = forced_ ? Action::promote : Action::flip;
}

void MoveStateMachine::on_proposed(Nanos now, Nanos jitter, ProposalOutcome outcome) {
  if (outcome == ProposalOutcome::done) {
    end_freeze(now);
    flipped_ = true;
    return;
  }
  if (outcome == ProposalOutcome::refused) {
    // The row rejected this proposal, but an earlier one may still be in flight.
    last_error_ = "the metastore refused the ownership change";
    refused_ = true;
    stage_ = Action::resolve;
    wait_until_ = now;
    return;
  }
  // An error does not prove that the entry will not be applied.
  if (outcome == ProposalOutcome::unknown) last_unknown_ = now;
  retry_from(Action::resolve, now, jitter, "the outcome of the ownership change is not known yet");
}

void MoveStateMachine::on_row(Nanos now, Nanos began, const AssignmentView& seen) {
  on_view(now, seen);
  if (flipped_) return;
  NARAD_ASSERT(proposal_.has_value());
  wait_until_ = Nanos(0);
  switch (classify_flip(key_, seen, *proposal_)) {
    case FlipStatus::done:
      flipped_ = true;
      return;
    case FlipStatus::open:
      propose_again(now);
      return;
    case FlipStatus::lapsed:
    case FlipStatus::ended:
      undo(now, began);
      return;
    case FlipStatus::elsewhere:
      at_path_ = false;
      end_freeze(now);
      stage_ = Action::dispose;
      return;
  }
}

// Proposes the same flip again, for at most `propose_again_for` unless it is forced. This is safe:
// the row shows the freeze in force, so the source has committed nothing since.
void MoveStateMachine::propose_again(Nanos now) {
  if (std::exchange(refused_, false)) wait_until_ = now + timing_.retry;
  if (proposal_->forced) {
    forced_ = true;
    if (proposal_->dead_mark) {
      stage_ = Action::promote;
    } else if (promotable(now)) {
      stage_ = Action::heartbeat_age;
    } else {
      stage_ = Action::resolve;
      wait_until_ = now + timing_.retry;
    }
    return;
  }
  if (proposing_stopped_ || now - first_proposal_ > timing_.propose_again_for) {
    stop_proposing();
    return;
  }
  const bool holds_token = freeze_ && freeze_->token && !freeze_->lost;
  stage_ = holds_token ? Action::fence : Action::flip;
}

void MoveStateMachine::stop_proposing() {
  if (!proposing_stopped_) note(Note::flip_unresolved);
  proposing_stopped_ = true;
  stage_ = Action::unfreeze;
  wait_until_ = Nanos(0);
  after_unfreeze_ = Action::resolve;
}

// The row shows that no flip of this copy can apply any more. As a precaution, the uninstall still
// waits for `quiet_before_undo` after a proposal with an unknown outcome.
void MoveStateMachine::undo(Nanos now, Nanos began) {
  if (last_unknown_ && began < *last_unknown_ + timing_.quiet_before_undo) {
    stage_ = Action::resolve;
    wait_until_ = std::max(now, *last_unknown_ + timing_.quiet_before_undo);
    return;
  }
  stage_ = Action::uninstall;
}

void MoveStateMachine::on_uninstalled(Nanos now) {
  at_path_ = false;
  uninstalled_ = true;
  proposal_.reset();
  last_unknown_.reset();
  proposing_stopped_ = false;
  end_freeze(now);
  begin_attempt(now);  // the move continues; if it is over, next() disposes of the copy
}

void MoveStateMachine::on_disposed(Nanos) { stage_ = Action::done; }

// ---- force-promote

bool MoveStateMachine::promotable(Nanos now) const {
  return dead_ && now - dead_since_ > timing_.force_promote_after;
}

void MoveStateMachine::on_heartbeat_age(Nanos now, Nanos silent) {
  const bool both = promotable(now) && silent > timing_.force_promote_after;
  forced_mark_ = dead_mark_;
  if (at_path_) {
    if (both) proposal_->dead_mark = dead_mark_;
    stage_ = both ? Action::promote : Action::resolve;
    if (!both) wait_until_ = now + timing_.retry;
    return;
  }
  if (!both && loss_accepted_) {
    begin_attempt(now + timing_.retry);  // a new leader counts the heartbeat age from its election
    return;
  }
  forced_tried_ = true;
  if (!both) {
    start_copying();
    return;
  }
  forced_ = true;
  stage_ = Action::prepare;
}

Nanos MoveStateMachine::promotion_wait(Nanos now, Nanos silent) const {
  const Nanos dead_for = std::min(now - dead_since_, silent);
  if (dead_for > timing_.force_promote_after) return Nanos(0);
  return timing_.force_promote_after - dead_for + Nanos(1);
}

void MoveStateMachine::on_loss_accepted(Nanos now) {
  NARAD_ASSERT(promotable(now));
  loss_accepted_ = true;
  if (stage_ == Action::wait || stage_ == Action::check_installed) begin_attempt(now);
}

void MoveStateMachine::on_copy_taken(Nanos now, Offset end) {
  copy_end_ = end;
  verify_ended_ = now;
  stage_ = Action::finish;
}

void MoveStateMachine::on_copy_shrunk(Nanos now, Nanos jitter, std::string why) {
  loss_accepted_ = false;
  fail_attempt(now, jitter, std::move(why));
}

// ---- refusals and failures

void MoveStateMachine::on_refused(Nanos now, Nanos jitter, std::string why) {
  if (stage_ == Action::uninstall) {
    // The copy was moved with its topic's directory, so it is left to the sweep.
    note(Note::uninstall_refused);
    at_path_ = false;
    proposal_.reset();
    end_freeze(now);
    fail_attempt(now, jitter, std::move(why));
    return;
  }
  if (stage_ == Action::start_over) {
    // The staged copy may be the last one, so it stays. It was not fetched again, so the failure
    // does not count.
    verify_failures_ = 0;
    fail_attempt(now, jitter, std::move(why));
    return;
  }
  if (stage_ != Action::fence) {
    on_failed(now, jitter, std::move(why));
    return;
  }
  if (freeze_) freeze_->lost = true;
  if (std::exchange(confirming_freeze_, false)) {
    fail_attempt(now, jitter, std::move(why));  // the freeze lapsed, so the failure does not count
  } else if (proposal_) {
    stop_proposing();
  } else {
    freeze_again(now, jitter, std::move(why));
  }
}

void MoveStateMachine::on_data_missing(Nanos now, Nanos jitter, std::string why) {
  on_failed(now, jitter, std::move(why));
  data_missing_ = true;
  failures_ = {};
}

void MoveStateMachine::on_failed(Nanos now, Nanos jitter, std::string why) {
  data_missing_ = false;
  switch (stage_) {
    case Action::check_installed:
    case Action::sync_rename:
    case Action::resolve:
    case Action::start_over:
    case Action::dispose:
      retry_from(stage_, now, jitter, std::move(why));
      return;
    case Action::uninstall:
      retry_from(Action::resolve, now, jitter, std::move(why));
      return;
    case Action::fence:
      if (proposal_ && !confirming_freeze_) {
        // The source cannot be asked; the row shows the freeze, and the flip names it.
        stage_ = Action::flip;
        return;
      }
      break;
    case Action::heartbeat_age:
      if (at_path_) {
        retry_from(Action::resolve, now, jitter, std::move(why));
      } else if (loss_accepted_) {
        retry_from(Action::check_installed, now, jitter, std::move(why));
      } else {
        forced_tried_ = true;
        last_error_ = std::move(why);
        start_copying();
      }
      return;
    case Action::unfreeze:
      on_unfrozen(now);
      return;
    case Action::prepare:
      if (!prepare_noted_) note(Note::prepare_refused);
      prepare_noted_ = true;
      break;
    case Action::pass:
      waits_for_source_ = true;
      break;
    default:
      break;
  }
  confirming_freeze_ = false;
  fail_attempt(now, jitter, std::move(why));
}

// ---- renewal of the freeze

MoveStateMachine::Keeping MoveStateMachine::keep(Nanos now) {
  if (freeze_gone() || flipped_ || over_ || stage_ == Action::unfreeze) return {};
  const bool flipping = proposal_ && at_path_;
  const Nanos hung_at = freeze_->progress_at + timing_.hung_after;
  if (flipping) {
    if (proposing_stopped_ || now - first_proposal_ > timing_.propose_again_for) return {};
  } else if (now > hung_at) {
    freeze_->hung = true;
    note(Note::hung);
    last_error_ = "no progress for too long; the freeze was released";
    return {Keep::unfreeze, Nanos(0), freeze_->epoch};
  }
  const Nanos due = freeze_->armed_at + freeze_->ttl / 4;
  if (now < due) return {Keep::wait, flipping ? due : std::min(due, hung_at + Nanos(1)), 0};
  return {Keep::rearm, Nanos(0), freeze_->epoch};
}

void MoveStateMachine::on_rearmed(Nanos now) {
  if (freeze_) freeze_->armed_at = now;
}

void MoveStateMachine::on_rearm_refused(Nanos) {
  if (freeze_) freeze_->lost = true;
}

void MoveStateMachine::on_copied(Nanos now) {
  if (failures_.step.first == Action::pass && !failures_.step.second) failures_ = {};
  on_progress(now);
}

void MoveStateMachine::on_progress(Nanos now) {
  waits_for_source_ = false;  // not only at the end of a pass, which may take hours
  if (freeze_) freeze_->progress_at = now;
}

// ---- reports

std::string_view MoveStateMachine::phase() const {
  if (flipped_) return "done";
  if (over_ || stage_ == Action::done) return "aborted";
  if (suspended_) return "paused";
  if (!blocked().empty()) return "blocked";
  if (proposal_) return "flipping";
  switch (stage_) {
    case Action::pass:
      if (draining_) return "draining";
      return waits_for_source_ ? "waiting_for_source" : "copying";
    case Action::freeze:
      return "freezing";
    case Action::verify:
      return "draining";
    case Action::fence:
    case Action::finish:
      return "fencing";
    case Action::install:
      return "installing";
    case Action::heartbeat_age:
      return "waiting_for_source";
    default:
      if (waits_for_source_) return "waiting_for_source";
      return attempts_ == 0 ? "queued" : "copying";
  }
}

std::string_view MoveStateMachine::blocked() const {
  if (loss_accepted_) return {};
  if (blocked_unverifiable_ || unverifiable_without_source_) return "copy_unverifiable";
  if (copy_damaged_ && dead_) return "copy_unverifiable";
  if (behind_) return "source_dead_copy_behind";
  if (blocked_went_back_) return "source_went_back";
  if (waits_for_source_ && data_missing_) return "source_data_missing";
  if (failures_.count == kSameFailuresMax && !dead_ && !suspended_) return "repeated_failure";
  return {};
}

Nanos MoveStateMachine::frozen_for(Nanos now) const {
  return freeze_ ? now - freeze_->since : last_frozen_;
}

wire::Receipt MoveStateMachine::receipt(Nanos now) const {
  wire::Receipt r;
  r.passes = passes_total_;
  r.retries = attempts_ > 0 ? attempts_ - 1 : 0;
  r.frozen_ms = forced_ ? 0 : millis(frozen_for(now));
  r.copy_ms = millis((copy_ended_ == Nanos(0) ? now : copy_ended_) - began_);
  if (!forced_) r.drain_ms = millis(drain_ended_ - drain_began_);
  if (!forced_) r.verify_ms = millis(verify_ended_ - drain_ended_);
  return r;
}

wire::Receipt MoveStateMachine::receipt_of_flip(Nanos now, wire::Receipt marked) const {
  // This worker has no timings for a force-promote, or for a copy installed by an earlier process.
  if (forced_ || !freeze_ || verify_ended_ == Nanos(0)) return marked;
  marked.frozen_ms = millis(frozen_for(now));
  marked.install_ms = millis(now - verify_ended_);
  return marked;
}

std::vector<Note> MoveStateMachine::take_notes() { return std::exchange(notes_, {}); }

}  // namespace narad::moves
