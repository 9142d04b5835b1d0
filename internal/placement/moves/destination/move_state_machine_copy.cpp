// MoveStateMachine: the passes, the verification, and the renewal of the freeze.
#include <algorithm>
#include <utility>

#include "internal/placement/moves/destination/move_state_machine.h"

namespace narad::moves {

// ---- copying and draining

void MoveStateMachine::on_pass(Nanos now, std::uint64_t bytes, Offset hwm) {
  ++passes_total_;
  ++round_passes_;
  troubles_.erase(Trouble::went_back);
  stall_ = Stall::none;
  if (draining()) {
    on_progress(now);
    after_drain_pass(now, bytes, hwm);
  } else {
    after_copy_pass(now, bytes);
  }
}

void MoveStateMachine::on_overtaken(Nanos now, std::uint64_t lacks) {
  ++passes_total_;
  troubles_.erase(Trouble::went_back);
  stall_ = Stall::none;
  if (!draining()) {
    precopy_.stale_passes = lacks < precopy_.least_lack ? 0 : precopy_.stale_passes + 1;
    precopy_.least_lack = std::min(precopy_.least_lack, lacks);
    pass_again_or_stop(now);
  } else if (freeze_gone()) {
    freeze_again(now, Nanos(0), "the freeze ended during the drain");
  } else {
    // No limit on passes: a frozen log only shrinks, and keep() ends a drain without progress.
    freeze_->quiet_hwm.reset();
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
      precopy_.converged = true;
      stage_ = Action::prepare;
      return;
    }
    const bool progress = !precopy_.best_pass || bytes < *precopy_.best_pass;
    if (progress) precopy_.best_pass = bytes;
    precopy_.stale_passes = progress ? 0 : precopy_.stale_passes + 1;
  }
  pass_again_or_stop(now);
}

void MoveStateMachine::pass_again_or_stop(Nanos now) {
  if (round_passes_ >= timing_.passes_max ||
      precopy_.stale_passes >= timing_.passes_without_progress_max) {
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
  const bool ended = quiet && freeze_->quiet_hwm == hwm;
  freeze_->quiet_hwm = quiet ? std::optional(hwm) : std::nullopt;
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
  if (begin_trouble(Trouble::went_back)) note(Note::went_back);
  fail_attempt(now, jitter, std::move(why));
}

void MoveStateMachine::on_disk_full(Nanos now, Nanos jitter, std::string why) {
  if (source_dead() || flip_) {
    on_failed(now, jitter, std::move(why));
    return;
  }
  if (begin_trouble(Trouble::disk_full)) note(Note::disk_full);
  last_error_ = std::move(why);
  stage_ = Action::abandon;
  wait_until_ = Nanos(0);
}

void MoveStateMachine::on_abandoned(Nanos now, Nanos jitter) {
  fail_attempt(now, jitter, last_error_);
}

void MoveStateMachine::on_prepared(Nanos now) {
  troubles_.erase(Trouble::prepare_refused);
  stage_ = forced() ? Action::verify : Action::freeze;
  if (!forced() && copy_ended_ == Nanos(0)) copy_ended_ = now;
}

void MoveStateMachine::on_frozen(Nanos now, std::uint64_t epoch, bool token, Nanos ttl) {
  if (!token) note(Note::no_token);
  freeze_ = Freeze{epoch, token, ttl > Nanos(0) ? ttl : timing_.freeze_ttl, now, now, now};
  round_passes_ = 0;
  drain_began_ = now;
  stage_ = Action::pass;
  wait_until_ = Nanos(0);
}

// The freeze ended too early. The first time, freeze and drain again at once; if it happens again
// or the drain was hung, fail the attempt.
void MoveStateMachine::freeze_again(Nanos now, Nanos jitter, std::string why) {
  const bool hung = freeze_ && freeze_->state == Freeze::State::hung;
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
  if (forced()) {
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
  freeze_->use = Freeze::Use::confirm_failure;
  stage_ = Action::fence;
  if (!freeze_->token) count_verify_failure(now);
}

// Applies the verdict on a force-promote. A refusal blocks the move and is logged once per death.
void MoveStateMachine::classify_without_source(std::string problem, Offset end,
                                               std::optional<Offset> highest_hwm) {
  verdict_ = check_force_promote(problem.empty(), end, highest_hwm);
  if (verdict_ == CopyVerdict::promotable) {
    stage_ = Action::finish;
    return;
  }
  if (refusal_noted_ != dead_mark_) {
    note(verdict_ == CopyVerdict::behind ? Note::copy_behind : Note::unverifiable);
  }
  refusal_noted_ = dead_mark_;
  last_error_ = problem.empty() ? std::string("the source was never reached") : std::move(problem);
  promotion_ = Promotion::declined;
  start_copying();
}

// Counts a real verification failure: the copy is damaged, or it differs from the listing although
// the freeze held.
void MoveStateMachine::count_verify_failure(Nanos now) {
  stage_ = Action::unfreeze;
  wait_until_ = Nanos(0);
  resume_at_ = now;
  if (verify_failures_ == VerifyFailures::none) {
    note(Note::verify_failed);
    verify_failures_ = VerifyFailures::one;
    after_unfreeze_ = Action::start_over;
    return;
  }
  note(Note::unverifiable);
  verify_failures_ = VerifyFailures::repeated;
  after_unfreeze_ = Action::wait;
}

// This needs no fence to confirm it, because it does not depend on the source's listing.
void MoveStateMachine::on_copy_damaged(Nanos now, Nanos jitter, std::string why) {
  const bool known = !begin_trouble(Trouble::copy_damaged);
  if (source_dead()) {
    // It may be the last copy, so it stays. It is fetched anew if the source returns.
    if (!known) note(Note::unverifiable);
    if (!forced()) {
      fail_attempt(now, jitter, std::move(why));
      return;
    }
    last_error_ = std::move(why);
    promotion_ = Promotion::declined;
    start_copying();
    return;
  }
  last_error_ = std::move(why);
  count_verify_failure(now);
  if (!freeze_) on_unfrozen(now);
}

void MoveStateMachine::on_started_over(Nanos now) {
  troubles_.erase(Trouble::copy_damaged);
  begin_attempt(now);
}

// ---- renewal of the freeze

MoveStateMachine::Keeping MoveStateMachine::keep(Nanos now) {
  if (freeze_gone() || ended() || stage_ == Action::unfreeze) return {};
  const bool flipping = installed();
  const Nanos hung_at = freeze_->progress_at + timing_.hung_after;
  if (flipping) {
    if (flip_->stopped || now - flip_->since > timing_.propose_again_for) return {};
  } else if (now > hung_at) {
    freeze_->state = Freeze::State::hung;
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

void MoveStateMachine::on_rearm_refused(Nanos) { lose_freeze(); }

void MoveStateMachine::on_copied(Nanos now) {
  if (failures_.step.first == Action::pass && !failures_.step.second) failures_ = {};
  on_progress(now);
}

void MoveStateMachine::on_progress(Nanos now) {
  stall_ = Stall::none;  // not only at the end of a pass, which may take hours
  if (freeze_) freeze_->progress_at = now;
}

}  // namespace narad::moves
