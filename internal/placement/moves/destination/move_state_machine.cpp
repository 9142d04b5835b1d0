// MoveStateMachine: the choice of the next step, attempts, failures and reports.
#include "internal/placement/moves/destination/move_state_machine.h"

#include <utility>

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

MoveStateMachine::MoveStateMachine(RunnerTiming timing, MoveKey key, Nanos now)
    : timing_(std::move(timing)), key_(std::move(key)), began_(now) {}

Step MoveStateMachine::next(Nanos now) {
  Step step;
  step.what = Action::done;
  if (flipped() || stage_ == Action::done) return step;
  if (over() && stage_ != Action::dispose) {
    const bool finds_out = stage_ == Action::check_installed || stage_ == Action::sync_rename ||
                           stage_ == Action::resolve || stage_ == Action::uninstall;
    if (staged()) {
      // The entry that ended the move ended its freeze.
      end_freeze(now);
      stage_ = Action::dispose;
      wait_until_ = Nanos(0);
    } else if (!finds_out) {
      stage_ = flip_ ? Action::resolve : Action::check_installed;
      wait_until_ = Nanos(0);
    }
  }
  const bool unpromotable = forced() && staged() && (!source_dead() || dead_mark_ != forced_mark_);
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
  acting_ = {stage_, draining()};
  step.frozen = stage_ == Action::pass && draining() && round_passes_ == 0;
  if (freeze_) step.epoch = freeze_->epoch;
  if (forced()) step.epoch = 0;
  if (stage_ == Action::flip || (stage_ == Action::unfreeze && flip_))
    step.epoch = flip_->proposal.epoch;
  if (stage_ == Action::promote) step.dead_mark = *flip_->proposal.dead_mark;
  if (stage_ == Action::install) location_ = Location::path;
  return step;
}

void MoveStateMachine::on_view(Nanos now, const AssignmentView& seen) {
  if (seen.row && seen.row->owned_by_move == key_.move_id && seen.row->owner_node == key_.self) {
    end_freeze(now);
    outcome_ = Outcome::flipped;
    return;
  }
  if (suspended()) {
    pause_ = seen.paused ? Pause::suspended : Pause::lifted;
  } else {
    pause_ = seen.paused ? Pause::requested : Pause::none;
  }
  const bool ours =
      seen.row && seen.row->move_id == key_.move_id && seen.row->target_node == key_.self;
  if (!flipped()) outcome_ = ours ? Outcome::running : Outcome::over;
  const bool dead = !seen.source_is_member || seen.source_dead;
  const RaftIndex mark = seen.source_is_member ? seen.dead_mark : RaftIndex(0);
  if (!dead) {
    source_ = SourceState::alive;
    verdict_.reset();
    refusal_noted_.reset();
  } else if (!source_dead() || mark != dead_mark_) {
    source_ = SourceState::dead;  // a loss accepted under another dead mark no longer applies
    dead_since_ = now;            // counts from first sight
  }
  dead_mark_ = mark;
}

// Returns true while the move only waits for a pause to end. A freeze is released first. The staged
// copy stays, and the move resumes at check_installed, or at a start_over that was due.
bool MoveStateMachine::suspend_if_paused(Nanos now) {
  pause_ = paused() ? Pause::requested : Pause::none;
  if (!must_suspend() || stage_ == Action::unfreeze || stage_ == Action::dispose) return false;
  if (freeze_) {
    stage_ = Action::unfreeze;
    after_unfreeze_ = Action::check_installed;
    resume_at_ = now;
    wait_until_ = Nanos(0);
    return false;
  }
  if (stage_ != Action::start_over && stage_ != Action::wait) begin_attempt(now);
  promotion_ = Promotion::none;
  pause_ = Pause::suspended;
  return true;
}

// ---- attempts

void MoveStateMachine::begin_attempt(Nanos now) {
  stage_ = Action::check_installed;
  wait_until_ = now;
  end_promotion();
}

void MoveStateMachine::end_promotion() {
  if (promotion_ == Promotion::chosen) promotion_ = Promotion::declined;
  if (promotion_ == Promotion::found) promotion_ = Promotion::none;
}

// Failures that are already reported under a reason of their own are not counted: a dead source,
// and the reasons in blocked().
void MoveStateMachine::count_failure(const std::string& why) {
  step_failed_ = true;
  if (source_dead() || over() || troubles_.contains(Trouble::went_back)) {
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
  promotion_ = Promotion::none;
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
}

void MoveStateMachine::lose_freeze() {
  if (!freeze_gone()) freeze_->state = Freeze::State::lost;
}

void MoveStateMachine::on_unfrozen(Nanos now) {
  end_freeze(now);
  stage_ = after_unfreeze_;
  wait_until_ = stage_ == Action::resolve ? now + timing_.between_passes : resume_at_;
  if (stage_ == Action::wait || stage_ == Action::start_over) wait_until_ = Nanos(0);
}

void MoveStateMachine::on_install_checked(Nanos now, std::optional<Found> installed) {
  const bool first = location_ == Location::unchecked;
  if (installed) {
    location_ = Location::path;
    if (!flip_) {
      flip_ = Flip{Proposal{installed->forced, installed->epoch, installed->dead_mark}, now};
      // An earlier process may have proposed the flip at any time.
      if (first) flip_->last_unknown = now;
    }
    stage_ = Action::sync_rename;
    return;
  }
  location_ = Location::staging;
  flip_.reset();
  if (loss_accepted()) {
    stage_ = Action::heartbeat_age;
    return;
  }
  if (verify_failures_ == VerifyFailures::repeated) {
    stage_ = Action::wait;
    return;
  }
  if (!key_.needs_operator && promotable(now) && promotion_ != Promotion::declined &&
      promotion_ != Promotion::chosen) {
    stage_ = Action::heartbeat_age;
    return;
  }
  start_copying();
}

void MoveStateMachine::start_copying() {
  ++attempts_;
  stage_ = Action::pass;
  wait_until_ = Nanos(0);
  end_promotion();
  if (freeze_) freeze_->use = Freeze::Use::none;
  round_passes_ = 0;
  precopy_ = {};
}

void MoveStateMachine::on_rename_synced(Nanos now) {
  stage_ = Action::resolve;
  wait_until_ = now;
}

void MoveStateMachine::on_disposed(Nanos) { stage_ = Action::done; }

// ---- refusals and failures

void MoveStateMachine::on_refused(Nanos now, Nanos jitter, std::string why) {
  if (stage_ == Action::uninstall) {
    // The copy was moved with its topic's directory, so it is left to the sweep.
    note(Note::uninstall_refused);
    location_ = Location::staging;
    flip_.reset();
    end_freeze(now);
    fail_attempt(now, jitter, std::move(why));
    return;
  }
  if (stage_ == Action::start_over) {
    // The staged copy may be the last one, so it stays. It was not fetched again, so the failure
    // does not count.
    verify_failures_ = VerifyFailures::none;
    fail_attempt(now, jitter, std::move(why));
    return;
  }
  if (stage_ != Action::fence) {
    on_failed(now, jitter, std::move(why));
    return;
  }
  lose_freeze();
  if (confirming_failure()) {
    fail_attempt(now, jitter, std::move(why));  // the freeze lapsed, so the failure does not count
  } else if (flip_) {
    stop_proposing();
  } else {
    freeze_again(now, jitter, std::move(why));
  }
}

void MoveStateMachine::on_data_missing(Nanos now, Nanos jitter, std::string why) {
  on_failed(now, jitter, std::move(why));
  if (stall_ == Stall::pass_failed) stall_ = Stall::data_missing;
  failures_ = {};
}

void MoveStateMachine::on_failed(Nanos now, Nanos jitter, std::string why) {
  if (stall_ == Stall::data_missing) stall_ = Stall::pass_failed;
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
      if (flip_) {
        // The source cannot be asked; the row shows the freeze, and the flip names it.
        stage_ = Action::flip;
        return;
      }
      break;
    case Action::heartbeat_age:
      if (!staged()) {
        retry_from(Action::resolve, now, jitter, std::move(why));
      } else if (loss_accepted()) {
        retry_from(Action::check_installed, now, jitter, std::move(why));
      } else {
        promotion_ = Promotion::declined;
        last_error_ = std::move(why);
        start_copying();
      }
      return;
    case Action::unfreeze:
      on_unfrozen(now);
      return;
    case Action::prepare:
      if (begin_trouble(Trouble::prepare_refused)) note(Note::prepare_refused);
      break;
    case Action::pass:
      stall_ = Stall::pass_failed;
      break;
    default:
      break;
  }
  fail_attempt(now, jitter, std::move(why));
}

// ---- reports

std::string_view MoveStateMachine::phase() const {
  if (flipped()) return "done";
  if (over() || stage_ == Action::done) return "aborted";
  if (suspended()) return "paused";
  if (!blocked().empty()) return "blocked";
  if (flip_) return "flipping";
  switch (stage_) {
    case Action::pass:
      if (draining()) return "draining";
      return stall_ == Stall::none ? "copying" : "waiting_for_source";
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
      if (stall_ != Stall::none) return "waiting_for_source";
      return attempts_ == 0 ? "queued" : "copying";
  }
}

std::string_view MoveStateMachine::blocked() const {
  if (loss_accepted()) return {};
  if (verify_failures_ == VerifyFailures::repeated || verdict_ == CopyVerdict::unverifiable) {
    return "copy_unverifiable";
  }
  if (troubles_.contains(Trouble::copy_damaged) && source_dead()) return "copy_unverifiable";
  if (verdict_ == CopyVerdict::behind) return "source_dead_copy_behind";
  if (troubles_.contains(Trouble::went_back)) return "source_went_back";
  if (stall_ == Stall::data_missing) return "source_data_missing";
  if (failures_.count == kSameFailuresMax && !source_dead() && !suspended()) {
    return "repeated_failure";
  }
  return {};
}

Nanos MoveStateMachine::frozen_for(Nanos now) const {
  return freeze_ ? now - freeze_->since : last_frozen_;
}

MoveReceipt MoveStateMachine::receipt(Nanos now) const {
  MoveReceipt r;
  r.passes = passes_total_;
  r.retries = attempts_ > 0 ? attempts_ - 1 : 0;
  r.frozen_ms = forced() ? 0 : millis(frozen_for(now));
  r.copy_ms = millis((copy_ended_ == Nanos(0) ? now : copy_ended_) - began_);
  if (!forced()) r.drain_ms = millis(drain_ended_ - drain_began_);
  if (!forced()) r.verify_ms = millis(verify_ended_ - drain_ended_);
  return r;
}

MoveReceipt MoveStateMachine::receipt_of_flip(Nanos now, MoveReceipt marked) const {
  // This worker has no timings for a force-promote, or for a copy installed by an earlier process.
  if (forced() || !freeze_ || verify_ended_ == Nanos(0)) return marked;
  marked.frozen_ms = millis(frozen_for(now));
  marked.install_ms = millis(now - verify_ended_);
  return marked;
}

std::vector<Note> MoveStateMachine::take_notes() { return std::exchange(notes_, {}); }

}  // namespace narad::moves
