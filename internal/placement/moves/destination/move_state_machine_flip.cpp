// MoveStateMachine: the change of ownership, under a freeze or by a force-promote.
#include <algorithm>
#include <utility>

#include "internal/placement/moves/destination/move_state_machine.h"
#include "pkg/base/assert.h"

namespace narad::moves {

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

// ---- fence, install, flip

void MoveStateMachine::on_finished(Nanos now) {
  on_progress(now);
  if (forced()) {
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
  if (confirming_failure()) {
    count_verify_failure(now);
    return;
  }
  fences_refused_ = 0;
  stage_ = flip_ ? Action::flip : Action::install;
}

void MoveStateMachine::on_installed(Nanos now) {
  location_ = Location::path;
  flip_ = Flip{Proposal{forced(), forced() ? 0 : freeze_->epoch, std::nullopt}, now};
  if (forced()) flip_->proposal.dead_mark = forced_mark_;
  stage_ = forced() ? Action::promote : Action::flip;
}

void MoveStateMachine::on_proposed(Nanos now, Nanos jitter, ProposalOutcome outcome) {
  if (outcome == ProposalOutcome::done) {
    end_freeze(now);
    outcome_ = Outcome::flipped;
    return;
  }
  if (outcome == ProposalOutcome::refused) {
    // The row rejected this proposal, but an earlier one may still be in flight.
    last_error_ = "the metastore refused the ownership change";
    proposal_delay_ = timing_.retry;
    stage_ = Action::resolve;
    wait_until_ = now;
    return;
  }
  // An error does not prove that the entry will not be applied.
  if (outcome == ProposalOutcome::unknown) flip_->last_unknown = now;
  retry_from(Action::resolve, now, jitter, "the outcome of the ownership change is not known yet");
}

void MoveStateMachine::on_row(Nanos now, Nanos began, const AssignmentView& seen) {
  on_view(now, seen);
  if (flipped()) return;
  NARAD_ASSERT(flip_.has_value());
  wait_until_ = Nanos(0);
  switch (classify_flip(key_, seen, flip_->proposal)) {
    case FlipStatus::done:
      outcome_ = Outcome::flipped;
      return;
    case FlipStatus::open:
      propose_again(now);
      return;
    case FlipStatus::lapsed:
    case FlipStatus::ended:
      undo(now, began);
      return;
    case FlipStatus::elsewhere:
      location_ = Location::staging;
      end_freeze(now);
      stage_ = Action::dispose;
      return;
  }
}

// Proposes the same flip again, for at most `propose_again_for` unless it is forced. This is safe:
// the row shows the freeze in force, so the source has committed nothing since.
void MoveStateMachine::propose_again(Nanos now) {
  if (proposal_delay_ > Nanos(0)) wait_until_ = now + std::exchange(proposal_delay_, Nanos(0));
  if (flip_->proposal.forced) {
    if (!forced())
      promotion_ = promotion_ == Promotion::none ? Promotion::found : Promotion::chosen;
    if (flip_->proposal.dead_mark) {
      stage_ = Action::promote;
    } else if (promotable(now)) {
      stage_ = Action::heartbeat_age;
    } else {
      stage_ = Action::resolve;
      wait_until_ = now + timing_.retry;
    }
    return;
  }
  if (flip_->stopped || now - flip_->since > timing_.propose_again_for) {
    stop_proposing();
    return;
  }
  const bool holds_token = freeze_ && freeze_->token && freeze_->state != Freeze::State::lost;
  stage_ = holds_token ? Action::fence : Action::flip;
}

void MoveStateMachine::stop_proposing() {
  if (!flip_->stopped) note(Note::flip_unresolved);
  flip_->stopped = true;
  stage_ = Action::unfreeze;
  wait_until_ = Nanos(0);
  after_unfreeze_ = Action::resolve;
}

// The row shows that no flip of this copy can apply any more. As a precaution, the uninstall still
// waits for `quiet_before_undo` after a proposal with an unknown outcome.
void MoveStateMachine::undo(Nanos now, Nanos began) {
  const std::optional<Nanos> unknown = flip_->last_unknown;
  if (unknown && began < *unknown + timing_.quiet_before_undo) {
    stage_ = Action::resolve;
    wait_until_ = std::max(now, *unknown + timing_.quiet_before_undo);
    return;
  }
  stage_ = Action::uninstall;
}

void MoveStateMachine::on_uninstalled(Nanos now) {
  location_ = Location::staging;
  uninstalled_ = true;
  flip_.reset();
  end_freeze(now);
  begin_attempt(now);  // the move continues; if it is over, next() disposes of the copy
}

// ---- force-promote

bool MoveStateMachine::promotable(Nanos now, Nanos silent) const {
  return source_dead() && promotion_wait(now, silent) == Nanos(0);
}

void MoveStateMachine::on_heartbeat_age(Nanos now, Nanos silent) {
  const bool both = promotable(now, silent);
  forced_mark_ = dead_mark_;
  if (!staged()) {
    if (both) flip_->proposal.dead_mark = dead_mark_;
    stage_ = both ? Action::promote : Action::resolve;
    if (!both) wait_until_ = now + timing_.retry;
    return;
  }
  if (!both && loss_accepted()) {
    begin_attempt(now + timing_.retry);  // a new leader counts the heartbeat age from its election
    return;
  }
  promotion_ = Promotion::declined;
  if (!both) {
    start_copying();
    return;
  }
  promotion_ = Promotion::chosen;
  stage_ = Action::prepare;
}

Nanos MoveStateMachine::promotion_wait(Nanos now, Nanos silent) const {
  return remaining_wait({.here = now - dead_since_, .at_leader = silent},
                        timing_.force_promote_after);
}

void MoveStateMachine::on_loss_accepted(Nanos now) {
  NARAD_ASSERT(promotable(now));
  source_ = SourceState::loss_accepted;
  if (stage_ == Action::wait || stage_ == Action::check_installed) begin_attempt(now);
}

void MoveStateMachine::on_copy_taken(Nanos now, Offset end) {
  copy_end_ = end;
  verify_ended_ = now;
  stage_ = Action::finish;
}

void MoveStateMachine::on_copy_shrunk(Nanos now, Nanos jitter, std::string why) {
  if (loss_accepted()) source_ = SourceState::dead;
  fail_attempt(now, jitter, std::move(why));
}

}  // namespace narad::moves
