#pragma once
// Worker performs one move at its destination, until this node owns the partition or the move ends.
// It makes no decisions: it runs the steps that MoveStateMachine returns, one at a time, by calling
// the source, its Copier, the Installer and the metastore. The Runner owns it, and it runs on the
// node's loop.
//
// worker_copy.cpp has the passes, worker_watch.cpp the status calls to other nodes, worker_end.cpp
// the cleanup, worker_promote.cpp the promotion by an operator, and worker.cpp the other steps.
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "internal/placement/moves/destination/copy_rules.h"
#include "internal/placement/moves/destination/install.h"
#include "internal/placement/moves/destination/runner.h"
#include "internal/placement/moves/destination/staging_directories.h"
#include "internal/storage/transfer/copier.h"

namespace narad::moves {

// Bytes that a worker has yet to write.
struct Reserved {
  std::string disk;
  std::uint64_t bytes = 0;
};

// State shared by all workers of a node. Outlives them.
struct WorkerContext {
  Env& env;
  std::string node_id;
  metastore::Proposer& metastore;
  SourceCalls& source;
  LeaderCalls& leader;
  Installer& place;
  RunnerTiming timing;
  transfer::Throttle throttle;  // limits all moves to this node
  transfer::CopyContext copies;
  RunnerStats stats{};
  std::map<RaftIndex, Reserved> reserved{};  // by move id
  RoomMaker room{};
  // Null unless Runner::pace_by() and Runner::wait_for() were called.
  StatusCalls* status = nullptr;
  Sweep* sweep = nullptr;
  // By source node: this node's share of that source's sending rate (metastore/move_budget.h).
  // Entries are never removed, because workers hold references to them.
  std::map<std::string, transfer::Throttle> from{};
  // The disks on which an ended move has left its staging directory, because they were unusable.
  std::set<std::string> disks_to_clean{};

  transfer::Throttle& from_source(const std::string& node) {
    return from.try_emplace(node, env, 0).first->second;
  }
};

class Worker final : private transfer::CopyControl {
 public:
  Worker(WorkerContext& context, MoveKey key);
  ~Worker() override;  // REQUIRES: stop() has returned, or the node was killed

  // Returns when the move has flipped or ended. May be cancelled at any point: staged and installed
  // files stay, and the move's next worker resumes from them.
  Task<void> run();
  // Stops the background tasks of run(). REQUIRES: run() has returned, or was cancelled and
  // awaited.
  Task<void> stop();

  // Notifies the worker that the applied state may have changed.
  void poke();

  const MoveKey& key() const { return key_; }
  wire::MoveReport report() const;
  std::string_view blocked() const { return machine_.blocked(); }
  // Whether the move is paused, is blocked or has a dead source. An idle worker does not count
  // against RunnerTiming::workers_max.
  bool idle() const {
    return machine_.suspended() || machine_.source_dead() || !machine_.blocked().empty();
  }

  // Serves an operator's request, concurrently with run(). Suspends for about kPromoteDeadline at
  // most. REQUIRES: `plan` is what check_promotable_move() returned for the applied state.
  Task<Result<wire::Promotion>> promote_as_it_is(wire::PromoteRequest request,
                                                 wire::Promotion plan);

 private:
  // Waits once in RunnerTiming::hold_phase. Returns true if it waited; the next step may then
  // differ.
  Task<bool> hold();
  Task<void> act(Step step);
  Task<void> check_installed();
  Task<void> sync_rename();
  Task<void> resolve();
  Task<void> pass(Step step);
  Task<void> prepare();
  Task<void> freeze();
  Task<void> verify();
  Task<void> fence();
  Task<void> start_over();
  Task<void> finish(Step step);
  Task<Result<Finished>> finish_copy(FinishPlan plan);
  struct Syncs;
  static Task<void> sync_one(Env& env, std::shared_ptr<Syncs> syncs, std::size_t i,
                             std::string path);
  Task<void> install();
  Task<void> flip(Step step);
  Task<void> ask_heartbeat_age();
  Task<void> promote(Step step);
  Task<void> unfreeze(Step step);
  Task<void> uninstall();
  Task<void> abandon();
  Task<void> dispose();
  Task<void> done();

  // ---- parts of a pass (worker_copy.cpp)
  Task<Result<void>> open_staging();
  // Reports a mismatch to the state machine. Returns false if there is none.
  bool report_mismatch();
  Task<Result<Listing>> take_listing(Step step);
  Task<Result<void>> keep_unproven_copy(const Listing& listing);
  Task<Result<void>> reserve_space();
  Task<void> record_drain();
  void end_pass(const Error& error);

  // ---- CopyControl
  Task<void> abandoned() override;  // returns once the move is over or a survey is due
  // Whether the current step must stop because the move has ended or is paused.
  bool interrupted() const override { return machine_.ended() || machine_.must_suspend(); }
  bool urgent() const override { return machine_.draining(); }
  transfer::Pace pace() const override;
  void on_written(std::uint64_t bytes) override;
  void on_progress() override { machine_.on_progress(now()); }

  // ---- status calls (worker_watch.cpp)
  // Runs before the first pass. Waits until the source of the partition's previous move has swept
  // its copy, for RunnerTiming::sweep_wait at most. Returns early if the move is interrupted.
  Task<void> await_sweep();
  Task<bool> sweep_pending();
  // Ends the sweep's permission to remove what lies in this move's place.
  void forbid_sweep();
  // Polls the source's status and feeds the pacer, concurrently with the steps.
  Task<void> watch_load();
  // Adds the results of those calls to a report.
  void add_status(wire::MoveReport& report) const;

  // ---- disposal of the staging directory (worker_end.cpp)
  Task<Result<void>> dispose_of(std::string source, RaftIndex move_id, bool uninstalled);
  Task<Result<void>> quarantine_copy(Offset end);
  Task<Result<DisposalCase>> gather_disposal_case(std::string source, RaftIndex move_id,
                                                  bool uninstalled);
  Task<Result<DisposalCase::Owner>> ask_owner(std::string node, MoveRef move, StagingFound found);

  // ---- promotion by an operator (worker_promote.cpp)
  // Whether a request waits for survey(), and run() can do that now.
  bool survey_due() const { return survey_wanted_ && (machine_.staged() || machine_.installed()); }
  Task<void> answer_survey();
  // Reads the whole staged copy, unless `survey_` is still valid.
  Task<Result<transfer::PartialCopy>> survey();
  Task<Result<Nanos>> source_silence();
  Task<wire::Promotion> await_promotion(wire::Promotion plan, Deadline until);
  // The `verify` step once the loss is accepted.
  Task<void> take_as_it_is();

  // Renews freeze number `number`, concurrently with the steps.
  Task<void> keep_frozen(std::uint64_t number);
  Task<bool> rearm();

  ProposalOutcome outcome_of(const Result<metastore::CommandResult>& result);
  // Passes the applied state to the state machine, and the move's rate to its throttle.
  void refresh_assignment();
  void fail(const Error& error);
  void fail_pass(const Error& error);
  void refuse_or_fail(const Error& error);
  void log_notes();
  void log_note(Note note);
  Nanos now() const { return env_.clock.mono(); }
  Nanos jitter();
  std::uint64_t bytes_per_second() const;
  const transfer::Staging& staging() const { return copier_.staging(); }
  MoveRef ref() const { return {key_.partition, key_.incarnation, key_.move_id}; }
  std::string path() const;
  const std::string& staged_path() const { return staged_path_; }

  WorkerContext& context_;
  Env& env_;
  const MoveKey key_;
  MoveStateMachine machine_;
  std::optional<wire::SourceStatus> source_status_;  // the latest
  std::uint64_t copied_bytes_ = 0;                   // by this worker
  std::optional<Nanos> sweep_wait_ends_;             // set when the wait for the sweep begins
  bool awaiting_sweep_ = false;                      // the sweep was found to be pending
  bool may_copy_ = false;                            // that wait is over
  Event wake_;
  std::string staged_path_;      // set by check_installed(), which is the first step
  bool held_ = false;            // hold() has waited
  bool rescan_staging_ = false;  // the files may have changed since the staging was opened

  std::optional<wire::FreezeToken> token_;
  std::optional<Listing> frozen_listing_;
  UnixMillis frozen_listing_at_{0};
  std::uint64_t freeze_number_ = 0;
  bool drain_unrecorded_ = false;  // the last freeze's listing and data may not be durable

  // The last survey. It is reused, because reading a large copy takes longer than a request waits.
  struct Survey {
    transfer::PartialCopy copy;
    RaftIndex dead_mark{0};
    std::uint64_t staged_bytes = 0;
    Nanos ended{0};
  };
  std::optional<Survey> survey_;
  bool survey_wanted_ = false;
  bool has_shrunk_source_ = false;
  Result<transfer::PartialCopy> surveyed_{transfer::PartialCopy{}};  // for the requests that waited
  Event progressed_{env_};                                           // after each step and survey
  // What the operator accepted. Meaningful while MoveStateMachine::loss_accepted().
  struct Acceptance {
    AcceptedLoss loss;
    std::uint64_t records = 0;
  };
  Acceptance acceptance_;
  std::optional<CopyContents> taken_;  // set if the last `verify` took the copy as it is

  MoveReceipt receipt_;                                 // from the copy's marker
  std::optional<AcceptedLoss> accepted_loss_;           // likewise
  Nanos last_landed_ = now();                           // the last write, or the worker's start
  Nanos landing_since_{0};                              // the first write after a long gap
  std::deque<std::pair<Nanos, std::uint64_t>> landed_;  // recent writes, for the rate
  TaskGroup tasks_;
  transfer::Copier copier_;
};

}  // namespace narad::moves
