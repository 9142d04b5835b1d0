#pragma once
// Worker performs one move at its destination, until this node owns the partition or the move ends.
// It makes no decisions: it runs the steps that MoveStateMachine returns, one at a time, by calling
// the source, the staging directory, the Installer and the metastore. The Runner owns it, and it
// runs on the node's loop.
//
// worker_copy.cpp has the passes, worker_watch.cpp the status calls to other nodes, worker_end.cpp
// the cleanup, worker_promote.cpp the promotion by an operator, and worker.cpp the other steps.
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "internal/moves/destination/runner.h"
#include "internal/transfer/copy_pacer.h"
#include "internal/transfer/latency_pacer.h"
#include "internal/transfer/staging.h"
#include "internal/transfer/throttle.h"
#include "pkg/async/timeout.h"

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
  Throttle throttle;  // limits all moves to this node
  RunnerStats stats;
  std::map<RaftIndex, Reserved> reserved{};  // by move id
  // Held while a worker syncs copied data. Files reach the disk one at a time, so a commit on this
  // node never waits behind more than one piece.
  Mutex syncing{env};
  CopyPacer pacer{};
  // Null unless Runner::pace_by() and Runner::wait_for() were called.
  StatusCalls* status = nullptr;
  CommitLatency* latency = nullptr;
  Sweep* sweep = nullptr;
  // By source node: this node's share of that source's sending rate (metastore/move_budget.h).
  // Entries are never removed, because workers hold references to them.
  std::map<std::string, Throttle> from{};

  Throttle& from_source(const std::string& node) {
    return from.try_emplace(node, env, 0).first->second;
  }
};

class Worker {
 public:
  Worker(WorkerContext& context, MoveKey key);
  ~Worker();  // REQUIRES: stop() has returned, or the node was killed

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
  struct Fetch;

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
  Task<Result<Staging::Finished>> finish_copy(Staging::FinishPlan plan);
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
  Task<Result<void>> read_back();
  // Compares the unchecked bytes of the files with the bytes as received; Staging::mismatch() has
  // the outcome. With `modified_too`, files modified since their check are read again.
  Task<Result<void>> check_copy(bool modified_too);
  // Reports a mismatch to the state machine. Returns false if there is none.
  bool report_mismatch();
  Task<Result<wire::Listing>> take_listing(Step step);
  Task<Result<void>> reserve_space();
  // Checks that the source, which has reopened its log, still has the staged history. Must precede
  // accepting a listing of the new opening. Returns a later listing of that opening.
  Task<Result<wire::Listing>> confirm_history(wire::Listing listing);
  Task<Result<void>> record_hwm(wire::Listing listing);
  Task<Result<void>> record_staging();
  Task<void> record_drain();
  Error chunk_failed(Error answer);
  void end_pass(const Error& error);
  Task<Result<std::uint64_t>> copy_missing();
  Task<Result<std::uint64_t>> copy_ranges(std::shared_ptr<Fetch> fetch);
  Task<Result<void>> take_chunk(SegmentRange range, std::string bytes, bool frozen);
  Task<Result<void>> segment_landed(Offset base);
  // Starts a background sync of a staged file; one runs at a time. `whole`: the segment is fully
  // written, and is also read back unless the source is frozen.
  Task<Result<void>> begin_sync(Offset base, bool whole);
  // Whether the bulk pass is running and no rate is configured. Later passes never slow down: they
  // must outrun the partition's own traffic.
  bool may_slow_down() const;
  // Whether the copy rests between pieces, because the throttle is gentle and clients write here.
  bool yields_to_clients();
  // Whether the copy runs below full speed because commits are slow.
  bool backs_off() const;
  std::uint64_t piece_bytes();  // bytes per write-back or sync
  std::uint64_t chunk_bytes();  // bytes per request to the source
  Task<Result<void>> end_sync();
  struct Sync;
  static Task<void> sync_beside(Worker* self, std::shared_ptr<Sync> sync);
  Task<Result<void>> compare_with_source(Offset base);
  void start_fetching(std::shared_ptr<Fetch> fetch);
  bool must_stop(Fetch& fetch);
  Task<void> fetch_some(std::shared_ptr<Fetch> fetch);
  struct Chunk;
  Task<Result<Chunk>> next_chunk(std::shared_ptr<Fetch> fetch);
  void count_landed(std::uint64_t bytes);
  void update_figures();
  std::uint64_t bytes_per_second() const;

  // ---- status calls (worker_watch.cpp)
  // Runs before the first pass. Waits until the source of the partition's previous move has swept
  // its copy, for RunnerTiming::sweep_wait at most. Returns early if the move is interrupted.
  Task<void> await_sweep();
  Task<bool> sweep_pending();
  // Ends the sweep's permission to remove what lies in this move's place.
  void forbid_sweep();
  // Polls the source's status and feeds the pacer, concurrently with the steps.
  Task<void> watch_load();
  bool can_ask(const std::string& node) const;
  // Adds the results of those calls to a report.
  void add_status(wire::MoveReport& report) const;

  // ---- disposal of the staging directory (worker_end.cpp)
  Task<Result<void>> dispose_of(std::string source, RaftIndex move_id, bool uninstalled);
  Task<Result<DisposalCase>> gather_disposal_case(std::string source, RaftIndex move_id,
                                                  bool uninstalled);
  Task<Result<DisposalCase::Owner>> ask_owner(std::string node, wire::MoveRef move,
                                              StagingFound found);

  // ---- promotion by an operator (worker_promote.cpp)
  // Whether a request waits for survey(), and run() can do that now.
  bool survey_due() const { return survey_wanted_ && (machine_.staged() || machine_.installed()); }
  Task<void> answer_survey();
  // Reads the whole staged copy, unless `survey_` is still valid.
  Task<Result<PartialCopy>> survey();
  Task<Result<Nanos>> source_silence();
  Task<wire::Promotion> await_promotion(wire::Promotion plan, Deadline until);
  // The `verify` step once the loss is accepted.
  Task<void> take_as_it_is();

  // Renews freeze number `number`, concurrently with the steps.
  Task<void> keep_frozen(std::uint64_t number);
  Task<bool> rearm();

  // Returns the call's result, or `cancelled` as soon as the move is over or a survey is due.
  template <class T>
  Task<Result<T>> unless_over(Task<Result<T>> call);
  Task<void> over();
  // Runs `work` on the Staging as a blocking job. Jobs never overlap, because steps do not.
  template <class F>
  auto job(const char* name, F work) -> Task<std::invoke_result_t<F&, Staging&>>;

  ProposalOutcome outcome_of(const Result<metastore::CommandResult>& result);
  // Passes the applied state to the state machine, and the move's rate to its throttle.
  void refresh_assignment();
  void fail(const Error& error);
  void fail_pass(const Error& error);
  // Whether the current step must stop because the move has ended or is paused.
  bool interrupted() const { return machine_.ended() || machine_.must_suspend(); }
  void refuse_or_fail(const Error& error);
  void log_notes();
  Nanos now() const { return env_.clock.mono(); }
  Nanos jitter();
  wire::MoveRef ref() const { return {key_.partition, key_.incarnation, key_.move_id}; }
  std::string path() const;
  const std::string& staged_path() const { return staged_path_; }

  WorkerContext& context_;
  Env& env_;
  const MoveKey key_;
  MoveStateMachine machine_;
  Throttle own_;    // limits this move
  Throttle& from_;  // limits all moves from its source to this node
  LatencyPacer latency_pacer_;
  Throttle paced_{env_, 0};                          // enforces the rate of latency_pacer_
  std::optional<wire::SourceStatus> source_status_;  // the latest
  std::uint64_t copied_bytes_ = 0;                   // by this worker
  std::optional<Nanos> sweep_wait_ends_;             // set when the wait for the sweep begins
  bool awaiting_sweep_ = false;                      // the sweep was found to be pending
  bool may_copy_ = false;                            // that wait is over
  Event wake_;
  std::string staged_path_;  // set by check_installed(), which is the first step
  std::shared_ptr<Staging> staging_;
  bool held_ = false;            // hold() has waited
  bool rescan_staging_ = false;  // the files may have changed since the staging was opened
  std::string went_back_;        // if set, the pass ends: how the source's history differs
  bool overtaken_ = false;       // the pass ends: retention deleted a listed segment
  std::optional<std::uint64_t> other_history_;  // the last opening with a different history

  std::optional<wire::FreezeToken> token_;
  std::optional<wire::Listing> frozen_listing_;
  UnixMillis frozen_listing_at_{0};
  std::uint64_t freeze_number_ = 0;
  bool drain_unrecorded_ = false;  // the last freeze's listing and data may not be durable

  std::shared_ptr<Sync> sync_;  // running, or ended and not yet collected by end_sync()
  std::uint64_t unsynced_ = 0;  // bytes written since the last sync began

  // The last survey. It is reused, because reading a large copy takes longer than a request waits.
  struct Survey {
    PartialCopy copy;
    RaftIndex dead_mark{0};
    std::uint64_t staged_bytes = 0;
    Nanos ended{0};
  };
  std::optional<Survey> survey_;
  bool survey_wanted_ = false;
  Result<PartialCopy> surveyed_ = PartialCopy{};  // for the requests that waited
  Event progressed_{env_};                        // after each step and survey
  // What the operator accepted. Meaningful while MoveStateMachine::loss_accepted().
  struct Acceptance {
    wire::AcceptedLoss loss;
    std::uint64_t records = 0;
  };
  Acceptance acceptance_;
  std::optional<wire::CopyContents> taken_;  // set if the last `verify` took the copy as it is

  wire::Receipt receipt_;                            // from the copy's marker
  std::optional<wire::AcceptedLoss> accepted_loss_;  // likewise
  // Cached for reports, because a job may be using the Staging on another thread.
  struct Figures {
    std::uint64_t staged = 0, listed = 0;
    std::uint64_t write_rate = 0;
    Offset highest_hwm{0};
  };
  Figures figures_;
  Nanos last_landed_ = now();                           // the last write, or the worker's start
  Nanos landing_since_{0};                              // the first write after a long gap
  std::deque<std::pair<Nanos, std::uint64_t>> landed_;  // recent writes, for the rate
  TaskGroup tasks_;
};

template <class T>
Task<Result<T>> Worker::unless_over(Task<Result<T>> call) {
  Task<void> end = over();
  auto answer = co_await result_before(std::move(call), std::move(end));
  if (!answer) co_return Error(Errc::cancelled, "the move is over");
  co_return std::move(*answer);
}

template <class F>
auto Worker::job(const char* name, F work) -> Task<std::invoke_result_t<F&, Staging&>> {
  auto whole = [staging = staging_, work = std::move(work)]() mutable { return work(*staging); };
  co_return co_await blocking(env_, name, std::move(whole));
}

}  // namespace narad::moves
