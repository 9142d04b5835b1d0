#include "internal/storage/partition_log/partition.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "internal/core/model/disks/disk_space.h"
#include "internal/storage/partition_log/errors.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad {
namespace {

constexpr std::size_t kRecordOverhead = 64;  // counted per queued record
// Above this, writing beside the transfer of the last group saves more than gathering does.
constexpr std::size_t kGatheredBytesMax = 128U << 10U;

seglog::AppendBatch to_append_batch(const CommitBatch& batch) {
  seglog::AppendBatch out;
  out.origin = batch.origin;
  out.rerouted = batch.rerouted;
  out.keeps_mark = batch.keeps_mark;
  out.records.reserve(batch.records.size());
  for (const CommitRecord& r : batch.records) {
    const Message& m = *r.message;
    const std::string_view id = m.id.empty() ? std::string_view() : m.id.view();
    out.records.push_back({r.sequence, {m.key, m.payload, id, id.empty() ? id : m.attributes}});
  }
  return out;
}

std::size_t size_of(const CommitBatch& batch) {
  std::size_t bytes = 0;
  for (const CommitRecord& r : batch.records) {
    bytes += kRecordOverhead + r.message->bytes();
  }
  return bytes;
}

// Reports the tail that recovery has cut off. Returns whether it had dispatched records.
bool log_cut(Env& env, const PartitionOptions& options, const seglog::OpenReport& report) {
  const std::string name = to_string(options.name);
  bool dispatched = false;
  for (const seglog::OriginMark& mark : report.cut_origins) {
    dispatched |= options.dispatched && options.dispatched(mark.origin, mark.last);
  }
  if (dispatched) {
    // Operator: The disk lost data that it had reported as synced. Replace it, and [restore from
    // a backup](operate/stopped-backup.md).
    NARAD_LOG_ERROR(
        env.log,
        "recovery truncated damaged records that the ingress WAL had already dispatched; they "
        "are lost unless they went to another partition (bytes kept in the .cut file)",
        {"partition", name}, {"byte", report.cut_at}, {"bytes", report.cut_bytes},
        {"offset", report.cut_from}, {"directory", options.directory});
  } else {
    // Operator: Normal after a crash. The commit had not been confirmed.
    NARAD_LOG_WARN(
        env.log,
        "recovery truncated a commit whose sync never completed (bytes kept in the .cut file)",
        {"partition", name}, {"byte", report.cut_at}, {"bytes", report.cut_bytes},
        {"offset", report.cut_from});
  }
  return dispatched;
}

// Returns whether the report shows that committed records are lost.
bool log_open_report(Env& env, const PartitionOptions& options, const seglog::SegmentedLog& log) {
  const seglog::OpenReport& report = log.open_report();
  const std::string name = to_string(options.name);
  if (report.created) {
    NARAD_LOG_INFO(env.log, "partition created", {"partition", name},
                   {"directory", options.directory});
  }
  if (report.hwm_missing) {
    // Operator: Nothing is lost. Check the disk.
    NARAD_LOG_WARN(env.log, "partition has no readable high watermark file; it was rebuilt",
                   {"partition", name}, {"hwm", log.hwm()});
  }
  if (options.replicated) {
    if (report.cut_bytes > 0 || !report.lost.empty() || log.committed() > log.hwm()) {
      // Operator: Normal after a power failure, or a restart while the replica was catching up.
      // Otherwise check the disk.
      NARAD_LOG_WARN(
          env.log,
          "a replica's log is damaged or incomplete; other replicas will supply what it lacks",
          {"partition", name}, {"end", log.hwm()}, {"committed", log.committed()},
          {"cut_bytes", report.cut_bytes}, {"damaged_ranges", report.lost.size()});
    }
    return false;
  }
  const bool dispatched = report.cut_bytes > 0 && log_cut(env, options, report);
  for (const std::string& stray : report.strays) {
    // Operator: Find out which program wrote into the partition's directory.
    NARAD_LOG_ERROR(env.log,
                    "quarantined a file that is named like a segment but is not one; it would have "
                    "hidden the records from the offset in its name onwards",
                    {"partition", name}, {"file", stray});
  }
  if (report.ended_below) {
    // Operator: Replace the disk.
    NARAD_LOG_ERROR(env.log,
                    "the log ends before records that consumers have acked: they were committed, "
                    "and the disk has lost them; their offsets will not be reused",
                    {"partition", name}, {"acked_below", *report.ended_below},
                    {"directory", options.directory});
  }
  for (const seglog::LostRange& lost : report.lost) {
    // Operator: Consumers skip them. `narad fsck` finds the damaged file. Restore it, or accept the
    // loss.
    NARAD_LOG_ERROR(env.log, "records are lost: their bytes are damaged or missing",
                    {"partition", name}, {"from", lost.from}, {"to", lost.to},
                    {"directory", options.directory});
  }
  return dispatched || report.ended_below || !report.lost.empty();
}

}  // namespace

struct Partition::Request {
  Request(Env& env, CommitBatch b)
      : batch(std::make_shared<const CommitBatch>(std::move(b))), done(env) {}
  std::shared_ptr<const CommitBatch> batch;
  seglog::AppendBatch append;  // views into the messages of `batch`
  bool are_stand_ins = false;
  std::size_t bytes = 0;
  std::optional<Result<CommitOutcome>> result;
  Event done;
};

// An operation on the log other than a commit. Commands run in order, each while no job is running.
struct Partition::Command {
  enum class Kind : std::uint8_t { close, inspect, job };
  Command(Env& env, Kind k) : kind(k), done(env) {}
  const Kind kind;
  ActiveDigests inspected;  // of inspect
  bool with_digests = false;
  const char* name = "";   // of job
  bool as_commit = false;  // the job needs the gate's consent
  LogJob job;
  std::optional<Result<void>> result;
  Event done;
};

// ---- opening and closing -----------------------------------------------------------------------

Task<Result<std::shared_ptr<Partition>>> Partition::open(Env& env, PartitionOptions options) {
  seglog::SegmentedLog::OpenOptions log_options;
  log_options.directory = options.directory;
  log_options.knobs = options.knobs;
  log_options.create_if_missing = options.create_if_missing;
  log_options.is_just_stored = options.is_just_stored;
  log_options.durable_below = options.durable_below;
  log_options.may_be_durable_beyond = options.may_be_durable_beyond;
  log_options.clock = &env.clock;
  log_options.replicated = options.replicated;
  log_options.padding = options.padding;
  const std::uint64_t drawn = env.random.next();
  log_options.fresh_id = options.fresh_id;
  if (log_options.fresh_id == LogId(0)) log_options.fresh_id = LogId(drawn == 0 ? 1 : drawn);
  auto job = [fs = &env.fs, log_options]() -> Result<std::unique_ptr<seglog::SegmentedLog>> {
    NARAD_TRY(const bool there, exists(*fs, log_options.directory));
    if (!there && log_options.create_if_missing) {
      NARAD_TRY(make_directories(*fs, log_options.directory));
    }
    return seglog::SegmentedLog::open(*fs, log_options);
  };
  auto log = co_await blocking(env, "partition.open", std::move(job));
  if (!log) {
    const std::string context = cat("opening partition ", to_string(options.name));
    co_return log.error().with_context(context);
  }
  const bool lost = log_open_report(env, options, *log.value());
  std::shared_ptr<Partition> partition(
      new Partition(env, std::move(options), std::move(log.value())));
  partition->stats_.lost_at_open = lost;
  // A log that was opened on a full disk refuses commits, so no commit would start its repair.
  if (partition->latched()) partition->wake_worker();
  co_return partition;
}

Partition::Partition(Env& env, PartitionOptions options, std::unique_ptr<seglog::SegmentedLog> log)
    : env_(env),
      options_(std::move(options)),
      log_(std::move(log)),
      committed_(env),
      wake_(env),
      log_closed_event_(env),
      committed_below_(options_.replicated ? log_->committed() : seglog::kNoOffset),
      accepting_(!options_.replicated),
      cache_(
          options_.cache ? options_.cache : std::make_shared<CacheBudget>(options_.tail_bytes_max),
          {options_.tail_bytes_max, options_.tail_records_max, options_.knobs.index_bytes_max}),
      tasks_(env) {
  last_used_ = env_.clock.mono();
  take_log_state();
  active_at_open_ = view_->active;
  ages_.reset(view_->hwm, env_.clock.boot());
}

Partition::~Partition() = default;

LogId Partition::id() const { return view_->log; }

void Partition::take_log_state() {
  log_->set_committed(committed_below_);
  const seglog::LogViewPtr before = std::exchange(view_, log_->view());
  if (!log_->padding_takes_space() || log_->latched()) {
    trim_due_.reset();
  } else if (!trim_due_ || before->hwm != view_->hwm) {
    trim_due_ = env_.clock.mono() + kPaddingKept;
  }
  log_stats_ = log_->stats();
  if (stragglers_) follow_stand_ins();
  if (!hwm_due_ && !log_->hwm_persisted()) hwm_due_ = env_.clock.mono() + options_.hwm_interval;
  const bool was_latched = latched();
  latched_text_ = log_->latched() ? log_->latched()->text() : std::string();
  if (latched() && !was_latched) {
    repair_due_ = env_.clock.mono();  // the first attempt is made at once
    // Operator: After a failed sync, the node tries every 10 seconds to copy the active segment to
    // a new file; `narad_partitions_latched` counts such partitions. If it does not recover,
    // replace the disk while it is readable. If `reason` says `read-only`, the partition can still
    // be consumed and moved: make the disk writable, or [drain
    // it](operate/disks.md#replace-a-disk). If it says `not enough disk space`,
    // [free](operate/disks.md#a-full-disk) 64 MiB; no restart is needed.
    NARAD_LOG_ERROR(env_.log, "partition takes no commits", {"partition", to_string(name())},
                    {"reason", latched_text_});
  }
}

Task<void> Partition::close() {
  last_used_ = env_.clock.mono();
  if (!closing_) {
    closing_ = true;
    if (replicated()) refuse_commits(closed_error());
    commands_.push_back(std::make_shared<Command>(env_, Command::Kind::close));
    wake_worker();
  }
  while (!log_closed_) co_await log_closed_event_.wait();
  co_await tasks_.stop();
}

// ---- commits -----------------------------------------------------------------------------------

Task<Result<CommitOutcome>> Partition::commit(CommitBatch batch) {
  return enqueue(std::move(batch), {});
}

Task<Result<CommitOutcome>> Partition::enqueue(CommitBatch batch, seglog::StandInTable stand_ins) {
  last_used_ = env_.clock.mono();
  if (closing_) co_return closed_error();
  if (batch.incarnation != options_.incarnation) {
    co_return Error(
        Errc::conflict,
        cat("partition ", to_string(name()), " on this node belongs to topic incarnation ",
            to_hex16(options_.incarnation.value()), ", but the batch is for incarnation ",
            to_hex16(batch.incarnation.value())));
  }
  if (latched()) co_return Error(Errc::unavailable, latched_text_);
  if (refusal_) co_return *refusal_;
  auto request = std::make_shared<Request>(env_, std::move(batch));
  request->append = to_append_batch(*request->batch);
  request->are_stand_ins = !stand_ins.originals.empty();
  request->append.stand_ins = std::move(stand_ins);
  request->bytes = size_of(*request->batch);
  NARAD_CO_TRY(seglog::validate(request->append));
  if (queued_bytes_ > 0 && queued_bytes_ + request->bytes > options_.queue_bytes_max) {
    co_return Error(Errc::busy, cat("partition ", to_string(name()), " has ",
                                    format_bytes(queued_bytes_), " waiting to be written"));
  }
  queued_bytes_ += request->bytes;
  queue_.push_back(request);
  if (observer_ != nullptr) observer_->batch_queued();
  wake_worker();
  while (!request->result) co_await request->done.wait();
  co_return *request->result;
}

void Partition::wake_worker() {
  if (working_) {
    wake_.notify_all();
    return;
  }
  working_ = true;
  tasks_.spawn("partition", work());
}

Task<void> Partition::work() {
  while (!log_closed_) {
    if (options_.clock != nullptr && options_.clock->must_remember())
      co_await options_.clock->remember();
    log_->set_committed(committed_below_);
    const auto when = due();
    if (when && *when <= env_.clock.mono()) {
      co_await maintain();
    } else if (has_runnable_command()) {
      co_await run_command();
    } else if (!queue_.empty() && accepting_) {
      co_await commit_group();
    } else if (when) {
      const Nanos delay = *when - env_.clock.mono();
      co_await wake_.wait_for(delay);
    } else {
      break;
    }
  }
  working_ = false;
}

// A close waits until the queue is empty.
bool Partition::has_runnable_command() const {
  if (commands_.empty()) return false;
  return queue_.empty() || commands_.front()->kind != Command::Kind::close;
}

std::vector<std::shared_ptr<Partition::Request>> Partition::next_group() {
  std::vector<std::shared_ptr<Request>> group;
  std::size_t bytes = 0;
  while (!queue_.empty()) {
    std::shared_ptr<Request> request = queue_.front();
    if (!group.empty() && bytes + request->bytes > options_.group_bytes_max) break;
    queue_.pop_front();
    // The gate is checked while no write is running, so an admitted batch is in the very next job.
    Result<void> may = ok();
    if (options_.gate) may = options_.gate->before_append(*request->batch);
    if (may && request->are_stand_ins && !(stragglers_ && knows_stragglers()))
      may = Error(Errc::unavailable, "the log has changed since its stand-ins were read");
    if (may && latched()) may = Error(Errc::unavailable, latched_text_);
    if (const auto remote = remote_range();
        may && ((remote && (view_->hwm < remote->end || remote->may_be_longer)) ||
                (options_.remote && options_.remote->may_append() == Appending::refused))) {
      may = Error(Errc::unavailable,
                  cat("partition ", to_string(name()),
                      " is about to continue its log after its records in the object store"));
    }
    if (!may) {
      finish(*request, may.error());
      continue;
    }
    bytes += request->bytes;
    group.push_back(std::move(request));
  }
  return group;
}

// Commits the queued batches with one write and one sync. They are acknowledged only after the
// frames are written, synced and read back, the gate is checked again, and the high watermark and
// origin table have advanced.
Task<void> Partition::commit_group() {
  if (observer_ != nullptr && queued_bytes_ < kGatheredBytesMax)
    co_await observer_->turn_to_write();
  if (options_.remote && options_.remote->may_append() == Appending::undecided)
    co_await options_.remote->decide_appending();
  if (!accepting_) co_return;  // commits were held during those waits
  std::vector<std::shared_ptr<Request>> group = next_group();
  if (group.empty()) co_return;
  std::vector<seglog::AppendBatch> batches;
  std::vector<std::shared_ptr<const CommitBatch>> owners;  // the job's views point into these
  std::size_t bytes = 0;
  for (const auto& request : group) {
    bytes += request->bytes;
    in_flight_records_ += request->append.records.size();
    batches.push_back(std::move(request->append));
    owners.push_back(request->batch);
  }
  const UnixMillis now = env_.clock.wall_millis();
  const Nanos steady = env_.clock.boot();
  const std::optional<UnixMillis> since = active_since();
  const bool rolls = since && (is_segment_full(bytes) ||
                               (options_.segment_is_old && options_.segment_is_old(*since)));
  // A second job costs more than it saves if the sync is fast.
  const bool sends_early =
      observer_ != nullptr && usual_sync_.value_or(Nanos::max()) >= options_.knobs.slow_sync;
  auto job = [log = log_, batches = std::move(batches), owners = std::move(owners), now, rolls,
              falls = time_must_fall(now), sends_early] {
    return sends_early ? log->write_stage(batches, now, rolls, falls)
                       : log->stage(batches, now, rolls, falls);
  };
  writing_since_ = env_.clock.mono();
  auto staged = co_await blocking(env_, "partition.commit", std::move(job));
  const bool maybe_sent = sends_early && staged;
  if (maybe_sent) {
    if (auto synced = co_await send_and_sync(); !synced) staged = synced.error();
  }
  writing_since_.reset();
  in_flight_records_ = 0;
  std::optional<Error> failed;
  if (!staged) {
    failed = as_unavailable(staged.error()).with_context(cat("partition ", to_string(name())));
    // Operator: The records wait in the ingress WAL of the node that accepted them. Check the disk.
    NARAD_LOG_WARN(env_.log, "commit failed", {"partition", to_string(name())},
                   {"error", staged.error()});
  } else if (options_.gate) {
    if (auto still = options_.gate->after_sync(); !still) failed = still.error();
  }
  if (staged && failed) {
    auto abandon = [log = log_]() -> Result<void> {
      log->abandon();
      return ok();
    };
    (void)co_await blocking(env_, "partition.abandon", std::move(abandon));
  }
  if (failed) {
    take_log_state();
    // A follower that has the frames may become the owner, and commit them.
    const Error result = maybe_sent ? failed->with_code(Errc::unknown_outcome) : *failed;
    for (const auto& request : group) finish(*request, result);
    if (observer_ != nullptr) observer_->write_failed(*failed);
    co_return;
  }
  ages_.add(view_->hwm.plus(log_->staged_frames().records), log_->staged_commit_time(), steady);
  publish_group({std::move(group), std::move(staged).value(), log_->staged_commit_time()});
}

bool Partition::is_segment_full(std::size_t more_bytes) const {
  return options_.segment_bytes_max < options_.knobs.segment_bytes &&
         view_->active.bytes + more_bytes > options_.segment_bytes_max;
}

Task<Result<void>> Partition::send_and_sync() {
  if (log_->staged_frames().bytes == 0) co_return log_->sync_stage();  // which then does no I/O
  // The first frame of a new segment has not been offered, and must be sent before these.
  if (observer_ != nullptr && log_->view()->end() == view_->end())
    observer_->syncing(log_->unsynced_frames());
  auto job = [log = log_] { return log->sync_stage(); };
  co_return co_await blocking(env_, "partition.sync", std::move(job));
}

void Partition::publish_group(WrittenGroup group) {
  NARAD_ASSERT(group.requests.size() == group.outcomes.size());
  const Offset before = hwm();
  const std::uint64_t bytes_before = log_stats_.record_bytes;
  const seglog::StagedFrames& staged = log_->staged_frames();
  if (staged.bytes > 0)
    usual_sync_ = (3 * usual_sync_.value_or(staged.sync_took) + staged.sync_took) / 4;
  if (options_.timed && staged.bytes > 0) {
    options_.timed(name(), DiskWork::write, staged.write_took, staged.bytes);
    options_.timed(name(), DiskWork::sync, staged.sync_took, staged.bytes);
  }
  if (!staged.stand_ins.empty()) note_written(staged.stand_ins);
  log_->publish();
  take_log_state();
  rate_.add(log_stats_.record_bytes - bytes_before, env_.clock.mono());
  ++stats_.groups;
  // Duplicates wait too: the frame that made them duplicates may not be committed yet.
  group.end = view_->hwm;
  written_.push_back(std::move(group));
  if (refusal_) refuse_commits(Error(*refusal_));
  if (seglog::Chunk frames = log_->take_published();
      observer_ != nullptr && !frames.bytes.empty()) {
    observer_->written(std::move(frames));
  } else if (observer_ != nullptr) {
    observer_->wrote_nothing();
  }
  finish_committed(before);
}

void Partition::finish_committed(Offset hwm_before) {
  if (on_late_commit_) report_if_late(hwm_before);
  if (stragglers_) follow_stand_ins();
  for (; !written_.empty() && written_.front().end <= hwm(); written_.pop_front()) {
    const WrittenGroup& group = written_.front();
    for (std::size_t i = 0; i < group.requests.size(); ++i) {
      const seglog::AppendOutcome& outcome = group.outcomes[i];
      const auto& records = group.requests[i]->batch->records;
      NARAD_ASSERT(outcome.kept.size() == records.size());
      Offset offset = outcome.first;
      for (std::size_t r = 0; r < records.size(); ++r) {
        if (!outcome.kept[r]) continue;
        cache_.append(offset, group.commit_time,
                      group.requests[i]->are_stand_ins ? nullptr : records[r].message);
        offset = offset.next();
      }
      stats_.appended += outcome.appended;
      stats_.known += outcome.known;
      finish(*group.requests[i], CommitOutcome{outcome.first, outcome.appended, outcome.known});
    }
  }
  cache_.charge_appended();
  if (hwm() != hwm_before) committed_.notify_all();
}

void Partition::finish(Request& request, Result<CommitOutcome> result) {
  if (request.result) return;  // it was refused while it waited for followers
  queued_bytes_ -= request.bytes;
  ++(result ? stats_.batches : stats_.failed);
  request.result.emplace(std::move(result));
  request.done.notify_all();
}

// ---- replicated partitions ---------------------------------------------------------------------

void Partition::accept_commits() {
  if (closing_ || accepting_) return;
  refusal_.reset();
  accepting_ = true;
  wake_worker();
}

void Partition::hold_commits() {
  if (closing_) return;
  refusal_.reset();
  accepting_ = false;
}

void Partition::refuse_commits(const Error& why) {
  refusal_ = why;
  accepting_ = false;
  for (const auto& request : std::exchange(queue_, {})) finish(*request, why);
  for (const WrittenGroup& group : written_) {
    for (const auto& request : group.requests)
      finish(*request, Error(Errc::unknown_outcome, why.text()));
  }
}

void Partition::commit_up_to(Offset end) {
  if (closing_ || end <= committed_below_) return;
  const Offset before = hwm();
  committed_below_ = end;
  finish_committed(before);
  // The stored value tells a replica after a crash which records it must not give up silently. So
  // it is written soon once the partition is quiet.
  const Nanos now = env_.clock.mono();
  const std::optional<Nanos> planned = hwm_due_;
  if (!hwm_lags_since_) hwm_lags_since_ = now;
  if (!hwm_due_at_latest_)
    hwm_due_at_latest_ = std::min(planned.value_or(Nanos::max()), now + options_.hwm_interval);
  hwm_due_ = std::min(*hwm_due_at_latest_, now + options_.hwm_interval / 5);
  if (!planned || hwm_due_ < planned) wake_worker();
}

void Partition::note_stored_acks(Offset end) {
  if (end >= std::exchange(stored_acks_end_, end) || !hwm_due_ || closing_) return;
  hwm_due_ = env_.clock.mono();
  wake_worker();
}

Task<Result<void>> Partition::store_hwm() {
  return with_log("partition.hwm", [](seglog::SegmentedLog& log) { return log.persist_hwm(); });
}

Task<Result<void>> Partition::give_up_from(Offset end) {
  committed_below_ = std::min(committed_below_, end);
  return store_hwm();
}

Task<Result<bool>> Partition::repair_segment(Offset segment) {
  if (!options_.repair) co_return false;
  co_return co_await options_.repair(name(), segment);
}

// ---- maintenance -------------------------------------------------------------------------------

std::optional<Nanos> Partition::due() const {
  if (log_->open_report().read_only) return std::nullopt;  // only reopening it helps
  std::optional<Nanos> first = latched() ? std::optional(repair_due_) : std::nullopt;
  for (const std::optional<Nanos>& other : {hwm_due_, trim_due_, marks_due_}) {
    if (other && (!first || *other < *first)) first = other;
  }
  return first;
}

Task<void> Partition::maintain() {
  const Nanos now = env_.clock.mono();
  if (hwm_due_ && *hwm_due_ <= now && hwm_lags_since_ && stored_acks_end_ >= committed_below_) {
    hwm_due_ = *hwm_lags_since_ + options_.acked_hwm_interval;
    hwm_due_at_latest_.reset();
  }
  if (hwm_due_ && *hwm_due_ <= now) {
    auto persist = [log = log_] { return log->persist_hwm(); };
    auto written = co_await blocking(env_, "partition.hwm", std::move(persist));
    if (options_.timed) {
      options_.timed(name(), written ? DiskWork::hwm : DiskWork::hwm_failed,
                     env_.clock.mono() - now, 0);
    }
    hwm_lags_since_.reset();
    hwm_due_at_latest_.reset();
    hwm_due_.reset();  // set again below if it is still behind
    if (!written) {
      // Operator: Nothing is lost. Check the disk.
      NARAD_LOG_WARN(env_.log, "high watermark not written; trying again",
                     {"partition", to_string(name())}, {"error", written.error()});
    }
    take_log_state();
  }
  if (trim_due_ && *trim_due_ <= now) {
    auto trim = [log = log_] {
      log->remove_padding();
      return ok();
    };
    (void)co_await blocking(env_, "partition.trim", std::move(trim));
    take_log_state();
  }
  if (marks_due_ && *marks_due_ <= now) {
    marks_due_.reset();
    for (const std::set<Offset> again = unmarked_; const Offset offset : again)
      co_await mark_unreadable(offset);
  }
  if (latched() && repair_due_ <= now) {
    auto repair = [log = log_] { return log->repair(); };
    auto repaired = co_await blocking(env_, "partition.repair", std::move(repair));
    repair_due_ = env_.clock.mono() + options_.repair_interval;
    take_log_state();
    if (repaired) {
      NARAD_LOG_INFO(env_.log,
                     "partition takes commits again: its active segment was copied to a new file",
                     {"partition", to_string(name())});
    } else {
      ++stats_.repairs_failed;
      // Operator: Check the disk.
      NARAD_LOG_WARN(env_.log, "copying the active segment to a new file failed; trying again",
                     {"partition", to_string(name())}, {"error", repaired.error()});
    }
  }
}

Task<void> Partition::mark_unreadable(Offset offset) {
  if (!options_.mark_unreadable) co_return;
  if (offset < view_->oldest() || co_await options_.mark_unreadable(offset)) {
    unmarked_.erase(offset);
    co_return;
  }
  unmarked_.insert(offset);
  if (marks_due_ || closing_) co_return;
  marks_due_ = env_.clock.mono() + options_.repair_interval;
  wake_worker();
}

Task<void> Partition::close_log() {
  auto close = [log = log_] { return log->close(); };
  auto closed = co_await blocking(env_, "partition.close", std::move(close));
  if (!closed) {
    // Operator: Nothing is lost. Check the disk.
    NARAD_LOG_WARN(env_.log, "partition not closed cleanly; the next open will check it",
                   {"partition", to_string(name())}, {"error", closed.error()});
  }
  log_closed_ = true;
  for (const auto& left : commands_) {
    left->result.emplace(closed_error());
    left->done.notify_all();
  }
  commands_.clear();
  cache_.clear();
  committed_.notify_all();
  log_closed_event_.notify_all();
}

Task<void> Partition::run_command() {
  const CommandPtr command = commands_.front();
  commands_.pop_front();
  if (command->kind == Command::Kind::close) co_return co_await close_log();
  if (command->kind == Command::Kind::inspect) {
    command->inspected.view = view_;
    if (command->with_digests) command->inspected.blocks = log_->active_digests();
    command->result.emplace(ok());
  } else if (auto may =
                 command->as_commit && options_.gate ? options_.gate->before_append({}) : ok();
             !may) {
    command->result.emplace(std::move(may));
  } else {
    const Offset before = hwm();
    auto job = [log = log_, job = std::move(command->job)] { return job(*log); };
    const Offset end_before = view_->hwm;
    command->result.emplace(co_await blocking(env_, command->name, std::move(job)));
    take_log_state();
    // The cache's recent records must be consecutive, and the job may have skipped offsets.
    if (view_->hwm != end_before) {
      cache_.clear();
      stragglers_.reset();  // the skipped offsets may have stand-ins
      ages_.reset(view_->hwm, env_.clock.boot());
    }
    if (hwm() > before) committed_.notify_all();
  }
  command->done.notify_all();
}

Task<Result<void>> Partition::run_in_turn(CommandPtr command) {
  if (closing_) co_return closed_error();
  commands_.push_back(command);
  wake_worker();
  while (!command->result) co_await command->done.wait();
  co_return *command->result;
}

Task<Result<seglog::LogViewPtr>> Partition::quiesced_view() {
  auto command = std::make_shared<Command>(env_, Command::Kind::inspect);
  NARAD_CO_TRY(co_await run_in_turn(command));
  co_return std::move(command->inspected.view);
}

Task<Result<Partition::ActiveDigests>> Partition::active_digests() {
  auto command = std::make_shared<Command>(env_, Command::Kind::inspect);
  command->with_digests = true;
  NARAD_CO_TRY(co_await run_in_turn(command));
  co_return std::move(command->inspected);
}

Task<Result<void>> Partition::with_log(const char* name, LogJob job) {
  auto command = std::make_shared<Command>(env_, Command::Kind::job);
  command->name = name;
  command->job = std::move(job);
  return run_in_turn(std::move(command));
}

Task<Result<void>> Partition::adopt_digests(Offset base, seglog::BlockDigester digester) {
  LogJob adopt = [base, digester = std::move(digester)](seglog::SegmentedLog& log) {
    return log.adopt_digests(base, digester);
  };
  const auto adopted = co_await with_log("partition.digests", std::move(adopt));
  co_return adopted ? adopted : as_unavailable(adopted.error());
}

Task<Result<seglog::RetentionOutcome>> Partition::apply_retention(seglog::RetentionRule rule) {
  if (const auto remote = remote_range()) rule.keep_cuts_from = remote->start;
  const auto removed = std::make_shared<seglog::RetentionOutcome>();
  LogJob retain = [rule, removed](seglog::SegmentedLog& log) -> Result<void> {
    NARAD_TRY(*removed, log.retain(rule));
    return ok();
  };
  const auto retained = co_await with_log("partition.retention", std::move(retain));
  if (!retained) co_return as_unavailable(retained.error());
  const seglog::RetentionOutcome outcome = *removed;
  if (outcome.segments > 0 && outcome.freed) {
    NARAD_LOG_DEBUG(env_.log, "settled segments freed", {"partition", to_string(name())},
                    {"bytes", outcome.bytes}, {"oldest", outcome.oldest});
  } else if (outcome.segments > 0 && outcome.oldest <= first_segment().base) {
    NARAD_LOG_INFO(env_.log, "expired segments removed", {"partition", to_string(name())},
                   {"segments", outcome.segments}, {"bytes", outcome.bytes},
                   {"oldest", outcome.oldest});
  }
  co_return outcome;
}

Task<Result<void>> Partition::seal(bool as_commit) {
  auto command = std::make_shared<Command>(env_, Command::Kind::job);
  command->name = "partition.seal";
  command->as_commit = as_commit;
  command->job = [](seglog::SegmentedLog& log) { return log.seal(); };
  return run_in_turn(std::move(command));
}

// ---- statistics --------------------------------------------------------------------------------

PartitionStats Partition::stats() const {
  PartitionStats s = stats_;
  s.log = log_stats_;
  s.log.hwm = hwm();
  s.log.oldest = first_segment().base;
  s.open = log_->open_report();
  s.queued_bytes = queued_bytes_;
  s.cache_bytes = cache_.bytes();
  s.bytes_per_second = rate_.per_second(env_.clock.mono());
  return s;
}

bool Partition::busy() const {
  return queued_bytes_ > 0 || !queue_.empty() || !commands_.empty() || in_flight_records_ > 0 ||
         readers_ > 0;
}

}  // namespace narad
