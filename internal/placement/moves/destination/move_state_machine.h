#pragma once
// MoveStateMachine makes every decision about one move at its destination: which step comes next,
// and what the outcome of a step means. The worker (worker.h) calls next(), performs that one step,
// reports the outcome through an on_...() method, and calls next() again. While a freeze is held, a
// second task calls keep() to renew it. Pure: no clock, file or network access. None of this state
// survives a crash; a new worker recovers from the staging directory, the move marker and the
// metastore. See docs/internals/moves.md, "The destination".
//
// The steps of a move without failures:
//
//   check_installed, pass..., prepare, freeze, pass..., verify, finish, fence, install, flip
//
// Terms:
//  - pass: fetch a listing from the source, then every listed byte that is not staged yet.
//  - drain: the passes under a freeze. Traffic of the partition waits for them.
//  - fence: the source confirms that the freeze is in force and its high watermark is unchanged.
//  - flip: the metastore entry that makes this node the owner.
//  - row: the partition's Assignment in the metastore.
//  - attempt: one run through the steps. A failed attempt is retried and keeps what is staged.
//
// Guarantees:
//  - A flip is proposed only for a copy that is durable, is installed, and was verified under a
//    freeze that held. (A force-promote has no freeze: its copy must reach the highest high
//    watermark that the source ever reported, unless an operator has accepted the loss.)
//  - An installed copy is uninstalled only after the row, read behind a barrier, shows that no
//    flip of that copy can ever apply.
//  - A failed attempt never ends a move. The destination abandons a move only for lack of space.
#include <chrono>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/core/model/operations/listing.h"
#include "internal/placement/moves/destination/promotion_rules.h"
#include "pkg/base/text.h"

namespace narad::moves {

// Timeouts and limits of the destination's side. host/move_timing.h derives them from the
// configuration.
struct RunnerTiming {
  Nanos tick = std::chrono::seconds(1);  // period of the runner's loop
  // The runner reads all assignments at least this often, even if their version is unchanged.
  Nanos full_pass = std::chrono::seconds(30);
  Nanos retry = std::chrono::seconds(2);  // delay after a failure; jitter is added
  Nanos between_passes = std::chrono::milliseconds(50);
  // Used if the source names no TTL. A freeze is renewed after each quarter of its TTL.
  Nanos freeze_ttl = std::chrono::seconds(30);
  // How long the source must be dead, by this node's clock and by the leader's heartbeat age.
  Nanos force_promote_after = std::chrono::minutes(2);
  // How long a flip is proposed again before its freeze is ended instead.
  Nanos propose_again_for = std::chrono::minutes(2);
  // Minimum time from a proposal with an unknown outcome to the barrier that permits an uninstall.
  Nanos quiet_before_undo = std::chrono::seconds(15);
  // A freeze is released after this long without progress.
  Nanos hung_after = std::chrono::seconds(30);
  Nanos barrier_deadline = std::chrono::seconds(5);
  // The copy has converged once a pass other than the first fetches no more than this.
  std::uint64_t lag_bytes = 4u << 20;
  // The source is frozen without convergence once either of these limits is reached.
  std::uint32_t passes_max = 20;
  std::uint32_t passes_without_progress_max = 3;
  // Rate limit of all incoming moves. 0: none; copies follow the commit latency (latency_pacer.h).
  std::uint64_t bytes_per_second = 0;
  // Bounds the memory of workers. Those that are blocked, are paused or have a dead source hold no
  // buffers and do not count.
  std::uint32_t workers_max = 16;
  // How long a move waits for the sweep of the copy that the partition's previous move left.
  Nanos sweep_wait = std::chrono::seconds(60);
  std::uint32_t max_disk_percent = 90;  // a copy does not start if it would fill the disk further
  // Small chunks stay in the caches and reuse memory that was just freed.
  std::uint64_t chunk_bytes = 256u << 10;
  std::size_t chunks_in_flight = 12;
  // Copied bytes per sync. A quarter of this while records are written to this node, because their
  // syncs queue behind it.
  std::uint64_t sync_every_bytes = 4u << 20;
  // Bytes fetched and written at once under the gentle throttle (copy_pacer.h).
  std::uint64_t piece_bytes_yielding = 64u << 10;
  // Lets tests inject a fault in a chosen phase: a worker waits for `hold` before its first step in
  // the phase named `hold_phase`. 0: never.
  Nanos hold{0};
  std::string hold_phase;
};

// Identifies one move and its two ends.
struct MoveKey {
  TopicPartition partition;
  Incarnation incarnation{0};
  RaftIndex move_id{0};
  std::string source;  // node id of the owner
  std::string self;    // node id of the destination
  std::string disk;    // disk id at the destination
  // Only an operator may promote the copy. The topic has a deduplication window, and a
  // force-promote could strand a message whose repeat would then be stored out of order.
  bool needs_operator = false;
  friend bool operator==(const MoveKey&, const MoveKey&) = default;
};

// The facts about one move in one version of the metastore's state.
struct AssignmentView {
  // Empty if the move's incarnation of the topic has no such partition.
  std::optional<Assignment> row;
  bool source_is_member = false;
  bool source_dead = false;
  RaftIndex dead_mark{0};  // the source's Member::dead_mark
  bool paused = false;     // by any pause that covers this move
};
AssignmentView assignment_view(const metastore::State& state, const MoveKey& key);

// A flip that may have been proposed: under a freeze of the source, or as a force-promote.
struct Proposal {
  bool forced = false;
  std::uint64_t epoch = 0;             // of the freeze, unless forced
  std::optional<RaftIndex> dead_mark;  // if forced; empty if an earlier process proposed it
};
enum class FlipStatus : std::uint8_t {
  done,       // this node owns the partition through this move
  open,       // it may still apply
  lapsed,     // it can never apply, the move goes on
  ended,      // it can never apply, the move is over, and it never did apply
  elsewhere,  // the move is over, and the sweep or the topic's deletion handles the copy
};
// Returns the status of a proposed flip. REQUIRES: `seen` was read behind a barrier.
FlipStatus classify_flip(const MoveKey& key, const AssignmentView& seen, const Proposal& proposal);

// A step for the worker. It ends with one of the events in brackets, or with on_failed().
enum class Action : std::uint8_t {
  check_installed,  // is this move's copy at the partition's path? [on_install_checked]
  sync_rename,      // make the rename of that copy durable [on_rename_synced]
  resolve,          // read the row behind a barrier [on_row]
  pass,             // list, and fetch the missing bytes [on_pass, on_overtaken, on_went_back]
  prepare,          // make the topic's directory for this incarnation [on_prepared]
  freeze,           // read the copy back, then freeze [on_frozen, on_refused, on_copy_damaged]
  verify,           // compare the copy with the newest listing [on_verified]
  fence,            // confirm the freeze with the source [on_fenced, on_refused]
  start_over,       // discard the copy if the source has it all [on_started_over, on_refused]
  finish,           // make the copy a complete, durable partition [on_finished]
  install,          // rename the copy to the partition's path [on_installed]
  flip,             // propose complete_move [on_proposed]
  heartbeat_age,    // ask the leader for the source's heartbeat age [on_heartbeat_age]
  promote,          // propose force_promote [on_proposed]
  unfreeze,         // propose void_freeze and ignore the outcome [on_unfrozen]
  uninstall,        // rename the installed copy back to staging [on_uninstalled, on_refused]
  wait,             // until Step::until, or until the metastore changes
  abandon,          // propose clear_target, because the disk is full [on_abandoned]
  dispose,          // remove, quarantine or keep the staging directory [on_disposed]
  done,             // the worker ends
};
std::string_view to_string(Action what);

struct Step {
  Action what = Action::wait;
  Nanos until{0};           // wait
  bool frozen = false;      // pass: the first of a drain; uses the freeze response's listing
  std::uint64_t epoch = 0;  // finish, flip, unfreeze; 0 for a force-promote
  RaftIndex dead_mark{0};   // promote
};

// Events that the worker logs for the operator. Each note is returned once by take_notes().
enum class Note : std::uint8_t {
  not_converged,      // the source is frozen although the passes did not converge
  no_token,           // the source runs an older release without freeze tokens
  hung,               // a freeze was released for lack of progress
  verify_failed,      // the first failed verification: everything is copied again
  unverifiable,       // the second one, or one while the source is dead
  copy_behind,        // the source is dead and the copy is too short to force-promote
  went_back,          // the source no longer has data that was copied from it
  disk_full,          // the move is abandoned for lack of space
  prepare_refused,    // the topic's directory could not be prepared
  flip_unresolved,    // the flip is not proposed again
  uninstall_refused,  // the installed copy stays where it is
  keeps_failing,      // the same step failed in the same way kSameFailuresMax times
};

inline constexpr std::uint32_t kSameFailuresMax = 5;

// `refused`: applied and rejected. `unknown`: may still be applied. `not_applied`: never will be.
enum class ProposalOutcome : std::uint8_t { done, refused, unknown, not_applied };

class MoveStateMachine {
 public:
  MoveStateMachine(RunnerTiming timing, MoveKey key, Nanos now);

  // Returns the step to perform now.
  Step next(Nanos now);

  // Reports this node's applied state, read without a barrier. Call before each step.
  void on_view(Nanos now, const AssignmentView& seen);

  // ---- Outcomes of steps. `jitter` is added to the delay before the next attempt.

  // From the marker of an installed copy.
  struct Found {
    bool forced = false;
    std::uint64_t epoch = 0;
    // Set if an operator accepted a loss: the copy may be promoted only under this dead mark.
    std::optional<RaftIndex> dead_mark = {};
  };
  void on_install_checked(Nanos now, std::optional<Found> installed);
  void on_rename_synced(Nanos now);
  // `began`: when the barrier was requested.
  void on_row(Nanos now, Nanos began, const AssignmentView& seen);
  void on_pass(Nanos now, std::uint64_t bytes, Offset hwm);
  // Retention deleted a segment before the pass fetched it. `lacks` bytes are still missing.
  void on_overtaken(Nanos now, std::uint64_t lacks);
  // A step was interrupted because of must_suspend(). The pause may be over by now. The bytes
  // already fetched are kept.
  void on_interrupted(Nanos now);
  // The source no longer has data that was copied from it.
  void on_went_back(Nanos now, Nanos jitter, std::string why);
  // The disk has no space for the rest. If the source is alive the move is abandoned, since the
  // source has all the data. Otherwise it is retried, since the staged copy may be the last one.
  void on_disk_full(Nanos now, Nanos jitter, std::string why);
  void on_abandoned(Nanos now, Nanos jitter);  // for any outcome; the row shows the result
  void on_prepared(Nanos now);
  // `epoch` is the token's. An older source returns no token; then it is the epoch that the worker
  // armed on the source's behalf.
  void on_frozen(Nanos now, std::uint64_t epoch, bool token, Nanos ttl);
  // `problem` is empty on success. `highest_hwm` is the highest high watermark that the source ever
  // reported, or empty if the source was never reached.
  void on_verified(Nanos now, Nanos jitter, std::string problem, Offset end,
                   std::optional<Offset> highest_hwm);
  // A staged file differs from the bytes that were received. It ends a pass, the freeze step before
  // the source is asked, or a verify without the source, and counts as a failed verify.
  void on_copy_damaged(Nanos now, Nanos jitter, std::string why);
  void on_fenced(Nanos now);
  void on_started_over(Nanos now);
  void on_finished(Nanos now);
  void on_installed(Nanos now);
  void on_proposed(Nanos now, Nanos jitter, ProposalOutcome outcome);
  void on_heartbeat_age(Nanos now, Nanos silent);
  void on_unfrozen(Nanos now);
  void on_uninstalled(Nanos now);
  void on_disposed(Nanos now);
  // A freeze, fence, uninstall or start_over was refused (409), and repeating it would not help.
  void on_refused(Nanos now, Nanos jitter, std::string why);
  void on_failed(Nanos now, Nanos jitter, std::string why);
  // The step failed because the source reports that its files are gone.
  void on_data_missing(Nanos now, Nanos jitter, std::string why);

  // Call after the outcome of each step. A step that did not fail resets its own failure count.
  void on_step_ended();

  // ---- Promotion by an operator

  // Returns how much longer the source must stay dead before it may be replaced, given its
  // heartbeat age at the leader. Zero if the wait is over. REQUIRES: source_dead().
  Nanos promotion_wait(Nanos now, Nanos silent) const;
  // An operator accepts the staged copy as it is. This holds until the source's dead mark changes.
  // May be called during any step. REQUIRES: promotion_wait() is zero.
  void on_loss_accepted(Nanos now);
  // While this is true, `verify` ends with one of the next two events, or with on_failed().
  bool loss_accepted() const { return source_ == SourceState::loss_accepted; }
  // The copy was cut after its last intact record, at `end`.
  void on_copy_taken(Nanos now, Offset end);
  // The copy holds less than the operator was shown, so the acceptance no longer applies.
  void on_copy_shrunk(Nanos now, Nanos jitter, std::string why);

  // ---- Renewal of the freeze, concurrent with the steps
  enum class Keep : std::uint8_t { nothing, wait, rearm, unfreeze };
  struct Keeping {
    Keep what = Keep::nothing;
    Nanos until{0};           // wait
    std::uint64_t epoch = 0;  // unfreeze
  };
  // Returns the next action of the renewal task. `nothing` ends that task.
  Keeping keep(Nanos now);
  void on_rearmed(Nanos now);
  void on_rearm_refused(Nanos now);
  // Bytes were written or a sync ended, so the drain is not hung.
  void on_progress(Nanos now);
  // The copy has grown, so a pass that fails next does not fail at the same place as before.
  void on_copied(Nanos now);

  // ---- State for reports and for the worker
  std::string_view phase() const;
  std::string_view blocked() const;  // reason, or empty
  const std::string& last_error() const { return last_error_; }
  std::uint32_t attempts() const { return attempts_; }
  std::uint32_t passes() const { return passes_total_; }
  // Whether this is the first pass of an attempt, which copies the bulk of the data. False once
  // retention has overtaken a pass.
  bool bulk() const {
    return !draining() && round_passes_ == 0 && precopy_.least_lack == UINT64_MAX;
  }
  Nanos frozen_for(Nanos now) const;  // the freeze in force, or the last one
  // Whether traffic waits for the present pass.
  bool draining() const { return freeze_ && freeze_->use != Freeze::Use::none; }
  bool holds_freeze() const { return freeze_.has_value(); }
  bool forced() const { return promotion_ == Promotion::chosen || promotion_ == Promotion::found; }
  bool flipped() const { return outcome_ == Outcome::flipped; }
  bool ended() const { return outcome_ != Outcome::running; }
  // Whether the move is paused and the current step must be interrupted. A flip that may still
  // apply is resolved first, so this is false until then.
  bool must_suspend() const { return paused() && !ended() && staged() && !flip_; }
  bool suspended() const { return pause_ == Pause::suspended || pause_ == Pause::lifted; }
  bool source_dead() const { return source_ != SourceState::alive; }
  RaftIndex dead_mark() const { return dead_mark_; }
  // Whether the copy is known to be in the staging directory, or at the partition's path.
  bool staged() const { return location_ == Location::staging; }
  bool installed() const { return !staged() && flip_.has_value(); }
  bool converged() const { return precopy_.converged; }
  bool uninstalled() const { return uninstalled_; }
  Offset copy_end() const { return copy_end_; }
  // Returns the counts and durations to store in the copy's marker.
  MoveReceipt receipt(Nanos now) const;
  // Returns `marked`, the marker's receipt, updated with the time spent since, for the flip entry.
  MoveReceipt receipt_of_flip(Nanos now, MoveReceipt marked) const;
  std::vector<Note> take_notes();

 private:
  enum class Outcome : std::uint8_t {
    running,
    // The last row seen does not name this move with this node as its target. Move ids are never
    // reused, so the move cannot come back.
    over,
    flipped,  // final: this node owns the partition through this move
  };
  enum class Pause : std::uint8_t {
    none,
    requested,  // the last state seen has a pause that covers this move
    suspended,  // next() has returned `wait` because of it; no freeze is held
    lifted,     // the pause has ended since, and next() has not been called yet
  };
  // Whether the current attempt is a force-promote, which uses no freeze and no fence.
  enum class Promotion : std::uint8_t {
    none,
    // One was considered since the last failed attempt or pause, so the source is tried first.
    declined,
    chosen,
    found,  // this attempt has found the installed copy of one, and proposes it again
  };
  // Conditions that last. The operator is told when one begins.
  enum class Trouble : std::uint8_t {
    went_back,        // the source lacks data that was copied; until a pass ends or is overtaken
    copy_damaged,     // a staged file differs from the bytes received; until the copy is discarded
    prepare_refused,  // until a prepare succeeds
    disk_full,        // never ends, so it is noted once
  };
  // Where the copy is. Unless it is in `staging`, the move is not suspended and the `dispose` step
  // does not start.
  enum class Location : std::uint8_t {
    // No check_installed step has completed yet. A copy found by the first one was installed by an
    // earlier worker, which may have proposed its flip at any time. No state leads back here.
    unchecked,
    // This worker is not responsible for anything at the partition's path: no copy is there, or it
    // was left to the sweep.
    staging,
    // The copy is, or may be, at the partition's path. next() sets this before an install starts.
    path,
  };
  // The source in the last state seen.
  enum class SourceState : std::uint8_t {
    alive,
    dead,  // marked dead, or not a member
    // Dead, and an operator has accepted the loss under `dead_mark_`. Nothing more is copied.
    loss_accepted,
  };
  // Why the copy makes no progress. Any progress resets it to `none`.
  enum class Stall : std::uint8_t {
    none,
    pass_failed,
    // A pass failed, and the last failure of any step was the source reporting that its files are
    // gone.
    data_missing,
  };
  // The verification failures that counted; see count_verify_failure().
  enum class VerifyFailures : std::uint8_t {
    none,
    one,       // the copy is discarded and fetched again; back to `none` if start_over is refused
    repeated,  // final: the move is blocked, and this worker never freezes the source again
  };
  // How the passes of one attempt went before its freeze.
  struct Precopy {
    // A pass after the first fetched at most `lag_bytes`.
    bool converged = false;
    // Consecutive passes that did not improve on `best_pass` or `least_lack`.
    std::uint32_t stale_passes = 0;
    // The fewest bytes that a pass fetched, ignoring the first pass.
    std::optional<std::uint64_t> best_pass = {};
    // The fewest bytes missing after a pass that retention overtook. UINT64_MAX if there was none.
    std::uint64_t least_lack = UINT64_MAX;
  };
  // A freeze that this worker obtained.
  struct Freeze {
    // What the freeze is held for. It starts as `drain`, and never returns to that.
    enum class Use : std::uint8_t {
      drain,  // the drain, and the steps from there to the flip
      // Verification failed, and a fence only checks whether the freeze held meanwhile. The failure
      // counts only if it did. The copy is never installed under this freeze.
      confirm_failure,
      // The move ended before the freeze of a failed install was released. next() drops the freeze.
      none,
    };
    enum class State : std::uint8_t {
      held,
      lost,  // the source refused to extend it
      hung,  // released for lack of progress; a later refusal does not change that
    };
    std::uint64_t epoch = 0;  // the row's freeze_epoch; the flip names it
    bool token = true;        // false for an older source, which cannot be fenced
    // `since`: when it was first requested. `armed_at`: when the last successful renewal was sent.
    // `progress_at`: the last sign of progress.
    Nanos ttl{0}, since{0}, armed_at{0}, progress_at{0};
    Use use = Use::drain;
    // The high watermark that the previous drain pass listed, if that pass fetched nothing.
    std::optional<Offset> quiet_hwm = {};
    State state = State::held;
  };
  // The flip that may have been proposed for an installed copy.
  struct Flip {
    Proposal proposal;
    // When the copy was installed or found installed. `propose_again_for` counts from here.
    Nanos since{0};
    // The last time that a proposal of it had an unknown outcome. An uninstall needs a barrier
    // requested at least `quiet_before_undo` later.
    std::optional<Nanos> last_unknown = {};
    // It is not proposed again; its freeze is voided so that it can never apply.
    bool stopped = false;
  };
  // A step, and whether it runs under a freeze.
  using StepKind = std::pair<Action, bool>;
  // Consecutive failures of one kind of step with the same message, ignoring digits.
  struct Failures {
    StepKind step;
    std::string message;
    std::uint32_t count = 0;
  };
  void count_failure(const std::string& why);
  void begin_attempt(Nanos now);
  void fail_attempt(Nanos now, Nanos jitter, std::string why);
  void retry_from(Action what, Nanos now, Nanos jitter, std::string why);
  void after_drain_pass(Nanos now, std::uint64_t bytes, Offset hwm);
  void after_copy_pass(Nanos now, std::uint64_t bytes);
  void pass_again_or_stop(Nanos now);
  void freeze_again(Nanos now, Nanos jitter, std::string why);
  void end_freeze(Nanos now);
  bool suspend_if_paused(Nanos now);
  // Whether the source has been dead for long enough. Without `silent`, its heartbeat age at the
  // leader, only this node's clock is checked.
  bool promotable(Nanos now, Nanos silent = Nanos::max()) const;
  void count_verify_failure(Nanos now);
  void start_copying();
  void classify_without_source(std::string problem, Offset end, std::optional<Offset> highest_hwm);
  void propose_again(Nanos now);
  void stop_proposing();
  void undo(Nanos now, Nanos began);
  void lose_freeze();
  void end_promotion();
  void note(Note n) { notes_.push_back(n); }
  // Returns true if the trouble is new.
  bool begin_trouble(Trouble trouble) { return troubles_.insert(trouble).second; }
  bool over() const { return outcome_ == Outcome::over; }
  bool paused() const { return pause_ == Pause::requested || pause_ == Pause::suspended; }
  bool freeze_gone() const { return !freeze_ || freeze_->state != Freeze::State::held; }
  bool confirming_failure() const {
    return freeze_ && freeze_->use == Freeze::Use::confirm_failure;
  }

  const RunnerTiming timing_;
  const MoveKey key_;

  // ---- Position in the move

  // The step that next() returns once `wait_until_` has passed. `wait` means blocked until the move
  // ends.
  Action stage_ = Action::check_installed;
  // No step starts before this time.
  Nanos wait_until_{0};
  // The step that follows an unfreeze, and its earliest start if it begins a new attempt.
  // Meaningful only while `stage_` is `unfreeze`.
  Action after_unfreeze_ = Action::check_installed;
  Nanos resume_at_{0};
  Location location_ = Location::unchecked;
  Outcome outcome_ = Outcome::running;
  Pause pause_ = Pause::none;
  std::set<Trouble> troubles_;
  // This worker has uninstalled a copy, so the staging directory may hold records that the
  // partition's path lacks (see decide_disposal()). Never reset.
  bool uninstalled_ = false;

  // ---- Passes

  // Attempts that started copying, and passes that completed or were overtaken. Both only grow.
  std::uint32_t attempts_ = 0;
  std::uint32_t passes_total_ = 0;
  // Completed passes of the current round. A round starts with each attempt and with each freeze.
  std::uint32_t round_passes_ = 0;
  Precopy precopy_;

  // ---- Freeze and verification

  // Set until end_freeze(). The freeze may already be lost or hung; see freeze_gone().
  std::optional<Freeze> freeze_;
  // Duration of the last freeze that ended. For reports only.
  Nanos last_frozen_{0};
  // Freezes that ended too early since the last fence that led to an install or flip. After the
  // first, the source is frozen again at once; later ones fail the attempt.
  std::uint32_t fences_refused_ = 0;
  VerifyFailures verify_failures_ = VerifyFailures::none;

  // ---- The flip

  // Set when the copy is installed or found installed. Always set in the steps resolve, flip,
  // promote and uninstall.
  std::optional<Flip> flip_;
  // How long the next repeated proposal waits, even if it is of a later flip. Set by a refusal.
  Nanos proposal_delay_{0};

  // ---- Force-promote

  SourceState source_ = SourceState::alive;
  // The source's dead mark in the last state seen; 0 if it is not a member.
  RaftIndex dead_mark_{0};
  // When this worker first saw the source dead with that mark. Meaningful only while it is dead.
  Nanos dead_since_{0};
  Promotion promotion_ = Promotion::none;
  // The dead mark for which the leader's heartbeat age was checked. Until the install, a forced
  // attempt is dropped as soon as the source is alive or `dead_mark_` differs from this.
  RaftIndex forced_mark_{0};
  // The verdict of the last verification without the source, until the source is alive again. Any
  // but `promotable` is reported as blocking the move.
  std::optional<CopyVerdict> verdict_;

  // ---- Reports

  Stall stall_ = Stall::none;
  // The dead mark for which a refused force-promote was noted, so that it is logged once per death.
  std::optional<RaftIndex> refusal_noted_;
  // The end offset of the copy at its last verification.
  Offset copy_end_{0};

  // The step that is running or ran last, and whether it has failed. on_step_ended() resets the
  // flag.
  StepKind acting_;
  bool step_failed_ = false;
  // The current series of failures. Its count stops at kSameFailuresMax, where the move is reported
  // as blocked but is still retried.
  Failures failures_;
  // The most recent error. A later success does not clear it.
  std::string last_error_;
  // Notes that take_notes() has not returned yet.
  std::vector<Note> notes_;
  // Times for the receipt: the construction of this object, the first prepare for a freeze, and the
  // latest freeze, end of a drain and verification. 0 if it has not happened.
  Nanos began_;
  Nanos copy_ended_{0}, drain_began_{0}, drain_ended_{0}, verify_ended_{0};
};

}  // namespace narad::moves
