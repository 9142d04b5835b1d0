#include "internal/storage/delivery/delivery_state.h"

#include <algorithm>
#include <utility>

#include "internal/core/model/messages/attributes.h"
#include "pkg/base/text.h"

namespace narad::delivery {
namespace {

// Waiters poll again after this time even if the fetch has not ended.
constexpr Nanos kFetchWait = std::chrono::seconds(1);

Task<void> announce_fetch(DeliveryState& me, Offset offset) {
  (void)co_await me.source->prefetch(offset, Deadline::after(me.env, kFetchWait));
  me.fetching.erase(offset);
  me.fetch_ended.notify_all();
  me.waiters->wake_all(true);
  if (me.config.topic_waiters) me.config.topic_waiters->wake_all(true);
}

}  // namespace

Error DeliveryState::closing_error() const {
  return Error(Errc::unavailable,
               cat(to_string(config.partition), " is closing on this node; try again"));
}

Error DeliveryState::read_error(const Error& why) const {
  return why.with_context(cat("reading ", to_string(config.partition)));
}

// ---- waking -------------------------------------------------------------------------------

void DeliveryState::offer() {
  follow_changes();
  if (!table.has_leases()) leases_ended.notify_all();
  if (std::exchange(history_version, table.history_version()) != table.history_version()) {
    note_change();
    history.note_unsaved();
    if (std::exchange(exhausted_total, table.exhausted_total()) != table.exhausted_total() &&
        config.on_exhausted)
      config.on_exhausted();
  }
  const bool topic_waits = config.topic_waiters && config.topic_waiters->wanted();
  if (!topic_waits && waiters->size() == 0) {
    offered = 0;  // a new waiter polls before it waits
    return;
  }
  const std::uint64_t count = selector->ready();
  const std::uint64_t more = count - std::min(count, offered);
  offered = count;
  waiters->wake(more);
  if (topic_waits) config.topic_waiters->wake(more, config.partition.partition);
}

void DeliveryState::offer_and_arm() {
  offer();
  if (auto next = next_timer(); next && *next < armed) lease_added.notify_all();
}

std::optional<Nanos> DeliveryState::next_timer() {
  const std::optional<Nanos> expiry = table.next_expiry(), timer = selector->next_timer();
  return expiry && timer ? std::min(expiry, timer) : std::max(expiry, timer);
}

void DeliveryState::follow_changes() {
  stored_leases->follow(table_changes);
  selector->follow(table_changes);
  table_changes.clear();
}

Result<void> DeliveryState::try_prefetch(Offset offset) {
  Result<void> fetched = source->try_prefetch(offset);
  if (!fetched && fetched.error().code() == Errc::busy && !closing &&
      fetching.insert(offset).second)
    tasks.spawn("delivery: announce a fetch", announce_fetch(*this, offset));
  return fetched;
}

// ---- settling -----------------------------------------------------------------------------

SettleStatus DeliveryState::settle(const Settlement& how, Lease lease, Nanos visibility, Nanos at) {
  SettleStatus status = SettleStatus::stale;
  if (closing) return status;
  // Only an extend that names its length may shorten a lease.
  if (how.mode == SettleMode::extend && !how.visibility) {
    if (const auto held = table.held(lease.offset))
      visibility = std::max(visibility, held->expiry - at);
  }
  if (how.mode != SettleMode::ack)
    stored_leases->note_settling(lease, how.mode == SettleMode::extend ? at + visibility : at);
  switch (how.mode) {
    case SettleMode::ack:
      status = table.ack(at, lease);
      if (status == SettleStatus::done) {
        ++counters.acked_total;
        note_settled({lease.offset, lease.offset.next()}, 1);
      }
      break;
    case SettleMode::extend:
      status = table.extend(at, lease, visibility);
      if (status == SettleStatus::done) ++counters.extended_total;
      break;
    case SettleMode::nack:
      status = table.nack(at, lease, how.delay);
      if (status != SettleStatus::done) break;
      ++counters.nacked_total;
      if (!how.reason.empty()) reasons.put(lease.offset, how.reason);
      break;
    case SettleMode::release:
      if (how.delay) return table.snooze(at, lease, at + *how.delay);
      // A node releases what it could not pass on, but a repeat may have reached the client.
      if (committed_leases == nullptr || !committed_leases->was_repeated(lease.offset))
        status = table.pass(at, lease);
      break;
    case SettleMode::reject:
      status = table.reject(at, lease, how.reason);
      break;
  }
  return status;
}

SettleStatus DeliveryState::set_lease_length(Lease lease, Nanos length) {
  Settlement how(SettleMode::extend);
  how.visibility = std::chrono::ceil<std::chrono::milliseconds>(length);
  return settle(how, lease, length, now());
}

void DeliveryState::note_settled(OffsetRun records, std::uint64_t count) {
  if (!reasons.empty()) reasons.erase(records);
  note_change();
  acks.add(records, count);
}

std::string_view DeliveryState::reason_of(Offset offset) const {
  const std::string* rejection = table.rejection(offset);
  return rejection != nullptr && !rejection->empty() ? *rejection : reasons.find(offset);
}

void DeliveryState::note_positions() {
  reasons.erase({Offset(0), table.frontier()});
  note_change();
  acks.note_unsaved();
}

void DeliveryState::note_change() {
  ++changes.consumers;
  state_changed.notify_all();
}

bool DeliveryState::adopt(const ConsumerPositions& positions) {
  const std::vector<OffsetRun> runs = table.adopt(positions, source->bounds().hwm);
  for (const OffsetRun& run : runs) note_settled(run, 0);
  return !runs.empty();
}

void DeliveryState::skip_absent(const std::vector<OffsetRun>& runs) {
  if (runs.empty()) return;
  for (const OffsetRun& run : table.settle_absent(runs, source->bounds().hwm)) note_settled(run, 0);
}

void DeliveryState::follow_absent() {
  if (closing) return;
  // A position that was lost or is outdated must not make freed records count as expired.
  if (const Offset settled = source->bounds().settled_below; settled > table.frontier())
    skip_absent({{table.frontier(), settled}});
  skip_absent(source->take_absent());
}

void DeliveryState::skip_lost(std::span<const Lease> unread, const std::vector<OffsetRun>& runs) {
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
  note_positions();
  // Operator: `narad_consumer_corrupt_skipped_total` counts them, and `narad fsck` finds the
  // damaged file. Restore it, or accept the loss.
  NARAD_LOG_ERROR(env.log, "records cannot be read and are skipped",
                  {"topic", config.partition.topic}, {"partition", config.partition.partition},
                  {"records", lost}, {"first", runs.front().begin}, {"end", runs.back().end});
}

void DeliveryState::log_dropped() {
  const std::uint64_t dropped = table.dropped_total() - dropped_total;
  if (dropped == 0) return;
  dropped_total = table.dropped_total();
  reasons.erase({Offset(0), table.frontier()});
  // Operator: Raise the topic's retention, or consume faster. After a restore, the backup may
  // instead have [lacked its oldest segments](operate/fsck.md).
  NARAD_LOG_WARN(env.log, "retention deleted records that no consumer had acked",
                 {"topic", config.partition.topic}, {"partition", config.partition.partition},
                 {"records", dropped}, {"frontier", table.frontier()});
}

// ---- due times ----------------------------------------------------------------------------

void DeliveryState::follow_clock() {
  const bool trusted = source->clock_is_trusted();
  history.steps().follow(history.now(), trusted);
  stored_leases->follow_clock(trusted);
  if (table.delayed() == 0) return;
  // A file from before a step of the clock has the right time, and stays until the clock is
  // trusted.
  if (closing || (trusted ? !history.is_misdated() : history.is_misdated() || !history.is_old()))
    return;
  history.rewrite();
  note_change();
}

std::optional<Nanos> DeliveryState::wait_until(std::optional<UnixMillis> due) {
  if (!due) return std::nullopt;
  const UnixMillis wall = env.clock.wall_millis();
  if (*due <= wall) return std::nullopt;
  // Nothing follows the clock while no record waits. An earlier step must not shorten this wait.
  if (table.delayed() == 0) history.steps().follow(history.now(), source->clock_is_trusted());
  history.steps().note({now(), std::chrono::milliseconds(wall.value())});
  return now() + std::min(std::chrono::milliseconds(due->minus(wall)), kMessageDelayMax);
}

std::optional<Nanos> DeliveryState::wait_of(const StoredRecord& record) {
  if (record.attributes.empty() || table.is_rescheduled(record.offset)) return std::nullopt;
  // Most records have no delay or are due, and need no corrected commit time.
  if (!wait_until(due_time(record.attributes, record.commit_time))) return std::nullopt;
  const UnixMillis committed = source->committed_at(record);
  if (committed != record.commit_time) history.steps().note_slow();
  return wait_until(due_time(record.attributes, committed));
}

void DeliveryState::note_due_time(const StoredRecord& record) {
  if (const auto due = wait_of(record)) table.delay(record.offset, *due);
}

}  // namespace narad::delivery
