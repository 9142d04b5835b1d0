#include "internal/placement/moves/destination/worker.h"

#include <algorithm>

#include "internal/cluster/metastore/rules/move_rules.h"
#include "internal/core/model/disks/data_missing.h"
#include "internal/storage/fanout_cursors/cursor_rules.h"
#include "pkg/async/timeout.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::moves {
namespace {

constexpr std::uint64_t kRateSeconds = 5;
constexpr Nanos kRateWindow = std::chrono::seconds(kRateSeconds);

std::uint64_t report_millis(Nanos d) {
  return static_cast<std::uint64_t>(
      std::max<std::int64_t>(0, std::chrono::duration_cast<std::chrono::milliseconds>(d).count()));
}

}  // namespace

Worker::Worker(WorkerContext& context, MoveKey key)
    : context_(context),
      env_(context.env),
      key_(std::move(key)),
      machine_(context.timing, key_, context.env.clock.mono()),
      wake_(context.env),
      tasks_(context.env),
      copier_(context.copies, *this, tasks_,
              {key_.partition, key_.incarnation, key_.move_id, key_.source},
              {&context.from_source(key_.source), &context.throttle}) {}

Worker::~Worker() = default;

Task<void> Worker::stop() {
  forbid_sweep();
  co_await tasks_.stop();
}

std::string Worker::path() const {
  return context_.place.partition_directory(key_.disk, key_.partition);
}

Nanos Worker::jitter() {
  const auto spread = static_cast<std::uint64_t>(context_.timing.retry.count() / 2 + 1);
  return Nanos(static_cast<Nanos::rep>(env_.random.next() % spread));
}

void Worker::fail(const Error& error) {
  if (is_data_missing(error)) {
    machine_.on_data_missing(now(), jitter(), error.text());
  } else {
    machine_.on_failed(now(), jitter(), error.text());
  }
}

void Worker::refuse_or_fail(const Error& error) {
  if (error.code() == Errc::conflict) {
    machine_.on_refused(now(), jitter(), error.text());
  } else {
    fail(error);
  }
}

void Worker::refresh_assignment() {
  const AssignmentView seen = assignment_view(*context_.metastore.view(), key_);
  const bool ours = seen.row && seen.row->move_id == key_.move_id;
  copier_.throttle().set_rate(ours ? seen.row->move_rate : 0);
  // Time spent paused does not count as a stall.
  if (machine_.suspended()) last_landed_ = now();
  machine_.on_view(now(), seen);
  // Nothing arrives from a dead source, so other moves may use the space. If the source returns,
  // the next pass reserves it again.
  if (machine_.source_dead()) context_.reserved.erase(key_.move_id);
}

void Worker::poke() {
  refresh_assignment();
  wake_.notify_all();
}

Task<void> Worker::abandoned() {
  while (!machine_.ended() && !survey_due()) co_await wake_.wait();
}

Task<void> Worker::run() {
  NARAD_LOG_INFO(env_.log, "move: begins", {"partition", to_string(key_.partition)},
                 {"move", key_.move_id}, {"source", key_.source});
  for (;;) {
    refresh_assignment();
    progressed_.notify_all();
    if (survey_due()) {
      co_await answer_survey();
      continue;
    }
    const Step step = machine_.next(now());
    log_notes();
    if (step.what == Action::done) break;
    if (drain_unrecorded_ && !machine_.holds_freeze() && !machine_.ended()) {
      co_await record_drain();
      continue;
    }
    if (step.what == Action::wait) {
      const Nanos longest = context_.timing.full_pass;
      (void)co_await wake_.wait_for(std::min(longest, step.until - now()));
      continue;
    }
    if (step.what == Action::pass && !may_copy_) {
      co_await await_sweep();
      continue;
    }
    if (co_await hold()) continue;
    const Nanos began = now();
    co_await act(step);
    machine_.on_step_ended();
    NARAD_LOG_DEBUG(env_.log, "move: step finished", {"partition", to_string(key_.partition)},
                    {"step", to_string(step.what)},
                    {"took_us", (now() - began) / std::chrono::microseconds(1)});
    log_notes();
  }
  co_await done();
}

Task<bool> Worker::hold() {
  const Nanos length = context_.timing.hold;
  if (held_ || length == Nanos(0) || machine_.phase() != context_.timing.hold_phase)
    co_return false;
  held_ = true;
  const Nanos until = now() + length;
  while (!interrupted() && now() < until) (void)co_await wake_.wait_for(until - now());
  co_return true;
}

Task<void> Worker::act(Step step) {
  switch (step.what) {
    case Action::check_installed:
      return check_installed();
    case Action::sync_rename:
      return sync_rename();
    case Action::resolve:
      return resolve();
    case Action::pass:
      return pass(step);
    case Action::prepare:
      return prepare();
    case Action::freeze:
      return freeze();
    case Action::verify:
      return verify();
    case Action::fence:
      return fence();
    case Action::start_over:
      return start_over();
    case Action::finish:
      return finish(step);
    case Action::install:
      return install();
    case Action::flip:
      return flip(step);
    case Action::heartbeat_age:
      return ask_heartbeat_age();
    case Action::promote:
      return promote(step);
    case Action::unfreeze:
      return unfreeze(step);
    case Action::uninstall:
      return uninstall();
    case Action::abandon:
      return abandon();
    case Action::dispose:
      return dispose();
    case Action::wait:
    case Action::done:
      break;
  }
  NARAD_ASSERT(false, "not a step to be done");
}

// ---- locating the copy

Task<void> Worker::check_installed() {
  const MoveDisk disk = context_.place.disk(key_.disk);
  if (!disk.usable && machine_.ended()) {
    // The disk may never return, so later moves of the partition must not wait for its copy.
    context_.disks_to_clean.insert(key_.disk);
    machine_.on_disposed(now());
    co_return;
  }
  if (!disk.usable) {
    fail(Error(Errc::unavailable, cat("disk ", key_.disk, " of this node cannot be used now")));
    co_return;
  }
  rescan_staging_ = true;
  auto locate = [&fs = env_.fs, disk = disk.path, partition = key_.partition,
                 ended = machine_.ended()] { return locate_staging(fs, disk, partition, ended); };
  auto located = co_await blocking(env_, "locate staging", std::move(locate));
  if (!located) {
    fail(located.error());
    co_return;
  }
  if (std::exchange(staged_path_, located.value()) != located.value()) copier_.close();
  auto read = [&fs = env_.fs, path = path()] { return read_marker(fs, path); };
  auto marker = co_await blocking(env_, "move marker", std::move(read));
  if (!marker) {
    fail(marker.error());
    co_return;
  }
  const auto& found = marker.value();
  const bool ours =
      found && found->move_id == key_.move_id && found->incarnation == key_.incarnation;
  if (!ours) {
    machine_.on_install_checked(now(), std::nullopt);
    co_return;
  }
  receipt_ = found->receipt;
  accepted_loss_ = found->accepted_loss;
  MoveStateMachine::Found installed{found->force_promoted, found->epoch};
  if (accepted_loss_) installed.dead_mark = accepted_loss_->dead_mark;
  machine_.on_install_checked(now(), installed);
}

Task<void> Worker::sync_rename() {
  auto sync = [&fs = env_.fs, path = path(), staged = staged_path()] {
    return sync_install(fs, path, staged);
  };
  auto synced = co_await blocking(env_, "settle install", std::move(sync));
  if (!synced) {
    fail(synced.error());
    co_return;
  }
  machine_.on_rename_synced(now());
}

Task<void> Worker::resolve() {
  const Nanos began = now();
  auto read = co_await context_.metastore.barrier(context_.timing.barrier_deadline);
  if (!read) {
    fail(read.error());
    co_return;
  }
  machine_.on_row(now(), began, assignment_view(*context_.metastore.view(), key_));
}

// ---- freeze, verify, fence

Task<void> Worker::prepare() {
  forbid_sweep();
  auto prepared = co_await context_.place.prepare(key_.partition, key_.incarnation, key_.disk);
  if (!prepared) {
    fail(prepared.error());
    co_return;
  }
  if (!prepared.value().empty()) ++context_.stats.quarantine;
  machine_.on_prepared(now());
}

Task<void> Worker::freeze() {
  // Read the copy back first, so that under the freeze only the bytes that arrive later are read.
  if (auto checked = co_await copier_.check_files(true); !checked) {
    end_pass(checked.error());
    co_return;
  }
  if (report_mismatch()) co_return;
  const Nanos sent = now();
  wire::FreezeRequest request;
  request.move = ref();
  Task<Result<wire::FreezeAnswer>> call = context_.source.freeze(key_.source, std::move(request));
  auto answer = co_await copier_.unless_abandoned(std::move(call));
  if (!answer) {
    refuse_or_fail(answer.error());
    co_return;
  }
  wire::FreezeAnswer& frozen = answer.value();
  token_ = frozen.token;
  frozen_listing_ = std::move(frozen.listing);
  frozen_listing_at_ = env_.clock.wall_millis();
  drain_unrecorded_ = true;
  std::uint64_t epoch = token_ ? token_->epoch : 0;
  if (!token_) {
    // An older source does not arm an epoch, but the flip needs one.
    metastore::Command arm =
        metastore::ArmFreeze{key_.partition.topic, key_.incarnation, key_.partition.partition,
                             key_.source, key_.move_id};
    auto armed = metastore::require_done(co_await context_.metastore.propose(std::move(arm)));
    if (!armed) {
      fail(armed.error());
      co_return;
    }
    epoch = std::get<metastore::AssignmentRow>(armed.value().row).assignment.freeze_epoch;
  }
  const Nanos ttl = std::chrono::milliseconds(frozen.ttl_ms);
  machine_.on_frozen(sent, epoch, token_.has_value(), ttl);
  tasks_.spawn("keep frozen", keep_frozen(++freeze_number_));
}

Task<void> Worker::keep_frozen(std::uint64_t number) {
  while (number == freeze_number_) {
    const MoveStateMachine::Keeping keeping = machine_.keep(now());
    if (keeping.what == MoveStateMachine::Keep::nothing) co_return;
    if (keeping.what == MoveStateMachine::Keep::wait) {
      co_await sleep_for(env_, keeping.until - now());
      continue;
    }
    if (keeping.what == MoveStateMachine::Keep::unfreeze) {
      log_notes();
      metastore::Command entry =
          metastore::VoidFreeze{key_.partition.topic, key_.incarnation, key_.partition.partition,
                                key_.source, keeping.epoch};
      (void)co_await context_.metastore.propose(std::move(entry));
      continue;
    }
    if (!co_await rearm()) co_await sleep_for(env_, context_.timing.retry / 2);
  }
}

// Returns false if the source neither renewed nor refused the freeze.
Task<bool> Worker::rearm() {
  const std::uint64_t number = freeze_number_;
  const Nanos sent = now();
  wire::FreezeRequest request;
  request.move = ref();
  request.token = token_;
  auto answer = co_await context_.source.freeze(key_.source, std::move(request));
  if (number != freeze_number_) co_return true;
  if (answer) {
    machine_.on_rearmed(sent);
  } else if (answer.error().code() == Errc::conflict) {
    machine_.on_rearm_refused(now());
  }
  co_return answer || answer.error().code() == Errc::conflict;
}

Task<void> Worker::verify() {
  const bool forced = machine_.forced();
  taken_.reset();
  if (forced && machine_.loss_accepted()) co_return co_await take_as_it_is();
  if (!copier_.is_open()) {
    if (auto opened = co_await open_staging(); !opened) {
      fail(opened.error());
      co_return;
    }
  }
  if (!staging().reached_source()) {
    machine_.on_verified(now(), jitter(), "the source was never reached", Offset(0), std::nullopt);
    co_return;
  }
  if (auto checked = co_await copier_.check_files(forced); !checked) {
    fail(checked.error());
    co_return;
  }
  if (report_mismatch()) co_return;
  auto check = [forced](transfer::Staging& staging) -> Result<transfer::Staging::Verdict> {
    NARAD_TRY(staging.cut_uncommitted_frames());
    return staging.verify(!forced);
  };
  auto verdict = co_await copier_.job("verify copy", std::move(check));
  if (!verdict) {
    fail(verdict.error());
    co_return;
  }
  if (verdict.value().damaged) {
    machine_.on_copy_damaged(now(), jitter(), verdict.value().problem);
    co_return;
  }
  machine_.on_verified(now(), jitter(), verdict.value().problem, verdict.value().end,
                       staging().highest_hwm());
}

Task<void> Worker::fence() {
  const Nanos sent = now();
  wire::FreezeRequest request;
  request.move = ref();
  request.token = token_;
  request.expect_hwm =
      copier_.is_open() ? std::optional(staging().newest().listing.hwm) : std::nullopt;
  auto answer = co_await context_.source.freeze(key_.source, std::move(request));
  if (!answer) {
    refuse_or_fail(answer.error());
    co_return;
  }
  machine_.on_fenced(sent);
}

// Discards a copy that failed verification, provided that the source still has all of it.
Task<void> Worker::start_over() {
  // Take a new listing: the move may have been paused since the fence.
  const auto listing = co_await take_listing(Step{});
  if (!listing) {
    machine_.on_refused(now(), jitter(), listing.error().text());
    co_return;
  }
  if (staging().opened_anew(listing.value()) ||
      !transfer::went_back(&staging().newest(), staging().highest_hwm(), listing.value()).empty()) {
    machine_.on_refused(now(), jitter(), "the source's log has changed since the verify");
    co_return;
  }
  // Proof: that listing shows all of the copy, and is of the opening from which it was copied.
  auto work = [](transfer::Staging& staging) { return staging.start_over(); };
  auto cleared = co_await copier_.job("start over", std::move(work));
  if (!cleared) {
    fail(cleared.error());
    co_return;
  }
  machine_.on_started_over(now());
}

struct Worker::Syncs {
  Syncs(Env& env, std::size_t n)
      : outcomes(n, Error(Errc::unavailable, "not synced")), left(n), ended(env) {}
  std::vector<Result<void>> outcomes;
  std::size_t left;
  Event ended;
};

Task<void> Worker::sync_one(Env& env, std::shared_ptr<Syncs> syncs, std::size_t i,
                            std::string path) {
  auto work = [&fs = env.fs, path = std::move(path)] { return transfer::sync_file(fs, path); };
  syncs->outcomes[i] = co_await blocking(env, "sync copy", std::move(work));
  if (--syncs->left == 0) syncs->ended.notify_all();
}

// Syncs all files concurrently: traffic is waiting, and the disk can merge concurrent syncs.
Task<Result<Finished>> Worker::finish_copy(FinishPlan plan) {
  auto write = [plan = std::move(plan)](transfer::Staging& staging) {
    return begin_finish(staging, plan);
  };
  NARAD_CO_TRY(Finished finished,
               co_await copier_.job("write what lies beside a copy", std::move(write)));
  const std::vector<std::string>& files = finished.to_sync;
  auto syncs = std::make_shared<Syncs>(env_, files.size());
  for (std::size_t i = 0; i < files.size(); ++i) {
    tasks_.spawn("sync copy", sync_one(env_, syncs, i, files[i]));
  }
  while (syncs->left > 0) co_await syncs->ended.wait();
  auto end = [syncs](transfer::Staging& staging) { return end_finish(staging, syncs->outcomes); };
  NARAD_CO_TRY(co_await copier_.job("finish copy", std::move(end)));
  co_return finished;
}

Task<void> Worker::finish(Step step) {
  FinishPlan plan;
  plan.self = key_.self;
  plan.epoch = step.epoch;
  plan.fresh_log = LogId(env_.random.next() | 1);
  plan.now = env_.clock.wall_millis();
  const metastore::ViewPtr view = context_.metastore.view();
  plan.links = fanout::links_of(*view, key_.partition.topic);
  plan.receipt = machine_.receipt(now());
  plan.partial = taken_;
  if (taken_) plan.accepted_loss = acceptance_.loss;
  auto finished = co_await finish_copy(std::move(plan));
  if (!finished) {
    fail(finished.error());
    co_return;
  }
  const Finished& made = finished.value();
  receipt_ = made.marker.receipt;
  accepted_loss_ = made.marker.accepted_loss;
  if (made.frontier_capped && !accepted_loss_) {
    // Operator: Some messages may be delivered again.
    NARAD_LOG_WARN(env_.log,
                   "move: the source's consumer frontier lies past the high watermark; capped",
                   {"partition", to_string(key_.partition)}, {"frontier", made.frontier_listed},
                   {"hwm", made.marker.promoted_hwm});
  }
  if (made.cursors_dropped > 0) {
    // Operator: Those children get duplicates of the records that the parent has committed since
    // they were attached, and still retains.
    NARAD_LOG_WARN(
        env_.log,
        "move: damaged fan-out cursors were dropped; those children restart where they began",
        {"partition", to_string(key_.partition)}, {"cursors", made.cursors_dropped});
  }
  machine_.on_finished(now());
}

// ---- install and flip

Task<void> Worker::install() {
  forbid_sweep();
  auto installed =
      co_await context_.place.install(key_.partition, key_.incarnation, key_.disk, staged_path());
  if (!installed) {
    fail(installed.error());
    co_return;
  }
  if (!installed.value().empty()) ++context_.stats.quarantine;
  machine_.on_installed(now());
}

ProposalOutcome Worker::outcome_of(const Result<metastore::CommandResult>& result) {
  if (result) {
    return result.value().done() ? ProposalOutcome::done : ProposalOutcome::refused;
  }
  switch (result.error().code()) {
    case Errc::unavailable:
    case Errc::busy:
    case Errc::too_large:
    case Errc::not_leader:
      return ProposalOutcome::not_applied;
    default:
      return ProposalOutcome::unknown;
  }
}

Task<void> Worker::flip(Step step) {
  receipt_ = machine_.receipt_of_flip(now(), std::move(receipt_));
  metastore::CompleteMove entry;
  entry.name = key_.partition.topic;
  entry.incarnation = key_.incarnation;
  entry.partition = key_.partition.partition;
  entry.source_node = key_.source;
  entry.move_id = key_.move_id;
  entry.epoch = step.epoch;
  entry.now = env_.clock.wall_millis();
  entry.receipt = encode_receipt(receipt_);
  metastore::Command command = std::move(entry);
  auto result = co_await context_.metastore.propose(std::move(command));
  machine_.on_proposed(now(), jitter(), outcome_of(result));
}

Task<void> Worker::promote(Step step) {
  metastore::ForcePromote entry;
  entry.name = key_.partition.topic;
  entry.incarnation = key_.incarnation;
  entry.partition = key_.partition.partition;
  entry.source_node = key_.source;
  entry.move_id = key_.move_id;
  entry.dead_mark = step.dead_mark;
  entry.reason = accepted_loss_ ? accepted_loss_->reason : cat("source ", key_.source, " is dead");
  entry.now = env_.clock.wall_millis();
  entry.receipt = encode_receipt(receipt_);
  metastore::Command command = std::move(entry);
  auto result = co_await context_.metastore.propose(std::move(command));
  machine_.on_proposed(now(), jitter(), outcome_of(result));
}

Task<Result<Nanos>> Worker::source_silence() {
  auto silent = co_await context_.leader.heartbeat_age(key_.source);
  const AssignmentView seen = assignment_view(*context_.metastore.view(), key_);
  if (!silent && silent.error().code() == Errc::not_found && !seen.source_is_member) {
    // The source was removed from the cluster, so it will not return.
    silent = Nanos::max();
  }
  co_return silent;
}

Task<void> Worker::ask_heartbeat_age() {
  const auto silent = co_await source_silence();
  if (!silent) {
    fail(silent.error());
    co_return;
  }
  machine_.on_heartbeat_age(now(), silent.value());
}

Task<void> Worker::unfreeze(Step step) {
  metastore::Command entry = metastore::VoidFreeze{
      key_.partition.topic, key_.incarnation, key_.partition.partition, key_.source, step.epoch};
  (void)co_await context_.metastore.propose(std::move(entry));
  machine_.on_unfrozen(now());
}

// Nothing is lost: the source is alive and has all the data.
Task<void> Worker::abandon() {
  metastore::Command entry =
      metastore::ClearTarget{key_.partition.topic,
                             key_.incarnation,
                             key_.partition.partition,
                             key_.self,
                             key_.move_id,
                             cat(metastore::kTargetFull, machine_.last_error()),
                             env_.clock.wall_millis()};
  (void)co_await context_.metastore.propose(std::move(entry));
  machine_.on_abandoned(now(), jitter());
}

Task<void> Worker::uninstall() {
  // Proof: the row, read behind a barrier that was made after the last proposal of this flip, shows
  // that it can never apply (classify_flip).
  auto taken = co_await context_.place.uninstall(key_.partition, key_.incarnation, key_.disk,
                                                 staged_path(), key_.move_id);
  if (!taken) {
    refuse_or_fail(taken.error());
    co_return;
  }
  machine_.on_uninstalled(now());
}

// ---- reports

void Worker::log_notes() {
  for (const Note note : machine_.take_notes()) log_note(note);
}

void Worker::log_note(Note note) {
  const std::string partition = to_string(key_.partition);
  switch (note) {
    case Note::not_converged:
      // Operator: The freeze [lasts longer than
      // usual](operate/one-copy.md#moves). You can raise the
      // throttle.
      NARAD_LOG_WARN(env_.log, "move: pre-copy did not converge; freezing the source for the rest",
                     {"partition", partition}, {"passes", machine_.passes()});
      break;
    case Note::no_token:
      // Operator: Finish the [upgrade](operate/upgrade.md) before large moves.
      NARAD_LOG_WARN(env_.log,
                     "move: the source runs an older release without freeze tokens; continuing "
                     "without a fence",
                     {"partition", partition}, {"source", key_.source});
      break;
    case Note::hung:
      // Operator: The move tries again. Check this node's disk and network.
      NARAD_LOG_ERROR(env_.log,
                      "move: no progress under the freeze; it was released so that the source "
                      "can serve again",
                      {"partition", partition}, {"why", machine_.last_error()});
      break;
    case Note::verify_failed:
      // Operator: If it recurs, check the disks of both nodes.
      NARAD_LOG_WARN(env_.log, "move: staged copy cannot be verified; copying all of it again",
                     {"partition", partition}, {"why", machine_.last_error()});
      break;
    case Note::unverifiable:
      // Operator: A live source keeps serving. See
      // [`copy_unverifiable`](operate/troubleshooting.md#blocked-moves).
      NARAD_LOG_ERROR(env_.log,
                      "move: staged copy cannot be verified; not freezing the source again",
                      {"partition", partition}, {"why", machine_.last_error()});
      break;
    case Note::copy_behind:
      // Operator: Only the source's disk has `next_offset` up to `source_hwm`. See
      // [`source_dead_copy_behind`](operate/troubleshooting.md#blocked-moves).
      NARAD_LOG_ERROR(env_.log,
                      "move: the source is dead and this node's copy is behind its last high "
                      "watermark, so it cannot force-promote",
                      {"partition", partition}, {"source", key_.source},
                      {"next_offset", machine_.copy_end()},
                      {"source_hwm", copier_.figures().highest_hwm});
      break;
    case Note::went_back:
      // Operator: See [The source went back](operate/troubleshooting.md#blocked-moves).
      NARAD_LOG_ERROR(env_.log,
                      "move: the source no longer has data that was copied from it; the staged "
                      "copy is kept (is the right disk mounted on the source?)",
                      {"partition", partition}, {"source", key_.source},
                      {"staged_hwm", copier_.figures().highest_hwm},
                      {"why", machine_.last_error()});
      break;
    case Note::disk_full:
      // Operator: Free space, add a node, or raise `moves.max_disk_percent`.
      // `narad cluster explain` shows `no_room` if no other node can take the partition.
      NARAD_LOG_WARN(env_.log, "move: not enough free space on this node; abandoning the move",
                     {"partition", partition}, {"disk", context_.place.disk(key_.disk).path},
                     {"why", machine_.last_error()});
      break;
    case Note::prepare_refused:
      // Operator: Usually the topic was recreated, and this node has not caught up. The step is
      // retried.
      NARAD_LOG_WARN(env_.log, "move: the topic's directory cannot be prepared yet",
                     {"partition", partition}, {"why", machine_.last_error()});
      break;
    case Note::flip_unresolved:
      // Operator: This has lasted two minutes. The node keeps its copy until it knows the result.
      // Make sure that the cluster has a leader.
      NARAD_LOG_WARN(env_.log,
                     "move: the ownership change is unconfirmed; no longer proposing it, and "
                     "ending the freeze",
                     {"partition", partition});
      break;
    case Note::keeps_failing:
      // Operator: The move is blocked with `repeated_failure`. Fix `why`. The retries are not
      // logged at this level.
      NARAD_LOG_ERROR(env_.log, "move: blocked by an error that keeps recurring; still retrying",
                      {"partition", partition}, {"source", key_.source},
                      {"why", machine_.last_error()});
      break;
    case Note::uninstall_refused:
      // Operator: The ownership did not change. The node later treats the copy as stale, and may
      // quarantine it.
      NARAD_LOG_WARN(env_.log, "move: cannot uninstall the copy; leaving it in place",
                     {"partition", partition}, {"why", machine_.last_error()});
      break;
  }
}

void Worker::on_written(std::uint64_t bytes) {
  last_landed_ = now();
  landed_.emplace_back(last_landed_, bytes);
  while (landed_.front().first + kRateWindow < last_landed_) landed_.pop_front();
  if (landed_.size() == 1) landing_since_ = last_landed_;
  context_.stats.bytes += bytes;
  copied_bytes_ += bytes;
  if (auto it = context_.reserved.find(key_.move_id); it != context_.reserved.end()) {
    it->second.bytes -= std::min(bytes, it->second.bytes);
  }
  machine_.on_copied(last_landed_);
}

std::uint64_t Worker::bytes_per_second() const {
  std::uint64_t recent = 0;
  for (const auto& [at, bytes] : landed_) {
    if (at + kRateWindow >= now()) recent += bytes;
  }
  const std::uint64_t age = report_millis(now() - landing_since_);
  if (landed_.size() < 2 || age >= report_millis(kRateWindow)) return recent / kRateSeconds;
  // The window is not full yet. A throttle admits a chunk and waits afterwards, so the last chunk
  // counts only once the next is overdue.
  const std::uint64_t to_last = report_millis(landed_.back().first - landing_since_);
  const auto rate = [](std::uint64_t bytes, std::uint64_t ms) {
    return bytes * 1000 / std::max<std::uint64_t>(ms, 1);
  };
  return std::min(rate(recent - landed_.back().second, to_last), rate(recent, age));
}

wire::MoveReport Worker::report() const {
  wire::MoveReport r;
  r.move = ref();
  r.source = key_.source;
  r.phase = std::string(machine_.phase());
  r.bytes_done = copier_.figures().staged;
  r.bytes_total = copier_.figures().listed;
  r.bytes_per_second = bytes_per_second();
  r.write_bytes_per_second = copier_.figures().write_rate;
  r.moved_ms_ago = report_millis(now() - last_landed_);
  r.passes = machine_.passes();
  r.attempts = machine_.attempts();
  r.frozen_ms = report_millis(machine_.frozen_for(now()));
  r.blocked = std::string(machine_.blocked());
  r.last_error = machine_.last_error();
  add_status(r);
  return r;
}

}  // namespace narad::moves
