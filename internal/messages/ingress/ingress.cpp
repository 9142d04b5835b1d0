#include "internal/messages/ingress/ingress.h"

#include <algorithm>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <deque>
#include <map>
#include <utility>

#include "internal/messages/ingress/compaction.h"
#include "internal/messages/ingress/frame_buffer.h"
#include "internal/messages/ingress/mirror_gate.h"
#include "internal/messages/ingress/stop_record.h"
#include "internal/messages/ingress/wal.h"
#include "pkg/async/task_group.h"
#include "pkg/async/timeout.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::ingress {
namespace {

// An idle WAL stays below this, with its checkpoint file.
constexpr std::uint64_t kIdleBytesMax = (1u << 20) - (4u << 10);
// A buffer larger than this is not kept for the next group.
constexpr std::size_t kSpareBytesMax = 16u << 20;
constexpr Nanos kGatherMax = std::chrono::milliseconds(10);  // caps gather() after a slow sync
// Writing this much takes about as long as the sync, so a larger group would save little.
constexpr std::size_t kGatherBytesMax = 64u << 10;
constexpr std::size_t kGatheredRecords = 16;
constexpr Nanos kCompactionRetry = std::chrono::seconds(10);
// One job compacts about this many full segments. The dispatcher's disk reads wait for the job.
constexpr std::uint64_t kRunSegments = 4;

// Everything that shares one write and one sync.
struct Group {
  FrameBuffer frames;
  std::vector<MessagePtr> messages;
  std::vector<Parking::Ticket> waiters;
  std::optional<Result<Sequence>> outcome;  // the sequence of the first message
  Sequence first{0};                        // the same, known once the write has begun
  std::shared_ptr<GroupCopies> copies;      // null if no message is mirrored
};
using GroupPtr = std::shared_ptr<Group>;

// The writer's state, copied to the loop after each job that used it.
struct WriterState {
  std::vector<SegmentInfo> sealed;
  SegmentInfo active;
  WalWriter::Health health;
  std::optional<std::uint64_t> free_bytes;
};
WriterState state_of(WalWriter& writer) {
  return {writer.take_sealed(), writer.segment(), writer.health(), writer.free_bytes()};
}

struct Opened {
  Inspection inspection;
  std::shared_ptr<WalWriter> writer;
  std::shared_ptr<CheckpointFile> checkpoint_file;
  StopRecord inherited;  // empty unless it is valid
};
Result<Opened> open_files(FileSystem& fs, const WalOptions& options, OriginId origin) {
  NARAD_TRY(Inspection inspection, inspect_wal(fs, options.directory));
  std::optional<StopRecord> inherited;
  if (inspection.clean) inherited = load_stop_record(fs, options.directory, inspection.next);
  NARAD_TRY(recover_wal(fs, options, inspection));
  NARAD_TRY(auto writer, WalWriter::create(fs, options, origin, inspection.next));
  auto file =
      std::make_shared<CheckpointFile>(fs, options.directory, inspection.checkpoint_slot + 1);
  Bytes().swap(inspection.last);
  return Opened{std::move(inspection), std::move(writer), std::move(file),
                std::move(inherited).value_or(StopRecord())};
}

OriginId random_origin(Env& env) {
  OriginId origin{0};
  while (origin.value() == 0) origin = OriginId(env.random.next());
  return origin;
}

// Returns the outcome for `count` messages of a written group that has copies, from `index` on.
Task<Result<Sequence>> outcome_with_copies(GroupPtr group, std::size_t index, std::size_t count) {
  const Sequence first = group->first.plus(index);
  if (*group->outcome) {
    NARAD_CO_TRY(co_await group->copies->confirmed(first, count));
    co_return first;
  }
  const Error& error = group->outcome->error();
  if (!group->copies->any_sent(first, count)) co_return error;
  co_return Error(Errc::unknown_outcome,
                  cat(error.text(), "; a mirror may still deliver the message"), error.os_errno());
}

// Returns whether retrying cannot fix `error`. An error from the disk itself always has an errno.
bool is_refusal(const Error& error) {
  return error.os_errno() == 0 &&
         (error.code() == Errc::data_loss || error.code() == Errc::invalid_argument);
}

}  // namespace

std::string_view to_string(State state) {
  switch (state) {
    case State::opening:
      return "opening";
    case State::open:
      return "open";
    case State::refusing:
      return "refusing";
    case State::closed:
      return "closed";
  }
  return "unknown";
}

struct Ingress::Impl {
  Impl(Env& e, Options options)
      : env(e),
        o(std::move(options)),
        // Only sealed segments can be freed, so keep the active one a small part of the limit.
        wal{o.directory, std::min(o.segment_bytes_max, o.max_backlog_bytes / 16),
            o.preallocate_bytes, o.min_free_percent},
        open_group(std::make_shared<Group>()),
        sealed_files(e),
        work(e),
        maintenance(e),
        stopping(e),
        loop_ended(e),
        group_space(e),
        relieved(e),
        changed(e),
        tasks(e) {
    stats.reason = "not started";
  }

  // -- accepting
  std::optional<Error> refusal(std::uint64_t bytes) const;
  std::optional<Error> refusal_for_home(const Message& message) const;
  bool group_full(std::uint64_t bytes) const;
  Task<Result<void>> wait_for_mirrors(std::span<const MessagePtr> messages);
  Task<std::optional<Error>> admit(std::uint64_t bytes, std::size_t count);
  void stage(const MessagePtr& message, std::size_t bytes);
  Task<void> wait_for(Group& group);

  // -- writing
  Task<void> write_loop();
  Task<void> gather();
  Task<void> write_group();
  Task<void> probe();
  Task<void> shrink();
  bool absorb(WriterState state);
  void end_after_failed_sync();
  void group_durable(Group& group, Sequence first);
  void group_failed(Group& group, const Error& error);
  StopRecord stop_record() const;
  void remember(OriginId origin, Sequence sequence, MessagePtr message);
  void forget_front();

  // -- opening, the checkpoint
  Task<Result<void>> open_wal();
  void opened(Opened files);
  Task<void> open_loop();
  Task<void> maintain_loop();
  Task<void> store_checkpoint();
  bool deletable() const {
    return !superseded.empty() || (!sealed.empty() && sealed.front().end <= checkpoint);
  }
  // While a partition is stalled, the checkpoint is also stored just to record the durable end, so
  // that a later loss of those records is detected.
  bool wants_checkpoint() const {
    return stored != checkpoint || deletable() || (stalled_bytes != 0 && stored_end != durable_end);
  }
  bool can_shrink() const { return checkpoint == durable_end && active.bytes > kIdleBytesMax; }
  // Whether the active segment has dispatched records, and no earlier segment keeps it on the disk.
  bool ages() const { return state == State::open && checkpoint > active.first; }
  bool is_old() const { return ages() && env.clock.mono() >= seal_at; }
  bool wants_shrink() const { return is_old() || (state == State::open && can_shrink()); }
  std::uint64_t disk_bytes() const { return sealed_bytes + active.bytes; }

  // -- compacting, reading back
  bool wants_compaction() const;
  Task<void> compact();
  Task<Sequence> compact_run(std::vector<SegmentInfo> run);
  Task<Result<WalRange>> read_from_disk(Sequence from, std::size_t records_max,
                                        std::uint64_t bytes_max);

  void loop_started() { ++loops; }
  void loop_done() {
    --loops;
    loop_ended.notify_all();
  }

  Env& env;
  const Options o;
  const WalOptions wal;

  State state = State::opening;
  bool started = false;
  bool was_opened = false;
  bool closing = false;
  bool ended = false;  // a sync failed
  std::shared_ptr<WalWriter> writer;
  std::shared_ptr<CheckpointFile> checkpoint_file;

  OriginId writing_origin{0};  // of the next group
  StopRecord inherited;        // from the last process
  // Its origins, and the earlier ones of this process, each with the sequence at which it ends.
  std::map<OriginId, Sequence> ended_origins;
  std::optional<Sequence> unreadable;  // a read from here has failed

  GroupPtr open_group;     // staged, not yet being written
  std::size_t flying = 0;  // bytes being written
  Nanos last_write{0};     // how long the last write and its sync took
  FrameBuffer spare;
  MirrorGate gate{env, o.mirrors, [this] { return state == State::open; },
                  [this] { return open_group->frames.size(); }};

  std::deque<SegmentInfo> sealed;
  std::uint64_t sealed_bytes = 0;
  SegmentInfo active;
  std::uint64_t free_bytes = o.max_backlog_bytes;  // left on the disk at the last check
  std::vector<OriginId> origins;                   // of the segments that opening found
  Sequence checkpoint{1};
  Sequence stored{1};      // durable checkpoint
  Sequence stored_end{0};  // its Checkpoint::durable_end
  Sequence durable_end{1};
  std::deque<DurableRecord> recent;  // the newest durable records, without a gap
  std::uint64_t recent_bytes = 0;
  ReadPosition read_position;
  bool shrink_due = false;
  Nanos seal_at{0};  // when the active segment becomes old
  std::uint64_t accepted_before = 0;
  bool checkpoint_failing = false;

  std::shared_ptr<const Backlog> backlog = std::make_shared<const Backlog>();  // shared with jobs
  std::uint64_t stalled_bytes = 0;                                             // of it
  std::vector<Sequence> superseded;  // names of segments that are yet to be removed
  Nanos compact_again{0};            // after an error
  bool compaction_failing = false;   // since the last pass without an error
  Mutex sealed_files;                // keeps reads from overlapping a compaction

  Event work;         // for the write loop
  Event maintenance;  // for the maintain loop
  Event stopping;
  Event loop_ended;
  Event group_space;
  Event relieved;  // a refusal may have ended
  Event changed;
  int loops = 0;
  Stats stats;
  TaskGroup tasks;  // last: its destructor asserts that no task is left
};

// ---- accepting ------------------------------------------------------------------------------

std::optional<Error> Ingress::Impl::refusal(std::uint64_t bytes) const {
  switch (state) {
    case State::opening:
      return Error(Errc::unavailable, cat("the ingress WAL is not open: ", stats.reason));
    case State::closed:
      return Error(Errc::unavailable, ended ? "the ingress WAL failed and the node is exiting"
                                            : "this node is stopping; send to another one");
    case State::refusing:
      return Error(Errc::unavailable, stats.reason);
    case State::open:
      break;
  }
  const std::uint64_t used = disk_bytes() + flying + open_group->frames.size();
  if (used + bytes > o.max_backlog_bytes) {
    return Error(Errc::unavailable, cat("the ingress WAL holds ", format_bytes(used),
                                        " of at most ", format_bytes(o.max_backlog_bytes),
                                        " in records that are not dispatched yet; retry later"));
  }
  return std::nullopt;
}

// Stalled partitions may use half of the WAL's capacity. The rest is for the other partitions, and
// for dispatched records that are not compacted yet.
std::optional<Error> Ingress::Impl::refusal_for_home(const Message& message) const {
  if (stalled_bytes < std::min(o.max_backlog_bytes, disk_bytes() + free_bytes) / 2)
    return std::nullopt;
  const Backlog::Waiting* waiting = backlog->find(message);
  if (waiting == nullptr || !waiting->stalled) return std::nullopt;
  return Error(Errc::unavailable,
               cat("partition ", to_string(TopicPartition{message.topic, message.partition}),
                   " takes no records and ", waiting->records,
                   " are waiting for it on this node, where stalled partitions fill half of the "
                   "ingress WAL's capacity; retry later or on another node"));
}

bool Ingress::Impl::group_full(std::uint64_t bytes) const {
  const std::size_t staged = open_group->frames.size();
  return staged != 0 && staged + bytes > o.group_bytes_max;
}

Task<Result<void>> Ingress::Impl::wait_for_mirrors(std::span<const MessagePtr> messages) {
  const Result<void> passed = co_await gate.pass(messages);
  if (!passed) stats.refused += messages.size();
  co_return passed;
}

// Waits for space in the open group. Returns the reason if the records are refused.
Task<std::optional<Error>> Ingress::Impl::admit(std::uint64_t bytes, std::size_t count) {
  while (true) {
    if (auto error = refusal(bytes)) {
      stats.refused += count;
      co_return error;
    }
    if (!group_full(bytes)) co_return std::nullopt;
    co_await group_space.wait();
  }
}

void Ingress::Impl::stage(const MessagePtr& message, std::size_t bytes) {
  encode_frame(open_group->frames.extend(bytes), bytes, *message);
  open_group->messages.push_back(message);
}

// Waits until the group is written; call it again while there is no outcome. It cannot be
// cancelled, because staged records will be written and the caller must learn the result.
Task<void> Ingress::Impl::wait_for(Group& group) {
  return asio::async_initiate<const UseTask&, void(error_code)>(
      [this, &group](auto handler) {
        auto deaf = asio::bind_cancellation_slot(asio::cancellation_slot(), std::move(handler));
        group.waiters.push_back(env.parking.park(VoidHandler(std::move(deaf))));
      },
      kUseTask);
}

namespace {

Result<std::size_t> checked_frame_bytes(const Message& message) {
  if (message.topic.empty()) {
    return Error(Errc::invalid_argument, "a message without a topic cannot be accepted");
  }
  return frame_bytes(message);
}

}  // namespace

Task<Result<Sequence>> Ingress::accept(MessagePtr message) {
  auto self = impl_;
  if (self->o.correct_times) self->o.correct_times(std::span(&message, 1));
  NARAD_CO_TRY(const std::size_t bytes, checked_frame_bytes(*message));
  if (self->gate.stops(*message)) {
    NARAD_CO_TRY(co_await self->wait_for_mirrors(std::span(&message, 1)));
  }
  if (auto error = self->refusal_for_home(*message)) {
    ++self->stats.refused;
    co_return *error;
  }
  while (true) {
    if (auto error = self->refusal(bytes)) {
      ++self->stats.refused;
      co_return *error;
    }
    if (!self->group_full(bytes)) break;
    co_await self->group_space.wait();
  }
  GroupPtr group = self->open_group;
  const std::size_t index = group->messages.size();
  self->stage(message, bytes);
  self->work.notify_all();
  while (!group->outcome) co_await self->wait_for(*group);
  if (group->copies) co_return co_await outcome_with_copies(group, index, 1);
  if (!*group->outcome) co_return group->outcome->error();
  co_return group->outcome->value().plus(index);
}

Task<Result<Sequence>> Ingress::accept_batch(std::vector<MessagePtr> messages) {
  auto self = impl_;
  NARAD_ASSERT(!messages.empty());
  if (self->o.correct_times) self->o.correct_times(messages);
  if (self->gate.stops(*messages.front())) {
    NARAD_CO_TRY(co_await self->wait_for_mirrors(messages));
  }
  std::vector<std::size_t> sizes(messages.size());
  std::uint64_t bytes = 0;
  for (std::size_t i = 0; i < messages.size(); ++i) {
    auto size = checked_frame_bytes(*messages[i]);
    if (!size) co_return size.error().with_context(cat("record ", i));
    if (auto error = self->refusal_for_home(*messages[i])) {
      self->stats.refused += messages.size();
      co_return *error;
    }
    sizes[i] = size.value();
    bytes += size.value();
  }
  if (auto error = co_await self->admit(bytes, messages.size())) co_return *error;
  GroupPtr group = self->open_group;
  const std::size_t index = group->messages.size();
  for (std::size_t i = 0; i < messages.size(); ++i) self->stage(messages[i], sizes[i]);
  messages.clear();
  self->work.notify_all();
  while (!group->outcome) co_await self->wait_for(*group);
  if (group->copies) co_return co_await outcome_with_copies(group, index, sizes.size());
  if (!*group->outcome) co_return group->outcome->error();
  co_return group->outcome->value().plus(index);
}

// ---- writing --------------------------------------------------------------------------------

Task<void> Ingress::Impl::write_loop() {
  while (!ended) {
    if (shrink_due && !closing && is_old()) {
      shrink_due = false;
      co_await shrink();
    } else if (!open_group->messages.empty()) {
      co_await gather();
      co_await write_group();
    } else if (closing) {
      break;
    } else if (state == State::refusing) {
      const bool woken = co_await work.wait_for(o.refusal_retry);
      if (!woken && state == State::refusing) co_await probe();
      // The dispatched records in the active segment may be what fills the disk.
      if (!woken && state == State::refusing && can_shrink()) co_await shrink();
    } else if (std::exchange(shrink_due, false) && wants_shrink()) {
      co_await shrink();
    } else {
      co_await work.wait();
    }
  }
  loop_done();
}

// Delays the write while each turn of the event loop adds records, because a sync costs as much as
// handling several requests. The delay is at most the duration of the last write. A lone request
// waits for one turn. A large group is written at once, so that the disk and the loop work at the
// same time.
Task<void> Ingress::Impl::gather() {
  // These arrived during the last write, and are synced while the loop sends its responses.
  if (open_group->messages.size() >= kGatheredRecords) co_return;
  const Nanos until = env.clock.mono() + std::min(last_write, kGatherMax);
  std::size_t staged = 0;
  while (staged != open_group->messages.size() && open_group->frames.size() < kGatherBytesMax &&
         env.clock.mono() <= until) {
    staged = open_group->messages.size();
    co_await yield(env);
  }
}

// One write and one sync for everything that is staged.
Task<void> Ingress::Impl::write_group() {
  GroupPtr group = std::exchange(open_group, std::make_shared<Group>());
  std::swap(open_group->frames, spare);
  open_group->messages.reserve(std::min<std::size_t>(group->messages.size(), 4096));
  flying = group->frames.size();
  struct Done {
    Result<Sequence> first;
    WriterState writer;
  };
  group->first = durable_end;
  if (o.mirrors != nullptr)
    group->copies = o.mirrors->send(writing_origin, durable_end, group->messages);
  auto job = [w = writer, group, origin = writing_origin]() -> Done {
    w->use_origin(origin);
    Result<Sequence> first = w->append(group->frames.bytes(), group->messages.size());
    return Done{std::move(first), state_of(*w)};
  };
  const Nanos began = env.clock.mono();
  Done done = co_await blocking(env, "wal append", std::move(job));
  last_write = env.clock.mono() - began;
  if (o.timed) o.timed(last_write, flying);
  flying = 0;
  if (group->frames.capacity() <= kSpareBytesMax) {
    std::swap(spare, group->frames);
    spare.clear();
  }
  if (!absorb(std::move(done.writer))) co_return;
  if (done.first) {
    group_durable(*group, done.first.value());
  } else {
    group_failed(*group, done.first.error());
  }
  for (Parking::Ticket ticket : group->waiters) env.parking.unpark(ticket);
  group_space.notify_all();
}

// Takes over the writer's state. Returns false if a sync failed: the process is exiting, and no
// waiting caller gets a response.
bool Ingress::Impl::absorb(WriterState now) {
  for (SegmentInfo& segment : now.sealed) {
    sealed_bytes += segment.bytes;
    sealed.push_back(segment);
  }
  if (!now.sealed.empty()) maintenance.notify_all();
  if (active.first == active.end || active.first != now.active.first)
    seal_at = env.clock.mono() + o.segment_age_max;
  active = now.active;
  free_bytes = now.free_bytes.value_or(free_bytes);
  if (now.health == WalWriter::Health::sync_failed) end_after_failed_sync();
  return !ended;
}

void Ingress::Impl::end_after_failed_sync() {
  ended = true;
  state = State::closed;
  maintenance.notify_all();
  stopping.notify_all();
  stats.reason = "a sync of the ingress WAL failed";
  // The kernel may have marked lost pages clean: nothing may be acknowledged on this file again,
  // and only a start that copies what is left of it to a fresh file is safe.
  env.process.exit(kExitSyncFailed,
                   cat("a sync of the ingress WAL in ", o.directory,
                       " failed; acknowledged records are safe. Check the disk, then start again"));
}

void Ingress::Impl::group_durable(Group& group, Sequence first) {
  const std::size_t count = group.messages.size();
  NARAD_ASSERT(first == durable_end);
  group.outcome.emplace(first);
  for (std::size_t i = 0; i < count; ++i) {
    remember(active.origin, first.plus(i), std::move(group.messages[i]));
  }
  durable_end = first.plus(count);
  while (recent_bytes > o.memory_bytes_max && !recent.empty()) forget_front();
  stats.accepted += count;
  ++stats.groups;
  changed.notify_all();
}

void Ingress::Impl::group_failed(Group& group, const Error& error) {
  stats.refused += group.messages.size();
  const Errc code =
      error.code() == Errc::unknown_outcome ? Errc::unknown_outcome : Errc::unavailable;
  group.outcome.emplace(error.with_code(code));
  if (group.copies) {
    // The next group gets the same sequences, under which a mirror may hold these records.
    if (active.origin == writing_origin) {
      ended_origins.emplace(writing_origin, durable_end);
      origins.push_back(writing_origin);
    }
    writing_origin = random_origin(env);
  }
  stats.reason = error.text();
  if (state != State::open) return;
  state = State::refusing;
  // Operator: Producers get 503, and can use another node. Check the disk.
  NARAD_LOG_WARN(env.log, "ingress refuses messages until its disk takes writes again",
                 {"directory", o.directory}, {"error", error});
}

void Ingress::Impl::remember(OriginId origin, Sequence sequence, MessagePtr message) {
  recent_bytes += memory_of(*message);
  recent.push_back({origin, sequence, std::move(message)});
}

void Ingress::Impl::forget_front() {
  recent_bytes -= memory_of(*recent.front().message);
  recent.pop_front();
}

// Checks whether the disk accepts writes again.
Task<void> Ingress::Impl::probe() {
  struct Done {
    Result<void> repaired;
    WriterState writer;
  };
  auto job = [w = writer]() -> Done {
    Result<void> repaired = w->repair();
    return Done{std::move(repaired), state_of(*w)};
  };
  Done done = co_await blocking(env, "wal repair", std::move(job));
  if (!absorb(std::move(done.writer))) co_return;
  if (!done.repaired) {
    stats.reason = done.repaired.error().text();
    co_return;
  }
  if (state != State::refusing) co_return;
  state = State::open;
  stats.reason.clear();
  maintenance.notify_all();
  relieved.notify_all();
  NARAD_LOG_INFO(env.log, "ingress accepts messages again", {"directory", o.directory});
}

// Begins a new segment, so that the old one can be deleted once it is dispatched.
Task<void> Ingress::Impl::shrink() {
  seal_at = env.clock.mono() + o.segment_age_max;  // in case this fails
  struct Done {
    Result<void> rolled;
    WriterState writer;
  };
  auto job = [w = writer]() -> Done {
    Result<void> rolled = w->roll();
    return Done{std::move(rolled), state_of(*w)};
  };
  Done done = co_await blocking(env, "wal roll", std::move(job));
  if (!absorb(std::move(done.writer))) co_return;
  if (done.rolled) {
    ++stats.shrinks;
  } else if (state == State::open) {  // otherwise the disk problem is already logged
    // Operator: Nothing is lost. Check the disk.
    NARAD_LOG_WARN(env.log, "an idle ingress WAL could not be made smaller",
                   {"error", done.rolled.error()});
  }
}

// ---- opening --------------------------------------------------------------------------------

Task<Result<void>> Ingress::Impl::open_wal() {
  const OriginId origin = random_origin(env);
  auto job = [fs = &env.fs, options = wal, origin]() { return open_files(*fs, options, origin); };
  Result<Opened> files = co_await blocking(env, "wal open", std::move(job));
  if (!files) co_return files.error();
  opened(std::move(files.value()));
  co_return ok();
}

void Ingress::Impl::opened(Opened files) {
  const Inspection& found = files.inspection;
  for (const std::string& remark : found.remarks) {
    // Operator: Normal after a crash.
    NARAD_LOG_WARN(env.log,
                   "ingress WAL: recovery found an anomaly that affects no acknowledged record",
                   {"what", remark});
  }
  if (found.cut) {
    // Operator: Normal after a crash. No accepted message is affected.
    NARAD_LOG_WARN(env.log, "ingress WAL: truncated writes whose sync never completed",
                   {"file", found.cut->path}, {"from_byte", found.cut->at},
                   {"bytes", found.cut->bytes}, {"first_sequence", found.cut->first_lost});
  }
  origins = found.origins;
  inherited = std::move(files.inherited);
  ended_origins = inherited.origins;
  sealed.assign(found.segments.begin(), found.segments.end());
  sealed_bytes = 0;
  for (const SegmentInfo& segment : sealed) sealed_bytes += segment.bytes;
  writer = std::move(files.writer);
  checkpoint_file = std::move(files.checkpoint_file);
  active = writer->segment();
  writing_origin = active.origin;
  checkpoint = stored = found.checkpoint.lowest;
  durable_end = found.next;
  was_opened = true;
  if (closing) return;
  state = State::open;
  stats.reason.clear();
  NARAD_LOG_INFO(env.log, "ingress WAL opened", {"directory", o.directory},
                 {"checkpoint", checkpoint}, {"next", durable_end}, {"segments", sealed.size()},
                 {"origin", to_hex16(active.origin.value())}, {"clean", found.clean});
  loop_started();
  tasks.spawn("ingress write", write_loop());
  loop_started();
  tasks.spawn("ingress maintain", maintain_loop());
  changed.notify_all();
}

Task<void> Ingress::Impl::open_loop() {
  while (!closing) {
    co_await stopping.wait_for(o.open_retry);
    if (closing) break;
    Result<void> result = co_await open_wal();
    if (result) break;
    if (result.error().text() != stats.reason) {
      // Operator: This node still accepts no messages. Fix `error`.
      NARAD_LOG_ERROR(env.log, "ingress WAL stays closed", {"error", result.error()});
    }
    stats.reason = result.error().text();
    if (is_refusal(result.error())) break;
  }
  loop_done();
}

// ---- the checkpoint -------------------------------------------------------------------------

Task<void> Ingress::Impl::maintain_loop() {
  while (!closing && !ended) {
    if (!wants_checkpoint() && !wants_shrink() && !wants_compaction()) {
      if (ages()) {
        (void)co_await maintenance.wait_for(seal_at - env.clock.mono());
      } else {
        co_await maintenance.wait();
      }
      continue;
    }
    if (wants_checkpoint()) co_await store_checkpoint();
    if (wants_compaction()) co_await compact();
    if (is_old() || (wants_shrink() && accepted_before == stats.accepted)) {
      shrink_due = true;
      work.notify_all();
    }
    accepted_before = stats.accepted;
    if (!closing && !ended) co_await stopping.wait_for(o.checkpoint_interval);
  }
  loop_done();
}

Task<void> Ingress::Impl::store_checkpoint() {
  const Sequence lowest = checkpoint, end = durable_end;
  std::vector<Sequence> names = superseded;
  for (const SegmentInfo& segment : sealed) {
    if (segment.end > lowest) break;
    names.push_back(segment.first);
  }
  struct Done {
    Result<void> stored;
    Result<void> removed;
  };
  auto job = [fs = &env.fs, directory = o.directory, file = checkpoint_file, lowest, end,
              names]() -> Done {
    Result<void> stored = file->store(Checkpoint{lowest, Sequence(0), end});
    if (!stored) return Done{std::move(stored), ok()};
    // Proof: the checkpoint that was just made durable shows that all their records were
    // dispatched. A superseded segment is replaced by a compacted one that is durable under its
    // final name.
    Result<void> removed = remove_segments(*fs, directory, names);
    return Done{std::move(stored), std::move(removed)};
  };
  Done done = co_await blocking(env, "wal checkpoint", std::move(job));
  const bool good = done.stored && done.removed;
  if (done.stored) {
    stored = lowest;
    stored_end = end;
  }
  if (good) {
    for (std::size_t i = superseded.size(); i < names.size(); ++i) {
      sealed_bytes -= sealed.front().bytes;
      sealed.pop_front();
    }
    superseded.clear();
    relieved.notify_all();
  } else {
    ++stats.checkpoint_failures;
    const Error& error = done.stored ? done.removed.error() : done.stored.error();
    if (!checkpoint_failing) {
      // Operator: Check the disk.
      NARAD_LOG_WARN(env.log, "ingress checkpoint not stored; nothing is lost, it is tried again",
                     {"checkpoint", lowest}, {"error", error});
    }
  }
  checkpoint_failing = !good;
}

// ---- compacting, reading back ---------------------------------------------------------------

bool Ingress::Impl::wants_compaction() const {
  if (env.clock.mono() < compact_again) return false;
  // On a full disk a small gain counts, too.
  const std::uint64_t gain_min = state == State::refusing ? 0 : 2 * wal.segment_bytes_max;
  return worth_compacting(sealed, *backlog, gain_min);
}

// One pass over the segments that are sealed now.
Task<void> Ingress::Impl::compact() {
  const Sequence end = active.first;
  const std::uint64_t compactions = stats.compactions;
  Sequence from{0};
  // Superseded files no longer count towards the backlog limit, so they must not accumulate.
  while (from < end && superseded.empty() && !closing && !ended) {
    auto run = next_run(sealed, *backlog, std::max(from, checkpoint),
                        kRunSegments * wal.segment_bytes_max);
    if (run.empty()) break;
    from = co_await compact_run(std::move(run));
    if (deletable() && !ended) co_await store_checkpoint();
  }
  if (env.clock.mono() >= compact_again) compaction_failing = false;
  if (stats.compactions == compactions) co_return;
  NARAD_LOG_INFO(env.log, "ingress WAL compacted", {"checkpoint", checkpoint},
                 {"partitions_waiting", backlog->homes.size()}, {"bytes", disk_bytes()});
}

// Returns the sequence at which the pass continues.
Task<Sequence> Ingress::Impl::compact_run(std::vector<SegmentInfo> run) {
  const Mutex::Guard guard = co_await sealed_files.lock();
  auto job = [fs = &env.fs, options = wal, run, known = backlog] {
    return compact_segments(*fs, options, run, *known);
  };
  const Result<Compaction> result = co_await blocking(env, "wal compact", std::move(job));
  read_position = {};
  if (!result) {
    compact_again = env.clock.mono() + kCompactionRetry;
    if (!std::exchange(compaction_failing, true)) {
      // Operator: Space around records that wait for a partition cannot be freed. Nothing is lost.
      // Check the disk, and bring back the partition that `/readyz` names.
      NARAD_LOG_WARN(env.log, "ingress WAL not compacted; trying again", {"error", result.error()});
    }
    co_return run.front().end;
  }
  const Compaction& done = result.value();
  run.resize(done.segments);
  if (done.in_doubt) {
    end_after_failed_sync();
  } else if (done.replacement) {
    for (const SegmentInfo& segment : run) {
      sealed_bytes -= segment.bytes;
      if (segment.first != run.front().first) superseded.push_back(segment.first);
    }
    const auto at = std::ranges::find(sealed, run.front().first, &SegmentInfo::first);
    *at = *done.replacement;
    sealed_bytes += at->bytes;
    sealed.erase(at + 1, at + std::ssize(run));
    ++stats.compactions;
    relieved.notify_all();
  }
  co_return run.back().end;
}

Task<Result<WalRange>> Ingress::Impl::read_from_disk(Sequence from, std::size_t records_max,
                                                     std::uint64_t bytes_max) {
  const Mutex::Guard guard = co_await sealed_files.lock();
  SegmentInfo segment = active;
  segment.end = durable_end;
  const auto holder = std::ranges::upper_bound(sealed, from, {}, &SegmentInfo::end);
  if (holder != sealed.end()) segment = *holder;
  ++stats.disk_reads;
  auto job = [fs = &env.fs, directory = o.directory, segment, from, records_max, bytes_max,
              position = read_position]() {
    return read_records(*fs, directory, segment, from, segment.end, records_max, bytes_max,
                        position);
  };
  Result<ReadResult> read = co_await blocking(env, "wal read", std::move(job));
  if (!read) {
    unreadable = std::min(from, unreadable.value_or(from));
    co_return read.error();
  }
  ReadResult& result = read.value();
  if (unreadable && from <= *unreadable && *unreadable < result.next.sequence) unreadable.reset();
  read_position = result.next;
  std::erase_if(result.records, [this](const DurableRecord& record) {
    return inherited.backlog.dispatched(record.sequence, *record.message);
  });
  co_return WalRange{from, result.next.sequence, std::move(result.records)};
}

StopRecord Ingress::Impl::stop_record() const {
  // A dispatcher that has not read the whole WAL yet knows less than the last process did.
  StopRecord record{0, durable_end, ended_origins,
                    backlog->end >= inherited.backlog.end ? *backlog : inherited.backlog};
  record.origins.emplace(writing_origin, durable_end);
  return record;
}

// ---- the object -----------------------------------------------------------------------------

Ingress::Ingress(Env& env, Options options)
    : impl_(std::make_shared<Impl>(env, std::move(options))) {}

Ingress::~Ingress() = default;

Task<Result<void>> Ingress::start() {
  auto self = impl_;
  NARAD_ASSERT(!self->started);
  self->started = true;
  Result<void> result = co_await self->open_wal();
  if (result) co_return ok();
  self->stats.reason = result.error().text();
  if (is_refusal(result.error())) co_return result.error();
  // Operator: This node accepts no new messages, and keeps those that it has. Fix `error`.
  NARAD_LOG_ERROR(self->env.log, "ingress WAL cannot be opened; trying again",
                  {"directory", self->o.directory}, {"error", result.error()});
  self->loop_started();
  self->tasks.spawn("ingress open", self->open_loop());
  co_return ok();
}

Task<Result<void>> Ingress::close(Closing how) {
  auto self = impl_;
  if (!self->closing) {
    self->closing = true;
    if (!self->ended) {
      self->state = State::closed;
      self->stats.reason = "closed";
    }
    self->work.notify_all();
    self->maintenance.notify_all();
    self->stopping.notify_all();
    self->group_space.notify_all();
    self->relieved.notify_all();
  }
  while (self->loops > 0) co_await self->loop_ended.wait();
  co_await self->tasks.stop();
  if (self->ended) co_return Error(Errc::internal, self->stats.reason);
  auto writer = std::exchange(self->writer, nullptr);
  if (!writer) co_return ok();  // never opened, or closed by another call
  std::optional<StopRecord> record;
  if (how == Closing::with_stop_record) record = self->stop_record();
  const auto recorded = std::make_shared<Result<void>>(ok());
  auto job = [writer, file = self->checkpoint_file, &fs = self->env.fs,
              directory = self->o.directory, record = std::move(record), recorded,
              last = Checkpoint{self->checkpoint, self->durable_end}]() -> Result<void> {
    NARAD_TRY(writer->close());
    if (record) *recorded = store_stop_record(fs, directory, *record);
    return file->store(last);
  };
  Result<void> result = co_await blocking(self->env, "wal close", std::move(job));
  if (!*recorded) {
    // Operator: Nothing is lost. Check the disk.
    NARAD_LOG_WARN(self->env.log,
                   "cannot record the orderly stop; undispatched messages may be stored twice",
                   {"error", recorded->error()});
  }
  if (!result) {
    // Operator: Nothing is lost. Check the disk.
    NARAD_LOG_WARN(self->env.log,
                   "ingress WAL not marked clean; the next start copies its last segment",
                   {"error", result.error()});
  }
  co_return result;
}

bool Ingress::is_open() const { return impl_->was_opened; }

Task<void> Ingress::wait_while_refusing(Nanos limit) {
  auto self = impl_;
  (void)co_await self->relieved.wait_until(Deadline::after(self->env, limit),
                                           [&] { return stats().state != State::refusing; });
}

DispatchedRecords Ingress::dispatched() const {
  DispatchedRecords out;
  out.origins = impl_->origins;
  if (impl_->was_opened) out.origins.push_back(impl_->active.origin);
  out.below = impl_->checkpoint;
  return out;
}

bool Ingress::vouches_for(OriginId origin) const {
  return origin == impl_->writing_origin || impl_->ended_origins.contains(origin);
}

bool Ingress::has_begun(OriginId origin) const {
  return vouches_for(origin) && !impl_->inherited.origins.contains(origin);
}

Claim Ingress::claim(OriginId origin) const {
  const Impl& self = *impl_;
  if (!self.was_opened || !vouches_for(origin)) return {};
  if (self.o.disk_stalled && self.o.disk_stalled()) return {};
  Sequence end = origin == self.writing_origin ? self.durable_end : self.ended_origins.at(origin);
  // The dispatcher does not get past a record that it cannot read.
  if (self.unreadable && *self.unreadable >= self.checkpoint) end = std::min(end, *self.unreadable);
  return {end, self.checkpoint, *self.backlog};
}

Sequence Ingress::stored_checkpoint() const { return impl_->stored; }
Sequence Ingress::checkpoint() const { return impl_->checkpoint; }
Sequence Ingress::durable_end() const { return impl_->durable_end; }
Event& Ingress::changed() { return impl_->changed; }

Task<Result<WalRange>> Ingress::read(Sequence from, std::size_t records_max,
                                     std::uint64_t bytes_max) {
  auto self = impl_;
  WalRange out{from, from, {}};
  if (from >= self->durable_end) co_return out;
  NARAD_ASSERT(from >= self->checkpoint);
  const std::deque<DurableRecord>& recent = self->recent;
  if (recent.empty() || from < recent.front().sequence) {
    co_return co_await self->read_from_disk(from, records_max, bytes_max);
  }
  auto it = recent.begin() + static_cast<std::ptrdiff_t>(from.minus(recent.front().sequence));
  NARAD_ASSERT(it->sequence == from);
  out.records.reserve(std::min(static_cast<std::size_t>(recent.end() - it), records_max));
  std::uint64_t bytes = 0;
  for (; it != recent.end() && out.records.size() < records_max && bytes < bytes_max; ++it) {
    bytes += it->message->bytes();
    out.records.push_back(*it);
  }
  out.end = from.plus(out.records.size());
  co_return out;
}

void Ingress::set_backlog(Backlog backlog) {
  Impl& self = *impl_;
  NARAD_ASSERT(backlog.end <= self.durable_end);
  self.stalled_bytes = bytes_in_wal(backlog).stalled;
  self.backlog = std::make_shared<const Backlog>(std::move(backlog));
  if (self.wants_compaction() || self.wants_checkpoint()) self.maintenance.notify_all();
}

void Ingress::advance_checkpoint(Sequence checkpoint) {
  Impl& self = *impl_;
  if (checkpoint <= self.checkpoint) return;
  NARAD_ASSERT(checkpoint <= self.durable_end);
  self.checkpoint = checkpoint;
  while (!self.recent.empty() && self.recent.front().sequence < checkpoint) self.forget_front();
  self.maintenance.notify_all();
}

Stats Ingress::stats() const {
  const Impl& self = *impl_;
  Stats out = self.stats;
  out.state = self.state;
  out.checkpoint = self.checkpoint;
  out.durable_end = self.durable_end;
  out.backlog_bytes = self.disk_bytes();
  out.segments = self.sealed.size() + (self.was_opened ? 1 : 0);
  out.memory_bytes = self.recent_bytes;
  if (out.state == State::open) {
    if (auto full = self.refusal(self.o.max_backlog_bytes / 32)) {
      out.state = State::refusing;
      out.reason = full->text();
    }
  }
  return out;
}

}  // namespace narad::ingress
