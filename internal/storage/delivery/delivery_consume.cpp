// The part of Delivery that leases records and reads them for a consumer.
#include <algorithm>
#include <span>
#include <unordered_set>
#include <utility>

#include "internal/storage/delivery/delivery_state.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::delivery {
namespace {

constexpr std::uint32_t kReadAheadRecords = 256;
constexpr std::uint64_t kReadAheadBytes = 256 * 1024;
// Limit on the attempts of one consume() whose leased records all turn out to be undeliverable.
constexpr int kRoundsMax = 64;

DeliveryLimits limits_of(DeliveryState& me, ReserveOutcome outcome) {
  std::optional<DeliveryLimit> limit;
  if (outcome == ReserveOutcome::cap) limit = DeliveryLimit::in_flight;
  if (outcome == ReserveOutcome::ahead_full) limit = DeliveryLimit::acked_ahead;
  if (outcome == ReserveOutcome::too_many_wait) limit = DeliveryLimit::waiting;
  if (outcome == ReserveOutcome::keeping_order) limit = DeliveryLimit::order;
  return limit && me.table.has_free(me.source->bounds().hwm) ? static_cast<DeliveryLimits>(*limit)
                                                             : 0;
}

// Handles a log that ends below the settled positions. That is a bug in the log's owner, because
// the HWM must not decrease while the log is open. Redelivery is the safe choice, so this discards
// the state above the HWM and stores the result before leasing continues.
Task<Result<void>> go_back_to_hwm(DeliveryState& me) {
  const Offset hwm = me.source->bounds().hwm;
  // Operator: The disk has lost data. Some messages may be delivered again. Check the disk.
  NARAD_LOG_ERROR(me.env.log, "the high watermark decreased; acks above it were discarded",
                  {"topic", me.config.partition.topic},
                  {"partition", me.config.partition.partition}, {"frontier", me.table.frontier()},
                  {"hwm", hwm});
  me.table.clamp(hwm);
  me.follow_changes();
  me.selector->forget_log();
  if (me.stored_leases->journal().is_in_use()) me.stored_leases->journal().rewrite();
  me.ahead.clear();
  me.ids = {};
  me.reasons.erase({hwm, Offset(UINT64_MAX)});
  me.acks.rewrite();
  me.note_change();
  co_return co_await me.acks.flush();
}

// One call of consume(). Its destructor releases the leases that the caller does not get.
class ConsumeCall {
 public:
  ConsumeCall(DeliveryState& me, const ConsumeOptions& options)
      : me_(me), options_(options), stored_(options.exhausted ? nullptr : me.committed_leases) {
    ++me_.calls;
  }
  ConsumeCall(const ConsumeCall&) = delete;
  ~ConsumeCall();

  // `self` keeps the state alive.
  static Task<Result<ConsumeResult>> run(std::shared_ptr<Delivery> self, DeliveryState& me,
                                         ConsumeOptions options);

 private:
  ReserveOutcome select();
  Task<Result<void>> read_selected();
  Result<void> accept(ReadBatch batch);
  void take_from_memory();
  void hand_out(StoredRecord record);
  void keep_prefixes();
  ConsumeResult finish();

  bool done() const { return next_ == selected_.leases.size(); }
  bool is_full() const { return !out_.records.empty() && bytes_ >= options_.bytes_max; }
  Lease upcoming() const { return selected_.leases[next_]; }
  void release(Lease lease);
  void release_next() { release(selected_.leases[next_++]); }
  void release_rest();

  DeliveryState& me_;
  const ConsumeOptions& options_;
  CommittedLeases* const stored_;  // null unless these leases are committed first
  Selection selected_;
  std::size_t next_ = 0;     // earlier leases are in the result, or lost
  std::uint64_t bytes_ = 0;  // of the records in the result
  std::size_t taken_ = 0;    // in all rounds
  ConsumeResult out_;
  bool returned_ = false;  // the caller gets the result
};

ConsumeCall::~ConsumeCall() {
  const std::size_t in_result = returned_ ? 0 : next_;
  // A consume that could not even try must wake nobody, or waiting ones would poll without end.
  if (!selected_.leases.empty()) release_rest();
  for (std::size_t n = in_result; n-- > 0;) release(selected_.leases[n]);
  if (in_result > 0) me_.offer_and_arm();
  if (--me_.calls == 0) me_.call_ended.notify_all();
}

// No consumer has seen the lease, so it is not a delivery even if it has expired.
void ConsumeCall::release(Lease lease) {
  if (me_.table.release(me_.now(), lease) == SettleStatus::stale && !options_.exhausted) {
    me_.table.discount(lease);
  }
}

// Goes backwards, so that the first of them is next.
void ConsumeCall::release_rest() {
  for (std::size_t n = selected_.leases.size(); n-- > next_;) release(selected_.leases[n]);
  next_ = selected_.leases.size();
  me_.offer_and_arm();
}

Task<Result<ConsumeResult>> ConsumeCall::run(std::shared_ptr<Delivery> self, DeliveryState& me,
                                             ConsumeOptions options) {
  if (me.closing) co_return me.closing_error();
  me.caps = options.caps;
  ConsumeCall call(me, options);
  ConsumeResult& out = call.out_;
  if (options.attempt.repeats) {
    if (call.stored_ == nullptr) co_return ConsumeResult();
    co_return co_await call.stored_->repeat_attempt(options);
  }
  // Retry if every leased record proved unreadable or not due, or its lease expired during the
  // read.
  for (int round = 0; out.records.empty() && round < kRoundsMax; ++round) {
    if (call.stored_ != nullptr) {
      NARAD_CO_TRY(
          co_await call.stored_->journal().ready(Deadline::after(me.env, kLeaseCommitTimeout)));
    }
    if (!options.exhausted && me.selector->needs_preparing()) {
      NARAD_CO_TRY(co_await me.selector->prepare(options.records_max));
    }
    if (me.closing) co_return me.closing_error();
    NARAD_CO_TRY(const bool may_lease, options.ask_gate());
    if (!may_lease) break;
    if (me.source->bounds().hwm < me.table.position_end()) {
      NARAD_CO_TRY(co_await go_back_to_hwm(me));
    }
    out.outcome = call.select();
    if (call.selected_.leases.empty() && call.selected_.obstacle)
      co_return *call.selected_.obstacle;
    if (out.outcome != ReserveOutcome::leased) break;
    const Result<void> read = co_await call.read_selected();
    if (!read && out.records.empty()) co_return read.error();
    if (me.closing) co_return me.closing_error();
    call.release_rest();
    if (!call.selected_.keys.empty()) call.keep_prefixes();
    if (out.records.empty()) out.outcome = ReserveOutcome::all_reserved;
    // Records may remain when the attempts run out, so make offer() wake waiters again.
    if (round + 1 == kRoundsMax) me.offered = 0;
  }
  // The gate refuses a sealed partition, but a seal may have come during the read. The final entry
  // must have exactly the leases that consumers get.
  if (me.stored_leases->is_sealed() && !options.exhausted &&
      out.records.size() != (call.stored_ != nullptr ? call.taken_ : 0))
    co_return Error(Errc::not_owner, "the partition is changing its owner");
  if (call.stored_ != nullptr && call.taken_ > 0) {
    NARAD_CO_TRY(co_await call.stored_->grant(out.records));
  }
  co_return call.finish();
}

ReserveOutcome ConsumeCall::select() {
  selected_ = {};
  next_ = 0;
  me_.caps = options_.caps;  // another call may have changed them meanwhile
  me_.offer();               // count new records first, because their leases would hide them
  me_.table.lease_for(options_.call, options_.holder);
  const ReserveOutcome outcome =
      options_.exhausted
          ? me_.table.reserve_exhausted(me_.now(), me_.source->bounds(), options_.visibility,
                                        options_.records_max, selected_.leases)
          : me_.selector->select(options_, selected_);
  if (stored_ != nullptr) stored_->note_taken(selected_.leases, options_);
  taken_ += selected_.leases.size();
  if (stored_ != nullptr && options_.stranded != nullptr)
    options_.stranded->insert(options_.stranded->end(), selected_.leases.begin(),
                              selected_.leases.end());
  me_.log_dropped();
  me_.offer_and_arm();
  return outcome;
}

// Adds the record of the next lease to the result, unless it is not due. The table's due times only
// save reads: they may be lost, and the record itself decides, unless it was rescheduled.
void ConsumeCall::hand_out(StoredRecord record) {
  const Lease lease = upcoming();
  // A record that has been delivered is due, whatever the clock says now.
  if (!record.attributes.empty() && !options_.exhausted && lease.deliveries == 1) {
    if (const auto due = me_.wait_of(record)) {
      if (me_.table.postpone(me_.now(), lease, *due) == SettleStatus::stale)
        me_.table.discount(lease);
      ++next_;
      return;
    }
  }
  bytes_ += record.bytes();
  out_.records.push_back(LeasedRecord{std::move(record), lease.nonce, lease.deliveries});
  out_.records.back().uncounted = me_.table.uncounted(lease.offset);
  if (const std::string* reason =
          options_.exhausted ? me_.table.rejection(lease.offset) : nullptr) {
    out_.records.back().rejection = *reason;
  }
  if (options_.exhausted) out_.records.back().nack_reason = me_.reasons.find(lease.offset);
  ++next_;
}

void ConsumeCall::take_from_memory() {
  while (!done() && !is_full()) {
    auto record = me_.ahead.take(upcoming().offset);
    if (!record) return;
    hand_out(std::move(*record));
  }
}

// Fills the result with the leased records, from the read-ahead buffer or the log. Stops at
// bytes_max, keeping the remaining leases. Only one read runs per partition at a time, because a
// concurrent caller usually finds its records in that read's result.
Task<Result<void>> ConsumeCall::read_selected() {
  out_.records.reserve(selected_.leases.size());
  take_from_memory();
  if (done()) co_return ok();

  auto lock = co_await me_.read_lock.lock();
  while (!done()) {
    // Skip leases that expired while waiting: another consumer may hold those records.
    while (!done() && !me_.table.is_live(me_.now(), upcoming())) release_next();
    take_from_memory();
    if (done() || is_full()) break;

    const Offset from = upcoming().offset;
    // Other leases would expire while this call holds the lock and waits for the object store.
    NARAD_CO_TRY(me_.try_prefetch(from));
    std::uint32_t run = 1;
    while (next_ + run < selected_.leases.size() &&
           selected_.leases[next_ + run].offset == from.plus(run)) {
      ++run;
    }
    std::uint32_t records_max = run;
    std::uint64_t bytes_max = options_.bytes_max - bytes_;
    if (from.plus(run) == me_.table.fresh() && me_.ahead.has_capacity(kReadAheadBytes)) {
      records_max = std::max(records_max, kReadAheadRecords);
      bytes_max = std::max(bytes_max, kReadAheadBytes);
    }
    auto batch = co_await me_.source->read(from, records_max, bytes_max);
    if (!batch) {
      if (batch.error().code() == Errc::gone && me_.source->bounds().oldest > from) {
        // Retention deleted the records. The next reserve() advances the frontier.
        while (!done() && upcoming().offset < me_.source->bounds().oldest) {
          release_next();
        }
        continue;
      }
      co_return me_.read_error(batch.error());
    }
    if (batch.value().next <= from) {
      co_return Error(Errc::internal, cat("reading ", to_string(me_.config.partition),
                                          " at offset ", from, " made no progress"));
    }
    NARAD_CO_TRY(accept(std::move(batch).value()));
  }
  co_return ok();
}

// Distributes what a read has returned: leased records go to the result, lost offsets are marked in
// the table, and the remaining records go to the read-ahead buffer.
Result<void> ConsumeCall::accept(ReadBatch batch) {
  if (!batch.lost.empty()) me_.skip_lost(std::span(selected_.leases).subspan(next_), batch.lost);
  me_.skip_absent(batch.absent);
  const Nanos at = me_.now();
  std::size_t n = 0;  // of the batch
  for (Offset last{0}; !done() && upcoming().offset < batch.next;) {
    if (is_full()) break;
    const Lease lease = upcoming();
    if (lease.offset < std::exchange(last, lease.offset)) break;
    if (!me_.table.is_live(at, lease)) {  // lost, absent, or expired during the read
      release_next();
      continue;
    }
    while (n < batch.records.size() && batch.records[n].offset < lease.offset) ++n;
    if (n == batch.records.size() || batch.records[n].offset != lease.offset) {
      return Error(Errc::internal, cat("reading ", to_string(me_.config.partition), ": offset ",
                                       lease.offset, " is neither a record nor lost"));
    }
    hand_out(std::move(batch.records[n++]));
  }
  for (const StoredRecord& record : std::span(batch.records).subspan(n)) me_.note_due_time(record);
  me_.ahead.put(std::move(batch.records), n);
  return ok();
}

// Takes out of the result whatever follows a record of its key that is not in it.
void ConsumeCall::keep_prefixes() {
  std::unordered_set<std::uint64_t> interrupted;
  std::vector<LeasedRecord> read = std::exchange(out_.records, {});
  out_.records.reserve(read.size());
  auto record = read.begin();
  for (std::size_t i = 0; i < selected_.leases.size(); ++i) {
    const Lease lease = selected_.leases[i];
    const std::uint64_t key = selected_.keys[i];
    const bool was_read = record != read.end() && record->record.offset == lease.offset;
    if (was_read && !interrupted.contains(key) && me_.table.is_live(me_.now(), lease)) {
      out_.records.push_back(std::move(*record));
    } else {
      interrupted.insert(key);
      if (was_read) release(lease);
    }
    if (was_read) ++record;
  }
  me_.offer_and_arm();
}

ConsumeResult ConsumeCall::finish() {
  returned_ = true;
  if (options_.exhausted) return std::move(out_);
  const auto by_offset = [](const LeasedRecord& leased) { return leased.record.offset; };
  if (!selected_.keeps_order && !std::ranges::is_sorted(out_.records, {}, by_offset))
    std::ranges::sort(out_.records, {}, by_offset);
  out_.limits = limits_of(me_, out_.outcome) | selected_.limits;
  for (const LeasedRecord& leased : out_.records) {
    me_.stored_leases->note_granted({leased.record.offset, leased.nonce});
    me_.counters.delivered_bytes_total += leased.record.payload.size();
  }
  me_.counters.delivered_total += out_.records.size();
  return std::move(out_);
}

}  // namespace

Task<Result<ConsumeResult>> Delivery::consume(ConsumeOptions options) {
  NARAD_ASSERT(options.records_max > 0);
  return ConsumeCall::run(shared_from_this(), *state_, std::move(options));
}

}  // namespace narad::delivery
