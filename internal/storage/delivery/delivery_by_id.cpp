// The part of Delivery that finds records by their ids, and deletes or reschedules them.
#include "internal/core/model/messages/attributes.h"
#include "internal/storage/delivery/delivery_state.h"

namespace narad::delivery {
namespace {

constexpr Nanos kSearchTime = std::chrono::seconds(1);

bool is_full(const PeekPage& page, const IdSearch& search) {
  std::uint64_t bytes = 0;
  for (const PeekedRecord& found : page.records) bytes += found.record.bytes();
  return page.records.size() >= search.records_max || bytes >= search.bytes_max;
}

Error refusal_of(RescheduleStatus status) {
  if (status == RescheduleStatus::leased) return message_is_leased();
  if (status == RescheduleStatus::exhausted) return message_is_exhausted();
  return Error(Errc::unavailable,
               cat(kDelayedMessagesMax,
                   " messages of the partition wait or were rescheduled, which is the limit"));
}

// Changes nothing unless it returns `done`.
RescheduleStatus reschedule_record(LeaseTable& table, Nanos now, Offset offset,
                                   const MessageChange& change) {
  const Nanos due = now + *change.delay;
  const auto held = table.held(offset);
  if (!held || !change.force) return table.reschedule(now, offset, due);
  // The limit was lowered during the lease, whose end would make the record a dead letter.
  if (const std::uint32_t limit = table.rules().deliveries_max;
      limit != 0 && held->lease.deliveries > limit)
    return RescheduleStatus::exhausted;
  if (table.snooze(now, held->lease, due) != SettleStatus::done) return RescheduleStatus::too_many;
  if (due <= now) (void)table.reschedule(now, offset, due);  // it is ready in any case
  return RescheduleStatus::done;
}

// Adds the wanted records of a read that began at `from` to the page. Returns where to go on.
Offset take_matches(DeliveryState& me, Offset from, ReadBatch batch, const IdSearch& search,
                    PeekPage& page) {
  const Nanos at = me.now();
  me.table.expire(at);
  IdSummary summary;
  for (StoredRecord& record : batch.records) {
    summary.add(record.id, record.bytes());
    record.id = record.id_at(Incarnation(me.config.identity), me.config.partition.partition);
    if (!std::ranges::binary_search(search.ids, record.id) || record.offset >= search.end ||
        me.table.next_unsettled(record.offset) != record.offset)
      continue;
    if (is_full(page, search)) return record.offset;
    PeekedRecord& found = page.records.emplace_back(me.table.describe(at, record.offset));
    me.complete(found, std::move(record));
    if (search.with_content) continue;
    MessageAttributes kept;
    kept.origins = decode_attributes(found.record.attributes).origins;
    found.record = {found.record.offset, found.record.commit_time, {}, {},
                    found.record.id,     encode_attributes(kept)};
  }
  // Damaged records may yet be repaired.
  if (batch.lost.empty()) me.ids.add({from, batch.next}, summary);
  return batch.next;
}

}  // namespace

void Delivery::note_committed(OffsetRun records, const IdSummary& ids) {
  DeliveryState& me = *state_;
  me.ids.forget_below(std::max(me.table.frontier(), me.source->bounds().oldest));
  me.ids.add(records, ids);
}

Task<Result<PeekPage>> Delivery::search(IdSearch search, Turns& turns) {
  auto self = shared_from_this();
  DeliveryState& me = *state_;
  const Deadline until = Deadline::after(me.env, kSearchTime);
  const IdIndex::Wanted wanted(search.ids);
  std::ranges::sort(search.ids);
  search.end = std::min(search.end, me.source->bounds().hwm);
  PeekPage page;
  for (Offset at = search.from;;) {
    at = me.table.next_unsettled(std::max(at, me.source->bounds().oldest));
    const OffsetRun run = me.ids.next_to_read(at, wanted);
    if (run.begin >= search.end) co_return page;
    if (std::exchange(at, run.begin) != run.begin) continue;
    if (until.passed(me.env) || is_full(page, search)) {
      page.next = at;
      co_return page;
    }
    // No turn is held while the object store is asked.
    if (const Result<void> fetched = co_await me.source->prefetch(at, until); !fetched) {
      if (fetched.error().code() != Errc::busy) co_return fetched.error();
      page.next = at;
      co_return page;
    }
    const std::uint64_t count =
        std::min<std::uint64_t>(std::min(run.end, search.end).minus(at), kIdRangeRecords);
    const Mutex::Guard turn = co_await turns.take();
    auto read = co_await me.source->read(at, static_cast<std::uint32_t>(count), kIdRangeBytes);
    if (!read && read.error().code() == Errc::gone && me.source->bounds().oldest > at) continue;
    if (!read) co_return me.read_error(read.error());
    if (read.value().next <= at) co_return Error(Errc::internal, "a search made no progress");
    at = take_matches(me, at, std::move(read).value(), search, page);
    // A read from memory does not suspend.
    co_await yield(me.env);
  }
}

Result<std::uint64_t> Delivery::change(const MessageChange& change) {
  DeliveryState& me = *state_;
  if (me.closing) return Error(Errc::unavailable, "the partition is closing; try again");
  const Nanos now = me.now();
  ++me.changes_made;
  std::uint64_t changed = 0;
  std::optional<Error> refusal;
  me.table.expire(now);
  me.offer();
  for (const Offset offset : change.offsets) {
    if (change.delay) {
      const RescheduleStatus status = reschedule_record(me.table, now, offset, change);
      if (status != RescheduleStatus::done) {
        if (status != RescheduleStatus::settled) refusal = refusal_of(status);
        continue;
      }
      ++changed;
    } else if (me.table.discard(now, offset)) {
      ++changed;
      ++me.counters.discarded_total;
      me.acks.add({offset, offset.next()}, 1);
      me.reasons.erase({offset, offset.next()});
    }
    me.stored_leases->note_changed(offset);
  }
  // The history is written and copied as a whole, which would cost more the more records wait.
  me.history_version = me.table.history_version();
  me.offer_and_arm();
  if (refusal) return *refusal;
  return changed;
}

bool Delivery::is_unsettled_and_not_rescheduled(Offset offset) const {
  return state_->table.next_unsettled(offset) == offset && !state_->table.is_rescheduled(offset);
}

bool Delivery::is_leased(Offset offset) const {
  return !state_->table.is_settled(offset) &&
         state_->table.describe(state_->now(), offset).state == MessageState::leased;
}

std::uint64_t Delivery::changes_made() const { return state_->changes_made; }

bool Delivery::has_unconfirmed_changes() const {
  return state_->changes_confirmed < state_->changes_made;
}

void Delivery::confirm_changes(std::uint64_t made) {
  state_->changes_confirmed = std::max(state_->changes_confirmed, made);
}

Nanos Delivery::longest_wait() {
  const Nanos now = state_->now();
  return std::max(state_->table.last_due().value_or(now), now) - now;
}

}  // namespace narad::delivery
