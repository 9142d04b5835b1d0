// The part of Delivery that lists records without leasing them.
#include "internal/storage/delivery/delivery_state.h"
#include "internal/storage/delivery/journal/stored_leases.h"

namespace narad::delivery {
namespace {

// A peek returns once it has examined this many records, so that it does not hold up the loop.
constexpr int kPeekStepsMax = 100'000;
// Reads from the object store are slow, and the caller waits only for seconds.
constexpr Nanos kPeekTimeMax = std::chrono::milliseconds(500);
constexpr std::uint32_t kDueTimesBatchRecords = 1024;
constexpr std::uint64_t kDueTimesBatchBytes = 1U << 20U;

// Returns the records that the range selects, without their content.
PeekPage select_records(const LeaseTable& table, Nanos now, const PeekRange& range, Offset end) {
  PeekPage page;
  // The table knows of no other state beyond its positions.
  if (range.state && range.state != MessageState::ready) end = std::min(end, table.position_end());
  Offset at = table.next_unsettled(range.from);
  for (int step = 0; at < end && page.records.size() < range.records_max && step < kPeekStepsMax;
       ++step, at = table.next_unsettled(at.next())) {
    PeekedRecord found = table.describe(now, at);
    if (found.state == range.state.value_or(found.state)) page.records.push_back(std::move(found));
  }
  if (at < end) page.next = at;
  return page;
}

// Tells the table the due times of undelivered records, which it may have lost in a crash or a
// failover. Returns the offset up to which it knows them, from `from` on, when the time is up.
Task<Result<Offset>> read_due_times(DeliveryState& me, Offset from) {
  const Nanos began = me.now();
  const Offset end = me.source->bounds().hwm;
  const auto known = [&me] {
    return std::max(
        {me.due_times_read, me.table.fresh(), me.table.frontier(), me.source->bounds().oldest});
  };
  Offset at = std::max(from, known());
  while (at < end && me.now() - began < kPeekTimeMax) {
    auto batch = co_await me.source->read(at, kDueTimesBatchRecords, kDueTimesBatchBytes);
    if (!batch && me.source->bounds().oldest <= at) co_return batch.error();
    if (batch) {
      for (const StoredRecord& record : batch.value().records) me.note_due_time(record);
      me.offer_and_arm();
      if (at <= known()) me.due_times_read = std::max(me.due_times_read, batch.value().next);
      at = batch.value().next;
    }
    at = std::max(at, known());
  }
  co_return at < end ? at : me.source->bounds().hwm;
}

Task<void> read_inherited_due_times(DeliveryState& me, Deadline deadline) {
  constexpr std::int64_t kClockErrorMs = 2'000;
  while (me.inherited_from && !me.closing && !deadline.passed(me.env)) {
    const LogBounds bounds = me.source->bounds();
    const Offset at = std::max({*me.inherited_from, me.table.fresh(), bounds.oldest, bounds.local});
    if (at >= bounds.hwm) break;
    const auto batch = co_await me.source->read(at, kDueTimesBatchRecords, kDueTimesBatchBytes);
    if (!batch || batch.value().next <= at || me.closing) break;
    me.inherited_from = batch.value().next;
    for (const StoredRecord& record : batch.value().records) {
      me.note_due_time(record);
      if (record.commit_time > me.inherited_until.plus(kClockErrorMs)) me.inherited_from.reset();
    }
    me.offer_and_arm();
    co_await yield(me.env);
  }
}

}  // namespace

void DeliveryState::complete(PeekedRecord& found, StoredRecord record) {
  found.record = std::move(record);
  found.reason = reason_of(found.record.offset);
  const std::optional<Nanos> due = wait_of(found.record);
  if (found.state != MessageState::ready) return;
  if (!due) {
    follow_changes();
    found.behind_key = selector->is_behind_key(found.record);
    return;
  }
  found.state = MessageState::delayed;
  found.wait_ms = static_cast<std::uint64_t>((*due - now()) / std::chrono::milliseconds(1));
}

void Delivery::expect_unknown_due_times(Offset from) {
  state_->inherited_from = std::min(from, state_->inherited_from.value_or(from));
  state_->inherited_until = state_->env.clock.wall_millis();
}

Task<void> Delivery::read_last_due_times(Deadline deadline) {
  // Followers get the stored delays within seconds.
  constexpr std::int64_t kUnstoredMs = 60'000;
  auto self = shared_from_this();
  DeliveryState& me = *state_;
  co_await read_inherited_due_times(me, deadline);
  while (!me.closing && !deadline.passed(me.env)) {
    const LogBounds bounds = me.source->bounds();
    const Offset end = std::min(me.last_due_times_from, bounds.hwm);
    const Offset known = std::max({me.due_times_read, me.table.frontier(), bounds.oldest,
                                   bounds.local, bounds.first_segment});
    if (end <= known) break;
    const Offset begin(end.value() -
                       std::min<std::uint64_t>(end.minus(known), kDueTimesBatchRecords));
    UnixMillis first(INT64_MAX), last(0);
    for (Offset at = begin; at < end;) {
      const auto batch = co_await me.source->read(at, static_cast<std::uint32_t>(end.minus(at)),
                                                  kDueTimesBatchBytes);
      if (!batch || batch.value().next <= at || me.closing) co_return;
      for (const StoredRecord& record : batch.value().records) {
        me.note_due_time(record);
        first = std::min(first, record.commit_time);
        last = std::max(last, record.commit_time);
      }
      at = batch.value().next;
    }
    me.offer_and_arm();
    if (!me.last_committed_at && first <= last) me.last_committed_at = last;
    const bool is_stored = me.last_committed_at && first < me.last_committed_at->plus(-kUnstoredMs);
    me.last_due_times_from = is_stored ? Offset(0) : begin;
    co_await yield(me.env);
  }
}

Task<Result<PeekPage>> Delivery::peek(PeekRange range) {
  auto self = shared_from_this();
  DeliveryState& me = *state_;
  Offset known = me.source->bounds().hwm;
  if (range.state == MessageState::delayed) {
    const auto read = co_await read_due_times(me, range.from);
    if (!read) co_return me.read_error(read.error());
    known = read.value();
  }
  const Nanos began = me.now();
  me.table.expire(began);
  range.from = std::max(range.from, me.source->bounds().oldest);
  PeekPage selected = select_records(me.table, began, range, known);
  if (!selected.next && known < me.source->bounds().hwm) selected.next = known;

  if (me.config.ordered && !selected.records.empty()) {
    // If this fails, a record may not be known to wait for its key.
    (void)co_await read_keys(selected.records.back().record.offset, KeyReader::observer,
                             Deadline::after(me.env, kPeekTimeMax / 2));
  }
  PeekPage page{{}, selected.next};
  std::uint64_t bytes = 0;
  for (PeekedRecord& found : selected.records) {
    const Offset offset = found.record.offset;
    const bool is_late = me.now() - began > kPeekTimeMax && &found != &selected.records.front();
    if (bytes >= range.bytes_max || is_late) {
      page.next = offset;
      break;
    }
    auto read = co_await me.source->read(offset, 1, 0);
    if (!read && read.error().code() == Errc::gone) continue;
    if (!read) co_return me.read_error(read.error());
    std::vector<StoredRecord>& records = read.value().records;
    if (records.empty() || records.front().offset != offset) continue;  // unreadable
    me.complete(found, std::move(records.front()));
    bytes += found.record.bytes();
    if (found.state == range.state.value_or(found.state)) page.records.push_back(std::move(found));
  }
  co_return page;
}

}  // namespace narad::delivery
