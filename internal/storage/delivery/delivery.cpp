#include "internal/storage/delivery/delivery.h"

#include <algorithm>
#include <optional>
#include <span>
#include <utility>

#include "internal/core/model/attributes.h"
#include "internal/storage/delivery/delivery_state.h"
#include "pkg/async/timeout.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::delivery {
namespace {

constexpr std::uint32_t kReadAheadRecords = 256;
constexpr std::uint64_t kReadAheadBytes = 256 * 1024;
// Limit on the attempts of one consume() whose leased records all turn out to be undeliverable.
constexpr int kRoundsMax = 64;

Error closing_error(const TopicPartition& partition) {
  return Error(Errc::unavailable, cat(to_string(partition), " is closing on this node; try again"));
}

}  // namespace

// ---- opening and closing ------------------------------------------------------------------

Task<Result<std::shared_ptr<Delivery>>> Delivery::open(Env& env, DeliveryConfig config,
                                                       std::shared_ptr<RecordSource> source) {
  FileSystem* fs = &env.fs;
  const Offset hwm = source->bounds().hwm;
  auto job =
      [fs, directory = config.directory, identity = config.identity, hwm,
       now = env.clock.wall_millis()]() -> Result<std::pair<ConsumerFiles::Opened, LoadedHistory>> {
    NARAD_TRY(auto files, ConsumerFiles::open(*fs, directory, identity, hwm));
    NARAD_TRY(auto history, load_history(*fs, directory, identity, hwm, now));
    return std::pair(std::move(files), std::move(history));
  };
  auto result = co_await blocking(env, "open consumer state", std::move(job));
  if (!result) co_return result.error().with_context(to_string(config.partition));
  Result<DecodedLeases> leases = DecodedLeases();
  if (config.ordered) {
    auto load = [fs, directory = config.directory, identity = config.identity, hwm] {
      return load_leases(*fs, directory, identity, hwm);
    };
    leases = co_await blocking(env, "open leases", std::move(load));
  }
  if (!leases) co_return leases.error().with_context(to_string(config.partition));
  ConsumerFiles::Opened opened = std::move(result.value().first);

  const ConsumerStateReport report = std::move(opened.report);
  for (const std::string& problem : report.unreadable) {
    // Operator: Some messages may be delivered again. Check the disk.
    NARAD_LOG_WARN(env.log, "consumer state is damaged or incomplete",
                   {"topic", config.partition.topic}, {"partition", config.partition.partition},
                   {"problem", problem});
  }
  if (!report.torn.empty()) {
    NARAD_LOG_INFO(env.log, "consumer state ends in an unfinished write",
                   {"topic", config.partition.topic}, {"partition", config.partition.partition},
                   {"what", report.torn});
  }
  if (report.clamped) {
    // Operator: The disk has lost data. Some messages may be delivered again. Check the disk.
    NARAD_LOG_WARN(env.log, "consumer positions above the high watermark were discarded",
                   {"topic", config.partition.topic}, {"partition", config.partition.partition},
                   {"frontier", report.frontier_before}, {"hwm", hwm});
  }
  auto impl = std::make_unique<Impl>(env, std::move(config), std::move(source), std::move(opened));
  impl->counters.state_unreadable_total = report.unreadable.size();
  Impl& me = *impl;
  me.adopt(result.value().second);
  if (me.config.ordered) me.open_ordered(leases.value());
  std::shared_ptr<Delivery> out(new Delivery(std::move(impl)));
  me.tasks.spawn("delivery: save", Impl::write_states(me));
  me.tasks.spawn("delivery: save counts", Impl::write_histories(me));
  me.tasks.spawn("delivery: expire", Impl::expire_leases(me));
  me.tasks.spawn("delivery: watch commits", Impl::watch_commits(me));
  co_return out;
}

Delivery::Delivery(std::unique_ptr<Impl> impl) : impl_(std::move(impl)), waiters_(impl_->waiters) {}

Delivery::~Delivery() = default;  // ~TaskGroup asserts that close() was called

Task<Result<void>> Delivery::close() {
  auto self = shared_from_this();
  Impl& me = *impl_;
  me.closing = true;
  wake_all();
  me.leases_ended.notify_all();
  me.hurry.notify_all();
  while (me.calls > 0) co_await me.call_ended.wait();
  me.changed.notify_all();
  me.hurry.notify_all();
  if (me.ordered) co_await me.ordered->journal.close();
  co_await Impl::save_history(me, true);
  while (!me.writer_ended) co_await me.saved.wait();
  co_await me.tasks.stop();
  co_return me.last_save;
}

// ---- consume ------------------------------------------------------------------------------

Task<Result<ConsumeResult>> Delivery::consume(ConsumeOptions options) {
  NARAD_ASSERT(options.records_max > 0);
  auto self = shared_from_this();
  Impl& me = *impl_;
  ConsumeResult out;
  if (me.closing) co_return closing_error(me.config.partition);
  me.caps = options.caps;
  const bool in_order = me.ordered && !options.exhausted;
  // No lease runs while records come from the object store, and no waiter is woken for them again.
  if (const LogBounds bounds = me.source->bounds();
      me.table.frontier() < bounds.local && !options.exhausted && !in_order) {
    const std::optional<Offset> next = me.table.next_to_lease(me.now(), bounds, options.caps);
    me.log_dropped();
    if (auto fetched = next ? me.source->prefetch(*next) : ok(); !fetched) {
      co_return fetched.error().with_context(cat("reading ", to_string(me.config.partition)));
    }
  }
  Impl::Taken taken(me);
  if (options.attempt.repeats) {
    if (in_order) co_return co_await me.repeat_attempt(std::move(options));
    co_return out;
  }
  taken.exhausted = options.exhausted;
  // Retry if every leased record proved unreadable or not due, or its lease expired during the
  // read.
  for (int round = 0; out.records.empty() && round < kRoundsMax; ++round) {
    if (in_order) {
      NARAD_CO_TRY(co_await me.prepare_in_order(options.records_max));
      if (me.closing) co_return closing_error(me.config.partition);
    }
    if (options.may_lease && !options.may_lease()) break;
    if (me.source->bounds().hwm < me.table.position_end()) {
      auto stored = co_await me.go_back_to_hwm();
      if (!stored) co_return stored.error();
    }
    taken.leases.clear();
    taken.next = 0;
    me.offer();  // count new records first, because reserve() would hide them
    out.outcome = me.reserve(taken, options);
    me.log_dropped();
    me.offer_and_arm();
    if (out.outcome != ReserveOutcome::leased) break;
    auto read = co_await me.read_taken(taken, options, out);
    if (!read && out.records.empty()) co_return read.error();
    if (me.closing) {
      // The leases end with the delivery, so no consumer could settle them.
      co_return closing_error(me.config.partition);
    }
    taken.release_rest();
    if (in_order) me.keep_prefixes(taken, out);
    if (out.records.empty()) out.outcome = ReserveOutcome::all_reserved;
    // Records may remain when the attempts run out, so make offer() wake waiters again.
    if (round + 1 == kRoundsMax) me.offered = 0;
  }
  if (in_order && !out.records.empty()) {
    NARAD_CO_TRY(co_await me.ordered->journal.commit(Deadline::after(me.env, kLeaseCommitTimeout)));
    for (const LeasedRecord& leased : out.records) {
      if (me.table.is_live(me.now(), {leased.record.offset, leased.nonce}))
        me.ordered->attempts.set_stage(leased.record.offset, Attempts::Stage::granted);
    }
  }
  taken.returned = true;
  if (options.exhausted) co_return out;
  const auto by_offset = [](const LeasedRecord& leased) { return leased.record.offset; };
  if (!std::ranges::is_sorted(out.records, {}, by_offset))
    std::ranges::sort(out.records, {}, by_offset);
  out.limits = me.limits_of(out.outcome);
  for (const LeasedRecord& leased : out.records) {
    me.counters.delivered_bytes_total += leased.record.payload.size();
  }
  me.counters.delivered_total += out.records.size();
  co_return out;
}

ReserveOutcome Delivery::Impl::reserve(Taken& taken, const ConsumeOptions& options) {
  const LogBounds bounds = source->bounds();
  if (options.exhausted) {
    return table.reserve_exhausted(now(), bounds, options.visibility, options.records_max,
                                   taken.leases);
  }
  if (ordered) return reserve_in_order(taken, options);
  return table.reserve(now(), bounds, options.caps, options.visibility, options.records_max,
                       taken.leases);
}

DeliveryLimits Delivery::Impl::limits_of(ReserveOutcome outcome) {
  std::optional<DeliveryLimit> limit;
  if (outcome == ReserveOutcome::cap) limit = DeliveryLimit::in_flight;
  if (outcome == ReserveOutcome::ahead_full) limit = DeliveryLimit::acked_ahead;
  if (outcome == ReserveOutcome::too_many_wait) limit = DeliveryLimit::waiting;
  if (outcome == ReserveOutcome::keeping_order) limit = DeliveryLimit::order;
  return limit && table.has_free(source->bounds().hwm) ? static_cast<DeliveryLimits>(*limit) : 0;
}

std::optional<Nanos> Delivery::Impl::wait_until(std::optional<UnixMillis> due) const {
  if (!due) return std::nullopt;
  const UnixMillis wall = env.clock.wall_millis();
  if (*due <= wall) return std::nullopt;
  // If this clock is far behind, the record is examined again after the longest delay.
  return now() + std::min(std::chrono::milliseconds(due->minus(wall)), kMessageDelayMax);
}

std::optional<Nanos> Delivery::Impl::wait_of(const StoredRecord& record) const {
  if (record.attributes.empty() || table.is_rescheduled(record.offset)) return std::nullopt;
  return wait_until(due_time(record.attributes, record.commit_time));
}

// Adds the record of the next lease to the result, unless it is not due. The table's due times only
// save reads: they may be lost, and the record itself decides, unless it was rescheduled.
void Delivery::Impl::hand_out(Taken& taken, StoredRecord record, ConsumeResult& out) {
  const Lease lease = taken.leases[taken.next];
  if (!record.attributes.empty() && !taken.exhausted) {
    if (const auto due = wait_of(record)) {
      if (table.postpone(now(), lease, *due) == SettleStatus::stale) table.discount(lease);
      ++taken.next;
      return;
    }
  }
  taken.bytes += record.bytes();
  out.records.push_back(LeasedRecord{std::move(record), lease.nonce, lease.deliveries});
  if (const std::string* reason = taken.exhausted ? table.rejection(lease.offset) : nullptr) {
    out.records.back().rejection = *reason;
  }
  ++taken.next;
}

void Delivery::Impl::take_from_memory(Taken& taken, std::uint64_t bytes_max, ConsumeResult& out) {
  while (!taken.done() && (out.records.empty() || taken.bytes < bytes_max)) {
    auto record = ahead.take(taken.leases[taken.next].offset);
    if (!record) return;
    hand_out(taken, std::move(*record), out);
  }
}

// Fills `out` with the leased records, from the read-ahead buffer or the log. Stops at bytes_max,
// leaving the remaining leases in `taken`. Only one read runs per partition at a time, because a
// concurrent caller usually finds its records in that read's result.
Task<Result<void>> Delivery::Impl::read_taken(Taken& taken, ConsumeOptions options,
                                              ConsumeResult& out) {
  out.records.reserve(taken.leases.size());
  take_from_memory(taken, options.bytes_max, out);
  if (taken.done()) co_return ok();

  auto lock = co_await read_lock.lock();
  while (!taken.done()) {
    // Skip leases that expired while waiting: another consumer may hold those records.
    while (!taken.done() && !table.is_live(now(), taken.leases[taken.next])) taken.release_next();
    take_from_memory(taken, options.bytes_max, out);
    if (taken.done() || (!out.records.empty() && taken.bytes >= options.bytes_max)) break;

    const Offset from = taken.leases[taken.next].offset;
    // Other leases would expire while this call holds the lock and waits for the object store.
    NARAD_CO_TRY(source->prefetch(from));
    std::uint32_t run = 1;
    while (taken.next + run < taken.leases.size() &&
           taken.leases[taken.next + run].offset == from.plus(run)) {
      ++run;
    }
    std::uint32_t records_max = run;
    std::uint64_t bytes_max = options.bytes_max - taken.bytes;
    if (from.plus(run) == table.fresh() && ahead.has_capacity(kReadAheadBytes)) {
      records_max = std::max(records_max, kReadAheadRecords);
      bytes_max = std::max(bytes_max, kReadAheadBytes);
    }
    auto batch = co_await source->read(from, records_max, bytes_max);
    if (!batch) {
      if (batch.error().code() == Errc::gone && source->bounds().oldest > from) {
        // Retention deleted the records. The next reserve() advances the frontier.
        while (!taken.done() && taken.leases[taken.next].offset < source->bounds().oldest) {
          taken.release_next();
        }
        continue;
      }
      co_return batch.error().with_context(cat("reading ", to_string(config.partition)));
    }
    if (batch.value().next <= from) {
      co_return Error(Errc::internal, cat("reading ", to_string(config.partition), " at offset ",
                                          from, " made no progress"));
    }
    NARAD_CO_TRY(accept(taken, std::move(batch).value(), options, out));
  }
  co_return ok();
}

// Distributes the result of a read: leased records go to `out`, lost offsets are marked in the
// table, and the remaining records go to the read-ahead buffer.
Result<void> Delivery::Impl::accept(Taken& taken, ReadBatch batch, ConsumeOptions options,
                                    ConsumeResult& out) {
  if (!batch.lost.empty()) skip_lost(std::span(taken.leases).subspan(taken.next), batch.lost);
  const Nanos at = now();
  std::size_t n = 0;  // of the batch
  for (Offset last{0}; !taken.done() && taken.leases[taken.next].offset < batch.next;) {
    if (!out.records.empty() && taken.bytes >= options.bytes_max) break;
    const Lease lease = taken.leases[taken.next];
    if (lease.offset < std::exchange(last, lease.offset)) break;
    if (!table.is_live(at, lease)) {  // lost, or expired during the read
      taken.release_next();
      continue;
    }
    while (n < batch.records.size() && batch.records[n].offset < lease.offset) ++n;
    if (n == batch.records.size() || batch.records[n].offset != lease.offset) {
      return Error(Errc::internal, cat("reading ", to_string(config.partition), ": offset ",
                                       lease.offset, " is neither a record nor lost"));
    }
    hand_out(taken, std::move(batch.records[n++]), out);
  }
  for (const StoredRecord& record : std::span(batch.records).subspan(n)) {
    if (const auto due = wait_of(record)) table.delay(record.offset, *due);
  }
  ahead.put(std::move(batch.records), n);
  return ok();
}

void Delivery::Impl::skip_lost(std::span<const Lease> unread, const std::vector<OffsetRun>& runs) {
  const Nanos at = now();
  const Offset hwm = source->bounds().hwm;
  std::uint64_t lost = 0;
  offer();  // count new records before the ready count drops
  for (const OffsetRun& run : runs) {
    for (const Lease& lease : unread) {
      if (run.begin <= lease.offset && lease.offset < run.end && table.lose(at, lease)) ++lost;
    }
    lost += table.mark_lost(run, hwm);
  }
  if (lost == 0) return;
  counters.corrupt_skipped_total += lost;
  note_unsaved();  // the frontier may have moved
  // Operator: `narad_consumer_corrupt_skipped_total` counts them, and `narad fsck` finds the
  // damaged file. Restore it, or accept the loss.
  NARAD_LOG_ERROR(env.log, "records cannot be read and are skipped",
                  {"topic", config.partition.topic}, {"partition", config.partition.partition},
                  {"records", lost}, {"first", runs.front().begin}, {"end", runs.back().end});
}

void Delivery::Impl::log_dropped() {
  const std::uint64_t dropped = table.dropped_total() - dropped_logged;
  if (dropped == 0) return;
  dropped_logged = table.dropped_total();
  // Operator: Raise the topic's retention, or consume faster. After a restore, the backup may
  // instead have [lacked its oldest segments](operate/fsck.md).
  NARAD_LOG_WARN(env.log, "retention deleted records that no consumer had acked",
                 {"topic", config.partition.topic}, {"partition", config.partition.partition},
                 {"records", dropped}, {"frontier", table.frontier()});
}

// Handles a log that ends below the settled positions. That is a bug in the log's owner, because
// the HWM must not decrease while the log is open. Redelivery is the safe choice, so this discards
// the state above the HWM and stores the result before leasing continues.
Task<Result<void>> Delivery::Impl::go_back_to_hwm() {
  const Offset hwm = source->bounds().hwm;
  // Operator: The disk has lost data. Some messages may be delivered again. Check the disk.
  NARAD_LOG_ERROR(env.log, "the high watermark decreased; acks above it were discarded",
                  {"topic", config.partition.topic}, {"partition", config.partition.partition},
                  {"frontier", table.frontier()}, {"hwm", hwm});
  table.clamp(hwm);
  if (ordered) {
    follow_changes();
    ordered->keys.scan_again();
    ordered->journal.rewrite();
  }
  ahead.clear();
  ids = {};
  went_back = true;
  pending.clear();
  note_unsaved();
  co_return co_await flush_now();
}

Task<bool> Delivery::wait_for_messages(LeaseCaps caps, Deadline deadline) {
  auto self = shared_from_this();
  Impl& me = *impl_;
  Waiters::Ticket ticket(me.env, waiters_);
  for (;;) {
    if (me.closing) co_return false;
    me.caps = caps;
    if (me.ready() > 0) {
      ticket.used();
      co_return true;
    }
    if (!co_await ticket.wait(deadline)) co_return false;
  }
}

Task<bool> Delivery::wait_for_leases(Deadline deadline) {
  auto self = shared_from_this();
  Impl& me = *impl_;
  for (;;) {
    me.table.expire(me.now());
    if (!me.table.has_leases() || me.ordered) co_return true;
    if (me.closing || deadline.passed(me.env)) co_return false;
    co_await me.leases_ended.wait_for(deadline.left(me.env));
  }
}

void Delivery::wake_all() {
  impl_->waiters->wake_all(false);
  if (const auto& topic = impl_->config.topic_waiters) topic->wake_all(false);
}

// ---- settling -----------------------------------------------------------------------------

SettleStatus Delivery::Impl::settle(const Settlement& how, Lease lease, Nanos visibility,
                                    Nanos at) {
  SettleStatus status = SettleStatus::stale;
  if (closing) return status;
  switch (how.mode) {
    case SettleMode::ack:
      status = table.ack(at, lease);
      if (status == SettleStatus::done) {
        ++counters.acked_total;
        note_ack(lease.offset);
      }
      break;
    case SettleMode::extend:
      status = table.extend(at, lease, visibility);
      if (status == SettleStatus::done) ++counters.extended_total;
      if (status == SettleStatus::done && ordered) note_held(lease, visibility);
      break;
    case SettleMode::nack:
      status = table.nack(at, lease, how.delay);
      if (status == SettleStatus::done) ++counters.nacked_total;
      break;
    case SettleMode::release:
      // A node releases what it could not pass on, but a repeat may have reached the client.
      if (!ordered || !ordered->attempts.is_repeated(lease.offset)) status = table.pass(at, lease);
      break;
    case SettleMode::reject:
      status = table.reject(at, lease, how.reason);
      break;
  }
  return status;
}

std::vector<SettleStatus> Delivery::settle_many(Settlement how, const std::vector<Lease>& leases,
                                                Nanos visibility) {
  Impl& me = *impl_;
  std::vector<SettleStatus> out;
  out.reserve(leases.size());
  const Nanos at = me.now();
  for (const Lease& lease : leases) out.push_back(me.settle(how, lease, visibility, at));
  me.offer_and_arm();
  return out;
}

SettleStatus Delivery::ack(Lease lease) {
  const SettleStatus status = impl_->settle(SettleMode::ack, lease, Nanos(0), impl_->now());
  impl_->offer();
  return status;
}

SettleStatus Delivery::extend(Lease lease, Nanos visibility) {
  const SettleStatus status = impl_->settle(SettleMode::extend, lease, visibility, impl_->now());
  impl_->offer_and_arm();
  return status;
}

SettleStatus Delivery::nack(Lease lease) {
  const SettleStatus status = impl_->settle(SettleMode::nack, lease, Nanos(0), impl_->now());
  impl_->offer_and_arm();
  return status;
}

SettleStatus Delivery::settle_late(SettleMode mode, Lease lease, Nanos visibility) {
  Impl& me = *impl_;
  if (me.closing || lease.offset >= me.source->bounds().hwm) return SettleStatus::stale;
  const bool ack = mode == SettleMode::ack;
  if (me.ordered && !ack) return SettleStatus::stale;  // its key may have another holder
  const SettleStatus status = ack ? me.table.ack_late(me.now(), lease.offset)
                                  : me.table.extend_late(me.now(), lease, visibility);
  if (status == SettleStatus::done) {
    ++(ack ? me.counters.acked_total : me.counters.extended_total);
    if (ack) me.note_ack(lease.offset);
  }
  me.offer_and_arm();
  return status;
}

Result<std::uint64_t> Delivery::purge(Offset end) {
  Impl& me = *impl_;
  if (me.closing) return closing_error(me.config.partition);
  const LogBounds bounds = me.source->bounds();
  me.table.advance_to(std::min(bounds.oldest, bounds.hwm));
  const OffsetRun range{me.table.frontier(), std::min(end, bounds.hwm)};
  if (range.begin >= range.end) return std::uint64_t{0};
  const std::uint64_t purged = me.table.purge(range.end);
  me.pending.push_back(range);
  me.counters.unsaved_acks += purged;
  me.counters.discarded_total += purged;
  me.note_unsaved();
  me.offer();
  return purged;
}

bool Delivery::adopt(const ConsumerPositions& positions, const DeliveryHistory& history) {
  Impl& me = *impl_;
  if (me.closing) return false;
  const std::vector<OffsetRun> runs = me.table.adopt(positions, me.source->bounds().hwm);
  me.pending.insert(me.pending.end(), runs.begin(), runs.end());
  const bool takes_counts =
      me.counters.state_unreadable_total > 0 && me.table.is_untouched() && !history.counts.empty();
  if (takes_counts) me.table.restore(me.now(), history);
  if (runs.empty() && !takes_counts) return false;
  me.note_unsaved();
  me.offer_and_arm();
  return true;
}

void Delivery::rewrite() {
  Impl& me = *impl_;
  if (me.closing) return;
  me.must_snapshot = true;
  me.history_stored.reset();
  if (me.history_file_exists && !std::exchange(me.history_unsaved, true))
    me.history_changed.notify_all();
  me.note_unsaved();
}

void Delivery::note_due_time(Offset offset, UnixMillis due) {
  Impl& me = *impl_;
  const std::optional<Nanos> until = me.wait_until(due);
  if (me.closing || !until || offset >= me.source->bounds().hwm) return;
  me.table.delay(offset, *until);
  me.offer_and_arm();
}

std::optional<Offset> Delivery::first_due() {
  Impl& me = *impl_;
  me.table.expire(me.now());
  const LogBounds bounds = me.source->bounds();
  const std::optional<Offset> first = me.table.first_due(bounds.hwm);
  if (!first || *first >= bounds.oldest) return first;
  const Offset retained = me.table.next_unsettled(bounds.oldest);
  return retained < bounds.hwm ? std::optional(retained) : std::nullopt;
}

std::optional<Offset> Delivery::first_ready() {
  Impl& me = *impl_;
  me.table.expire(me.now());
  const LogBounds bounds = me.source->bounds();
  const std::optional<Offset> first = me.table.lowest_free(bounds.hwm);
  return first && *first < bounds.oldest ? first_due() : first;
}

void Delivery::expire_below(Offset end) {
  Impl& me = *impl_;
  if (me.closing || me.table.advance_to(std::min(end, me.source->bounds().hwm)) == 0) return;
  me.log_dropped();
  me.note_unsaved();
  me.offer();
}

bool Delivery::was_acked(Offset offset) const { return impl_->table.was_acked(offset); }

void Delivery::set_retry_rules(RetryRules rules) {
  Impl& me = *impl_;
  if (rules == me.table.rules()) return;
  me.table.set_rules(rules);
  me.offer();
}

ConsumerPositions Delivery::positions() const { return impl_->table.positions(); }

DeliveryHistory Delivery::history(HistoryScope scope) const { return impl_->history(scope); }

StateChanges Delivery::changes() const { return impl_->changes; }

Event& Delivery::state_changed() { return impl_->state_changed; }

void Delivery::note_cursor_stored() {
  ++impl_->changes.cursors;
  impl_->state_changed.notify_all();
}

DeliveryStats Delivery::stats() {
  Impl& me = *impl_;
  me.table.expire(me.now());
  const LogBounds bounds = me.source->bounds();
  DeliveryStats out = me.counters;
  out.in_flight = me.table.in_flight_from(bounds.oldest);
  out.acked_ahead = me.table.acked_ahead();
  out.delayed = me.table.delayed();
  out.exhausted = me.table.exhausted();
  out.dead_lettered_total = me.table.dead_lettered_total();
  out.acked_total -= out.dead_lettered_total;
  out.frontier = me.table.frontier();
  out.lag = bounds.hwm > out.frontier ? bounds.hwm.minus(out.frontier) : 0;
  out.dropped = me.table.dropped_below(std::min(bounds.oldest, bounds.hwm));
  out.dropped_total = me.table.dropped_total();
  return out;
}

// ---- background tasks ---------------------------------------------------------------------

Task<void> Delivery::Impl::watch_commits(Impl& me) {
  for (;;) {
    co_await me.source->committed().wait();
    me.offer();
  }
}

Task<void> Delivery::Impl::expire_leases(Impl& me) {
  for (;;) {
    const std::optional<Nanos> next = me.table.next_expiry();
    me.armed = next.value_or(kNever);
    if (!next) {
      co_await me.lease_added.wait();
    } else if (*next > me.now()) {
      co_await me.lease_added.wait_for(*next - me.now());
    }
    me.table.expire(me.now());
    me.offer();
  }
}

}  // namespace narad::delivery
