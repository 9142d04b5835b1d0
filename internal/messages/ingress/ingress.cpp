#include "internal/messages/ingress/ingress.h"

#include <algorithm>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <utility>

#include "internal/messages/ingress/ingress_impl.h"
#include "pkg/async/timeout.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::ingress {
namespace {

// A buffer larger than this is not kept for the next group.
constexpr std::size_t kSpareBytesMax = 16u << 20;
constexpr Nanos kGatherMax = std::chrono::milliseconds(10);  // caps gather() after a slow sync
// Writing this much takes about as long as the sync, so a larger group would save little.
constexpr std::size_t kGatherBytesMax = 64u << 10;
constexpr std::size_t kGatheredRecords = 16;

WriterState state_of(WalWriter& writer) {
  return {writer.take_sealed(), writer.segment(), writer.health(), writer.free_bytes(),
          writer.reserved_bytes()};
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
                   " takes no records",
                   waiting->lacks_room ? " because a disk that stores it is nearly full," : "",
                   " and ", waiting->records,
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
  flying_records = group->messages.size();
  struct Done {
    Result<Sequence> first;
    WriterState writer;
  };
  group->first = durable_end;
  const Nanos began = env.clock.mono();
  std::optional<Done> outcome;
  // A mirror takes over the whole origin if it has a record that the WAL has refused.
  if (o.mirrors != nullptr && (flying > reserved_bytes || active.origin != writing_origin)) {
    auto reserve = [w = writer, bytes = flying, origin = writing_origin]() -> std::optional<Done> {
      w->use_origin(origin);
      const Result<void> reserved = w->reserve(bytes);
      if (reserved) return std::nullopt;
      return Done{reserved.error(), state_of(*w)};
    };
    outcome = co_await blocking(env, "wal reserve", std::move(reserve));
  }
  if (o.mirrors != nullptr && !outcome)
    group->copies = o.mirrors->send(writing_origin, durable_end, group->messages);
  auto job = [w = writer, group, origin = writing_origin]() -> Done {
    w->use_origin(origin);
    Result<Sequence> first = w->append(group->frames.bytes(), group->messages.size());
    return Done{std::move(first), state_of(*w)};
  };
  if (!outcome) outcome = co_await blocking(env, "wal append", std::move(job));
  Done& done = *outcome;
  last_write = env.clock.mono() - began;
  if (o.timed) o.timed(last_write, flying);
  flying = 0;
  flying_records = 0;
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
  reserved_bytes = now.reserved_bytes;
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

Task<Result<void>> Ingress::close() {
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
  const auto recorded = std::make_shared<Result<void>>(ok());
  auto job = [writer, file = self->checkpoint_file, &fs = self->env.fs,
              directory = self->o.directory, record = self->stop_record(), recorded,
              last = Checkpoint{self->checkpoint, self->durable_end}]() -> Result<void> {
    NARAD_TRY(writer->close());
    *recorded = store_stop_record(fs, directory, record);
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

bool Ingress::follows_orderly_stop() const { return !impl_->inherited.origins.empty(); }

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
Sequence Ingress::written_end() const { return impl_->durable_end.plus(impl_->flying_records); }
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
