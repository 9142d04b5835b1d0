#include "internal/messages/fanout/cursor.h"

#include <algorithm>
#include <utility>

#include "internal/core/model/disks/store_errors.h"
#include "internal/messages/fanout/files.h"
#include "internal/messages/interface/backlogs.h"
#include "internal/storage/fanout_cursors/link_files.h"
#include "pkg/base/text.h"
#include "pkg/reasons/reasons.h"

namespace narad::fanout {
namespace {

using namespace std::chrono_literals;

constexpr Nanos kBarrierDeadline = 5s;
constexpr Nanos kWarnAfter = 10s;
// A delay cursor sleeps this long past a due time, so that it copies many records with one sync.
constexpr std::chrono::milliseconds kDueLinger = 100ms;
// A delay cursor reads the wall clock at least this often, because the clock may step.
constexpr std::chrono::milliseconds kSleepMax = 5s;
// A delay cursor reads this many records first, and doubles the number while all of them are due.
// So it never reads much more of a pending window than it copies.
constexpr std::size_t kFirstDelayedRead = 16;
constexpr std::size_t kCommitsMax = 16;  // in flight for one batch
constexpr std::uint64_t kFileJobsMax = 4;
// A cursor that catches up is faster than a producer, so it needs newer figures of a limited child.
constexpr Nanos kChildFiguresInterval = 100ms;

Error ended() { return Error(Errc::gone, "the cursor has ended"); }

}  // namespace

Shared::Shared(Env& e, Options o, metastore::Proposer& m, storage::Partitions& p,
               metrics::Registry& registry)
    : env(e),
      options(std::move(o)),
      metastore(m),
      partitions(p),
      metrics(registry),
      sending(e, options.memory_bytes - options.memory_bytes / 4),
      retrying(e, options.memory_bytes / 4),
      file_jobs(e, kFileJobsMax),
      barriers(
          e, [&m](Nanos deadline) { return m.barrier(deadline); }, kBarrierDeadline),
      tasks(e) {}

Cursor::Cursor(Shared& shared, CursorSpec spec, std::shared_ptr<ParentLog> parent,
               Unstored inherited)
    : shared_(shared),
      env_(shared.env),
      spec_(std::move(spec)),
      parent_(std::move(parent)),
      wake_(shared.env),
      inherited_(std::move(inherited)),
      limits_(shared.options.batch) {}

void Cursor::stop() {
  if (std::exchange(stopped_, true)) return;
  wake_.notify_all();
  parent_->changed().notify_all();
}

Unstored Cursor::take_unstored() {
  if (batch_) batch_->list_copied(*progress_, inherited_);
  return std::move(inherited_);
}

bool Cursor::over() const {
  return stopped_ || parent_->retired() || !is_current(*shared_.metastore.view(), spec_);
}

std::optional<std::uint64_t> Cursor::lag() const {
  if (!progress_) return std::nullopt;
  absent_ = parent_->count_absent(progress_->next()).value_or(absent_);
  return offsets_ahead() - std::min(absent_, offsets_ahead());
}

std::uint64_t Cursor::offsets_ahead() const {
  return std::max(parent_->hwm(), progress_->next()).minus(progress_->next());
}

std::chrono::milliseconds Cursor::overdue() const {
  if (!head_due_) return 0ms;
  const std::chrono::milliseconds since(env_.clock.wall_millis().value() - head_due_->value());
  return std::max(since, 0ms);
}

Task<void> Cursor::run() {
  while (!over()) {
    Task<Result<void>> next = progress_ ? step() : begin();
    const Result<void> done = co_await std::move(next);
    if (!progress_ || !progress_->is_ahead()) guard_.reset();
    if (over()) break;
    if (done) {
      recovered();
    } else if (!shorten_batch(done.error())) {
      keep_for_retry();
      co_await back_off(done.error());
    }
  }
  guard_.reset();
}

// ---- starting ----------------------------------------------------------------------------------

Task<Result<void>> Cursor::begin() {
  if (!start_) {
    NARAD_CO_TRY(start_, co_await find_start());
  }
  if (!sequence_) {
    // The file may be that of a later attachment, which this node has not applied yet.
    NARAD_CO_TRY(co_await shared_.barriers.confirmed());
    NARAD_CO_TRY(co_await store(*start_));
  }
  progress_.emplace(*start_);
  // The counters exist from now on, so that their first increase shows in a rate.
  shared_.metrics.committed(spec_, 0);
  shared_.metrics.dropped(spec_, 0);
  co_return ok();
}

// Fails once the cursor is over.
Task<Result<LinkRecords>> Cursor::read_records(std::string directory) {
  auto job = [&fs = env_.fs, directory, parent = spec_.parent.ownership.incarnation,
              child = spec_.child] { return read_link(fs, directory, parent, child); };
  const auto turn = co_await shared_.file_jobs.take(1);
  auto records = co_await blocking(env_, "fan-out: read a cursor", std::move(job));
  if (records && over()) co_return ended();
  co_return records;
}

// Also sets sequence_ if the file already holds the result.
Task<Result<Offset>> Cursor::find_start() {
  const auto loaded = co_await parent_->load();
  if (!loaded) co_return loaded.error();
  NARAD_CO_TRY(const std::string directory, directory_of(shared_.partitions, spec_.parent));
  path_ = join_path(directory, cursor_file_name(spec_.child));
  NARAD_CO_TRY(LinkRecords records, co_await read_records(directory));
  const Topic child = shared_.metastore.view()->topics.find(spec_.child)->topic;
  const PartitionLink link = partition_link(child, spec_.parent.id.partition);
  const Assignment& row =
      *shared_.metastore.view()->assignment(spec_.parent.id.topic, spec_.parent.id.partition);
  if (cursor_of(records, link.id) == nullptr && row.replicated() && row.used) {
    // The owner restores a cursor that one of its followers has.
    NARAD_CO_TRY(co_await open_parent());
    NARAD_CO_TRY(records, co_await read_records(directory));
  }
  const FanoutCursor* stored = cursor_of(records, link.id);
  // A position from an earlier process or owner cannot exceed the watermark that the log was opened
  // with, unless the log has lost records. Commits since then must not make it look valid.
  Offset limit = parent_->first_hwm();
  const auto reported = shared_.reported.find(spec_.parent.id);
  if (stored == nullptr && reported != shared_.reported.end()) {
    limit = std::max(limit, std::min(reported->second, parent_->hwm()));
  }
  const Offset start = cursor_start(records, link, loaded.value().oldest, limit).next;
  if (stored != nullptr && stored->next == start) sequence_ = stored->sequence;
  co_return start;
}

Task<Result<storage::Pin>> Cursor::open_parent() {
  NARAD_CO_TRY(storage::Pin pin,
               co_await shared_.partitions.open(spec_.parent.id, spec_.parent.ownership.incarnation,
                                                storage::OpenFor::read));
  if (const auto role = pin->role) co_await role->await_serving();
  NARAD_CO_TRY(storage::may_serve(storage::Purpose::change, pin->standing()));
  co_return pin;
}

// The owner puts a later cursor of another replica into the file. This waits until there is a
// record to copy, so that an idle partition stays closed.
Task<Result<void>> Cursor::adopt_collected() {
  NARAD_CO_TRY(const storage::Pin pin, co_await open_parent());
  if (const auto role = pin->role) {
    // That cursor may be beyond the watermark until the records from before are committed again.
    co_await role->await_collection(Deadline::after(env_, storage::CopyGate::kPatience));
    NARAD_CO_TRY(const LinkRecords records, co_await read_records(pin->directory));
    const FanoutCursor* stored = cursor_of(records, {spec_.child, to_hex16(spec_.epoch)});
    if (stored != nullptr && stored->next > progress_->next()) {
      progress_.emplace(std::min(stored->next, parent_->hwm()));
      sequence_.reset();
    }
  }
  has_adopted_ = true;
  co_return ok();
}

// ---- one batch ---------------------------------------------------------------------------------

Task<Result<void>> Cursor::step() {
  if (!batch_) {
    co_await wait_for_records();
    if (over()) co_return ended();
    NARAD_CO_TRY(may_copy(*shared_.metastore.view(), spec_, shared_.metastore.caught_up()));
    if (!has_adopted_) {
      NARAD_CO_TRY(co_await adopt_collected());
    }
    NARAD_CO_TRY(co_await read_batch());
    if (!batch_) co_return ok();
  }
  NARAD_CO_TRY(co_await commit_batch());
  // The child has every record of the batch durably, so the position may pass them.
  NARAD_CO_TRY(co_await store(batch_->end()));
  finish_batch();
  co_return ok();
}

// Returns when there may be a record to copy, and the time to collect more has passed.
Task<void> Cursor::wait_for_records() {
  while (!over() && parent_->hwm() <= progress_->next()) {
    co_await parent_->changed().wait();
    tail_at_ = env_.clock.mono();
  }
  // If the clock has gone back, the due time may have come from a fast clock, and is read again.
  while (!over() && head_due_ && env_.clock.wall() - env_.clock.boot() > head_clock_ - 1s) {
    const std::chrono::milliseconds left(head_due_->value() - env_.clock.wall_millis().value());
    if (left + kDueLinger <= 0ms) co_return;
    (void)co_await wake_.wait_for(std::min(left + kDueLinger, kSleepMax));
  }
  // Records that arrived while the last batch was being committed have already waited that long.
  while (!over() && tail_at_ && offsets_ahead() < limits_.records &&
         parent_->committed_bytes() - tail_bytes_ < limits_.bytes) {
    const Nanos left = *tail_at_ + shared_.options.linger - env_.clock.mono();
    if (left <= 0ns) co_return;
    (void)co_await parent_->changed().wait_for(left);
  }
}

// Sets batch_, unless no record is due.
Task<Result<void>> Cursor::read_batch() {
  if (blocked_on_) {
    const TopicPartition id{spec_.child, *blocked_on_};
    if (shared_.target->route(id, spec_.child_incarnation).owner != dispatch::OwnerState::alive) {
      co_return Error(Errc::unavailable, cat("partition ", to_string(id), " has no live owner"));
    }
  }
  if (const metastore::TopicRowPtr child = shared_.metastore.view()->topics.get(spec_.child);
      child && messages::has_limits(child->topic) && shared_.options.backlogs != nullptr) {
    NARAD_CO_TRY(co_await shared_.options.backlogs->admit(child, kChildFiguresInterval));
    if (over()) co_return ended();
  }
  NARAD_CO_TRY(const storage::Pin pin,
               co_await shared_.partitions.open(spec_.parent.id, spec_.parent.ownership.incarnation,
                                                storage::OpenFor::read));
  // Other cursors need the memory, so none is held while the object store is slow.
  const auto fetched =
      co_await pin->log->prefetch(progress_->next(), Deadline::after(shared_.env, kStoreWaitMax));
  if (!fetched) co_return is_store_fetching(fetched.error()) ? ok() : fetched;
  Budget::Share memory =
      co_await shared_.sending.take(limits_.bytes + limits_.records * kRecordOverheadBytes);
  if (over()) co_return ended();
  Batch batch(progress_->next());
  const Offset hwm = pin->log->hwm();
  const Nanos began = env_.clock.mono();
  tail_bytes_ = parent_->committed_bytes();
  head_clock_ = env_.clock.wall() - env_.clock.boot();
  NARAD_CO_TRY(co_await fill(pin->log, batch));
  tail_at_ = batch.end() >= hwm ? std::optional(began) : std::nullopt;
  head_due_ = batch.first_due();
  if (batch.empty()) co_return ok();
  memory.shrink_to(batch.memory_bytes());
  memory_ = std::move(memory);
  retrying_ = false;
  batch_.emplace(std::move(batch));
  co_return ok();
}

Task<Result<void>> Cursor::fill(std::shared_ptr<Partition> log, Batch& batch) {
  if (batch.from() < log->oldest()) {
    batch.skip_to(log->oldest());
    co_return ok();
  }
  const BatchLimits limits = limits_;
  const Offset hwm = log->hwm();
  std::size_t wanted = spec_.delay_ms > 0 ? kFirstDelayedRead : limits.records;
  while (batch.end() < hwm && batch.records() < limits.records && batch.bytes() < limits.bytes) {
    if (!batch.empty() && !log->try_prefetch(batch.end())) break;
    const std::size_t records = std::min(wanted, limits.records - batch.records());
    NARAD_CO_TRY(ReadBatch read,
                 co_await log->read(batch.end(), records, limits.bytes - batch.bytes()));
    if (!read.lost.empty() && read.lost.front().from == batch.end()) {
      if (batch.empty()) batch.skip_to(read.lost.front().to);
      break;
    }
    auto absent = read.absent.begin();
    const auto pass_absent = [&] {
      for (; absent != read.absent.end() && absent->from == batch.end(); ++absent) {
        if (!batch.pass_absent(absent->to)) return false;
      }
      return true;
    };
    const UnixMillis now = env_.clock.wall_millis();
    head_clock_ = std::max(head_clock_, env_.clock.wall() - env_.clock.boot());
    for (StoredRecord& record : read.records) {
      const UnixMillis committed = spec_.delay_ms > 0 ? log->committed_at(record) : now;
      if (!pass_absent() || !batch.add(std::move(record), spec_, limits, now, committed))
        co_return ok();
    }
    if (!pass_absent()) break;
    wanted = 2 * records;
  }
  co_return ok();
}

// The commits of one attempt at a batch. Several tasks take parts from it.
struct Cursor::Commits {
  explicit Commits(Env& env) : finished(env) {}
  std::string child;
  std::vector<Part> parts;
  std::vector<Result<void>> outcomes;  // by part
  std::size_t taken = 0;
  std::size_t left = 0;
  Event finished;
};

Task<void> Cursor::commit_parts(Shared& shared, std::shared_ptr<Commits> commits) {
  while (commits->taken < commits->parts.size()) {
    const std::size_t i = commits->taken++;
    TopicPartition to{commits->child, commits->parts[i].partition};
    CommitBatch batch = std::move(commits->parts[i].commit);
    batch.assignment_index = shared.target->route(to, batch.incarnation).assignment_index;
    const auto outcome = co_await shared.target->commit(std::move(to), std::move(batch));
    if (!outcome) commits->outcomes[i] = outcome.error();
    if (--commits->left == 0) commits->finished.notify_all();
  }
}

// Succeeds once the child has every record of the batch. No later record is sent before that, so
// the first copies of a key's records arrive in order, even if a commit that timed out lands later.
Task<Result<void>> Cursor::commit_batch() {
  if (!guard_) {
    NARAD_CO_TRY(storage::Pin pin, co_await open_parent());
    const storage::Standing standing = pin->standing();
    NARAD_CO_TRY(guard_, shared_.partitions.begin_copy(std::move(pin), standing));
  }
  if (over()) co_return ended();
  auto commits = std::make_shared<Commits>(env_);
  {
    const metastore::ViewPtr view = shared_.metastore.view();
    NARAD_CO_TRY(may_copy(*view, spec_, shared_.metastore.caught_up()));
    const PartitionCounts counts{view->topics.find(spec_.parent.id.topic)->topic.partitions,
                                 view->topics.find(spec_.child)->topic.partitions};
    batch_->pass_returned(*progress_);
    batch_->pass_unstored(inherited_, *progress_);
    commits->parts = batch_->parts(*progress_, spec_, counts);
  }
  commits->child = spec_.child;
  commits->left = commits->parts.size();
  commits->outcomes.assign(commits->left, ok());
  for (std::size_t i = 1; i < std::min(commits->parts.size(), kCommitsMax); ++i) {
    shared_.tasks.spawn("fan-out: commit", commit_parts(shared_, commits));
  }
  co_await commit_parts(shared_, commits);
  while (commits->left > 0) co_await commits->finished.wait();

  Result<void> all = ok();
  blocked_on_.reset();
  for (std::size_t i = 0; i < commits->parts.size(); ++i) {
    const Part& part = commits->parts[i];
    if (const Result<void>& outcome = commits->outcomes[i]; !outcome) {
      blocked_on_ = part.partition;
      all = outcome.error().with_context(cat("committing to ", spec_.child, "/", part.partition));
      continue;
    }
    for (const Offset offset : part.offsets) progress_->mark_copied(offset);
    shared_.metrics.committed(spec_, part.offsets.size());
  }
  co_return all;
}

void Cursor::finish_batch() {
  const Batch batch = std::move(*batch_);
  batch_.reset();
  memory_.shrink_to(0);
  limits_.records = std::min(2 * limits_.records, shared_.options.batch.records);
  head_due_ = tail_at_ ? std::nullopt : batch.last_due();
  if (batch.records() > 0) shared_.metrics.finished(batch);
  inherited_.erase(inherited_.begin(), inherited_.lower_bound(batch.end()));
  std::uint64_t dropped = progress_->advance(batch.end()) - batch.absent();
  if (dropped == 0) return;
  // Freed records are no loss: the child has them, or was attached after they were gone.
  const auto parent = shared_.partitions.find_open(spec_.parent.id);
  const Offset from =
      std::clamp(parent ? parent->log->settled_below() : Offset(0), batch.from(), batch.end());
  dropped -= std::min(dropped, from.minus(batch.from()));
  if (dropped == 0) return;
  shared_.metrics.dropped(spec_, dropped);
  // Operator: The child does not get the offsets from `from` up to `to`, apart from those that it
  // already has. Raise the parent's retention. If they had not expired, check the parent's disk.
  NARAD_LOG_WARN(env_.log, "fan-out skipped records that had expired or were unreadable",
                 {"partition", to_string(spec_.parent.id)}, {"child", spec_.child}, {"from", from},
                 {"to", batch.end()});
  if (const auto& hook = shared_.options.hooks.dropped) {
    hook(spec_.parent.id, spec_.child, from, batch.end());
  }
}

// ---- the cursor file ---------------------------------------------------------------------------

// A move or a reset can put another directory at the same path, but only after this node has
// applied the end of the ownership. So each write opens its file in one job, checks the ownership
// on the loop, and changes the cursor in a second job.
Result<void> Cursor::check_file_is_ours() const {
  if (!is_current(*shared_.metastore.view(), spec_)) return ended();
  return ok();
}

// The position is durable when this succeeds.
Task<Result<void>> Cursor::store(Offset next) {
  const auto turn = co_await shared_.file_jobs.take(1);
  NARAD_CO_TRY(check_file_is_ours());
  const std::optional<std::uint64_t> newest = std::exchange(sequence_, std::nullopt);
  const FanoutCursor cursor{newest.value_or(0) + 1, spec_.epoch, next, spec_.child};
  const Incarnation parent = spec_.parent.ownership.incarnation;
  if (newest) {
    auto open = [&fs = env_.fs, path = path_] { return fs.open(path, OpenMode::read_write); };
    NARAD_CO_TRY(std::shared_ptr<File> file,
                 co_await blocking(env_, "fan-out: open a cursor", std::move(open)));
    NARAD_CO_TRY(check_file_is_ours());
    auto write = [file = std::move(file), cursor, parent] {
      return write_cursor_slot(*file, cursor, parent);
    };
    NARAD_CO_TRY(co_await blocking(env_, "fan-out: store a cursor", std::move(write)));
  } else {
    auto write = [&fs = env_.fs, path = path_, cursor, parent] {
      return write_temporary_cursor(fs, path, cursor, parent);
    };
    NARAD_CO_TRY(co_await blocking(env_, "fan-out: write a cursor", std::move(write)));
    NARAD_CO_TRY(check_file_is_ours());
    auto install = [&fs = env_.fs, path = path_] { return install_temporary_cursor(fs, path); };
    NARAD_CO_TRY(co_await blocking(env_, "fan-out: install a cursor", std::move(install)));
  }
  sequence_ = cursor.sequence;
  if (const auto open = shared_.partitions.find_open(spec_.parent.id)) {
    open->delivery->note_side_file_stored();
  }
  co_return ok();
}

// ---- failures ----------------------------------------------------------------------------------

// An owner stores all new ids of a commit or none. It must not store a prefix: the cursor would
// repeat that with the rest until its ids had expired, and the child would get it twice.
bool Cursor::shorten_batch(const Error& refusal) {
  const bool is_too_large =
      refusal.has(reasons::kDeduplicationFull) || refusal.has(reasons::kNoRoom);
  if (!is_too_large || !batch_ || batch_->records() <= 1) return false;
  limits_.records = batch_->records() / 2;
  batch_.reset();
  memory_.shrink_to(0);
  return true;
}

// Keeps the batch in memory if the budget for retries has room. Otherwise it is read again.
void Cursor::keep_for_retry() {
  if (!batch_ || retrying_) return;
  std::optional<Budget::Share> kept = shared_.retrying.try_take(batch_->memory_bytes());
  retrying_ = kept.has_value();
  memory_ = kept ? std::move(*kept) : Budget::Share();
  if (!kept) batch_.reset();
}

Task<void> Cursor::back_off(Error why) {
  const Nanos now = env_.clock.mono();
  if (!failing_since_) failing_since_ = now;
  if (now - *failing_since_ >= kWarnAfter && !std::exchange(warned_, true)) {
    // Operator: Nothing has been copied for 10 seconds, usually because a child's owner is down, or
    // the child or a disk is full. Fix `error` before the parent's retention passes. If
    // `fanout-<child>.offset` is unreadable, remove it; the child then gets duplicates. `fan-out
    // has resumed` marks the end.
    NARAD_LOG_WARN(env_.log, "fan-out is stalled; retrying",
                   {"partition", to_string(spec_.parent.id)}, {"child", spec_.child},
                   {"error", why});
  }
  (void)co_await wake_.wait_for(backoff_.next());
}

void Cursor::recovered() {
  if (std::exchange(warned_, false)) {
    NARAD_LOG_INFO(env_.log, "fan-out has resumed", {"partition", to_string(spec_.parent.id)},
                   {"child", spec_.child});
  }
  failing_since_.reset();
  backoff_.reset();
}

}  // namespace narad::fanout
