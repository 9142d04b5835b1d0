// The parts of LeaseTable that describe its state, restore it from a description, and check it.
#include <algorithm>

#include "internal/core/model/messages/attributes.h"
#include "internal/core/model/queues/receipt.h"
#include "internal/storage/delivery/leases.h"
#include "pkg/base/assert.h"

namespace narad::delivery {
namespace {

// A wait of this length tells the next owner that the record's age does not count from its commit.
constexpr int kEndedWaitMs = 1;

}  // namespace

bool LeaseTable::restore(Nanos now, const DeliveryHistory& history, bool first_delays) {
  bool any = false;
  add_known_acks(history.acked);
  for (const DeliveryCount& count : history.counts) {
    if (is_settled(count.offset)) continue;
    const std::uint32_t known = stored_deliveries(count.offset) + uncounted(count.offset);
    const std::uint32_t told = count.deliveries + count.uncounted;
    const bool adds_wait =
        !is_rescheduled(count.offset) && (count.rescheduled || (first_delays && known == 0));
    if (count.rescheduled) rescheduled_.insert(count.offset);
    if (leases_.contains(count.offset) || told < known || (told == known && !adds_wait)) continue;
    any = true;
    withdraw({count.offset, count.offset.next()});
    uncounted_.erase(count.offset);
    if (count.uncounted != 0) uncounted_[count.offset] = count.uncounted;
    const auto& all = history.rejections;
    const auto rejection = std::ranges::lower_bound(all, count.offset, {}, &Rejection::offset);
    if (rejection != all.end() && rejection->offset == count.offset && count.deliveries > 0) {
      rejected_.emplace(count.offset, rejection->reason);
    }
    const Nanos due = now + std::chrono::milliseconds(count.wait_ms);
    put_back(count.offset, count.deliveries, due > now ? std::optional(due) : std::nullopt);
    if (count.ready_ms != 0)
      note_ended_wait(count.offset, now - std::chrono::milliseconds(count.ready_ms));
  }
  return any;
}

void LeaseTable::date_ended_waits(Nanos now, std::vector<DeliveryCount>& counts) const {
  for (DeliveryCount& count : counts) {
    const auto ended = ended_waits_.find(count.offset);
    if (ended == ended_waits_.end() || retry_of(count.offset).value_or(RetryIndex::Entry()).due)
      continue;
    const auto ago =
        std::clamp<Nanos>(now - ended->second, std::chrono::milliseconds(1), kMessageDelayMax);
    count.ready_ms = static_cast<std::uint64_t>(ago / std::chrono::milliseconds(1));
    count.wait_ms = 0;
  }
}

DeliveryHistory LeaseTable::history(Nanos now, HistoryScope scope) const {
  const bool full = scope == HistoryScope::full;
  const std::chrono::milliseconds wait_max = full ? kMessageDelayMax : kRedeliveryDelayMax;
  std::vector<DeliveryCount> leased;  // descending
  for (const auto& [offset, held] : leases_) {
    if (held.deliveries > 1) leased.push_back({offset, held.deliveries - 1, 0});
  }
  std::ranges::sort(leased, std::greater(), &DeliveryCount::offset);
  DeliveryHistory out;
  out.counts.reserve(retries_.size() + leased.size());
  retries_.for_each(kAllOffsets, [&](Offset offset, RetryIndex::Entry entry) {
    for (; !leased.empty() && leased.back().offset < offset; leased.pop_back()) {
      out.counts.push_back(leased.back());
    }
    if (entry.deliveries == 0 && !full) return;
    const Nanos wait = std::clamp<Nanos>(entry.due.value_or(now) - now, Nanos(0), wait_max);
    const bool has_waited =
        !entry.due && !exhausted_.contains(offset) && ended_waits_.contains(offset);
    const auto wait_ms =
        has_waited ? kEndedWaitMs : std::chrono::ceil<std::chrono::milliseconds>(wait).count();
    out.counts.push_back({offset, entry.deliveries, static_cast<std::uint64_t>(wait_ms)});
  });
  out.counts.insert(out.counts.end(), leased.rbegin(), leased.rend());
  if (full) mark_rescheduled(out.counts);
  out.counts.resize(std::min(out.counts.size(), full ? kHistoryCountsMax : kBasicHistoryCountsMax));
  for (const auto& [offset, reason] : rejected_) {
    if (full) out.rejections.push_back({offset, reason});
  }
  out.acked = known_acks();
  return out;
}

void LeaseTable::add_known_acks(const std::vector<OffsetRun>& runs) {
  for (const OffsetRun& run : runs) not_acked_.erase(run);
}

ConsumerPositions LeaseTable::settled() const {
  if (lost_.empty()) return positions();
  OffsetSet both = acked_;
  for (const OffsetRun& run : lost_.runs()) both.insert(run);
  return {frontier_, both.runs()};
}

std::vector<OffsetRun> LeaseTable::known_acks() const {
  OffsetSet acked;
  for (const OffsetRun& run : acked_.runs(kHistoryRunsMax)) acked.insert(run);
  if (frontier_ > Offset(0)) acked.insert({Offset(0), frontier_});
  for (const OffsetRun& run : not_acked_.runs()) acked.erase(run);
  return acked.runs(kHistoryRunsMax);
}

std::vector<std::pair<Lease, Nanos>> LeaseTable::consumer_leases() const {
  std::vector<std::pair<Lease, Nanos>> all;
  for (const auto& [offset, held] : leases_) {
    if (held.deliveries > 0)
      all.emplace_back(Lease{offset, held.nonce, held.deliveries}, held.expiry);
  }
  std::ranges::sort(all, {}, [](const auto& item) { return item.first.offset; });
  return all;
}

std::vector<std::pair<Offset, Nanos>> LeaseTable::first_delays() const {
  std::vector<std::pair<Offset, Nanos>> all;
  retries_.for_each(kAllOffsets, [&](Offset offset, RetryIndex::Entry entry) {
    if (entry.due && entry.deliveries == 0 && !is_rescheduled(offset))
      all.emplace_back(offset, *entry.due);
  });
  return all;
}

void LeaseTable::add_uncounted(std::vector<DeliveryCount>& counts) const {
  if (uncounted_.empty()) return;
  std::size_t room = kHistoryCountsMax - counts.size();
  std::vector<DeliveryCount> merged;
  auto next = counts.begin();
  for (const auto& [offset, receives] : uncounted_) {
    while (next != counts.end() && next->offset <= offset) merged.push_back(*next++);
    if (merged.empty() || merged.back().offset != offset) {
      if (room == 0 || is_settled(offset)) continue;
      --room;
      merged.push_back({offset, 0, 0});
    }
    merged.back().uncounted = receives;
  }
  merged.insert(merged.end(), next, counts.end());
  counts = std::move(merged);
}

void LeaseTable::mark_rescheduled(std::vector<DeliveryCount>& counts) const {
  if (rescheduled_.empty()) return;
  std::vector<DeliveryCount> merged;
  auto next = counts.begin();
  for (const OffsetRun& run : rescheduled_.runs()) {
    for (Offset at = next_unsettled(run.begin); at < run.end; at = next_unsettled(at.next())) {
      while (next != counts.end() && next->offset <= at) merged.push_back(*next++);
      if (merged.empty() || merged.back().offset != at) merged.push_back({at, 0, 0});
      merged.back().rescheduled = true;
    }
  }
  merged.insert(merged.end(), next, counts.end());
  counts = std::move(merged);
}

PeekedRecord LeaseTable::describe(Nanos now, Offset offset) const {
  PeekedRecord out;
  out.record.offset = offset;
  const RetryIndex::Entry entry = retries_.find(offset).value_or(RetryIndex::Entry());
  out.deliveries = entry.deliveries;
  Nanos until = now;
  if (exhausted_.contains(offset)) {
    out.state = MessageState::exhausted;
  } else if (const auto held = leases_.find(offset); held != leases_.end()) {
    out.state = MessageState::leased;
    out.deliveries = held->second.deliveries;
    out.holder = holders_.find(held->second.marks.holder);
    until = now + time_left(now, held->second.expiry);
  } else if (entry.due) {
    out.state = MessageState::delayed;
    until = *entry.due;
  }
  const auto wait = std::chrono::ceil<std::chrono::milliseconds>(until - now);
  out.wait_ms = static_cast<std::uint64_t>(wait.count());
  return out;
}

OffsetSet LeaseTable::untouched_in(OffsetRun range) const {
  OffsetSet untouched;
  range.begin = std::max(range.begin, frontier_);
  for (const OffsetRun& unacked : acked_.gaps_in(range)) {
    for (const OffsetRun& run : lost_.gaps_in(unacked)) untouched.insert(run);
  }
  if (range.begin < fresh_) {
    for (const Offset leased : leased_in(range)) untouched.erase(leased);
  }
  retries_.for_each(range, [&](Offset offset, RetryIndex::Entry) { untouched.erase(offset); });
  return untouched;
}

LongestDue LeaseTable::longest_due(LogBounds bounds, bool only_ready) const {
  constexpr int kStepsMax = 20'000;
  const auto counts = [&](Offset offset) {
    if (only_ready) return !is_waiting(offset) && !leases_.contains(offset);
    return !retries_.find(offset).value_or(RetryIndex::Entry()).due;
  };
  LongestDue out;
  auto wait = ended_waits_.lower_bound(bounds.oldest);
  for (int step = 0; step < kStepsMax && wait != ended_waits_.end(); ++step, ++wait) {
    if (!is_settled(wait->first) && counts(wait->first))
      out.since = std::min(wait->second, out.since.value_or(wait->second));
  }
  Offset at = next_unsettled(bounds.oldest);
  for (int step = 0; step < 2 * kStepsMax && at < bounds.hwm; ++step) {
    if (counts(at) && !ended_waits_.contains(at)) {
      out.record = at;
      break;
    }
    // Behind many that have waited, the records that were never delivered are the likely ones.
    const Offset next = step == kStepsMax ? std::max(at.next(), fresh_) : at.next();
    at = next_unsettled(retries_.delayed_end(next));
  }
  return out;
}

std::optional<Offset> LeaseTable::first_due(Offset hwm) {
  if (frontier_ >= hwm) return std::nullopt;
  if (!retries_.find(frontier_).value_or(RetryIndex::Entry()).due) return frontier_;
  Offset first = lowest_free(hwm).value_or(hwm);
  if (!exhausted_.empty()) first = std::min(first, exhausted_.first());
  for (const auto& [offset, held] : leases_) first = std::min(first, offset);
  return first < hwm ? std::optional(first) : std::nullopt;
}

void LeaseTable::check_invariants() const {
  NARAD_ASSERT(acked_.invariants_hold());
  NARAD_ASSERT(lost_.invariants_hold());
  const OffsetSet returned = returned_.all();
  NARAD_ASSERT(frontier_ <= fresh_);
  NARAD_ASSERT(!acked_.contains(frontier_), "the frontier is settled");
  NARAD_ASSERT(!lost_.contains(frontier_), "the frontier is settled");
  NARAD_ASSERT(acked_.empty() || acked_.first() > frontier_);
  NARAD_ASSERT(lost_.empty() || lost_.first() > frontier_);
  NARAD_ASSERT(returned.empty() || returned.first() >= frontier_);
  NARAD_ASSERT(returned.empty() || returned.last() < fresh_);
  for (const OffsetRun& run : acked_.runs()) NARAD_ASSERT(lost_.count_in(run) == 0);
  for (const OffsetRun& run : returned.runs()) {
    NARAD_ASSERT(acked_.count_in(run) == 0);
    NARAD_ASSERT(lost_.count_in(run) == 0);
  }
  std::size_t live_slots = 0;
  for (const Slot& slot : slots_) live_slots += slot_is_live(slot) ? 1 : 0;
  NARAD_ASSERT(live_slots >= leases_.size(), "a lease has no slot and would never expire");
  NARAD_ASSERT(slots_.size() <= 2 * leases_.size() + kSpareSlots);
  for (const auto& [offset, held] : leases_) {
    NARAD_ASSERT(frontier_ <= offset);
    const bool consumer = held.deliveries > 0;
    NARAD_ASSERT(consumer ? offset < fresh_ && !retries_.find(offset)
                          : exhausted_.contains(offset));
    NARAD_ASSERT(!acked_.contains(offset));
    NARAD_ASSERT(!lost_.contains(offset));
    NARAD_ASSERT(!returned.contains(offset));
  }
  retries_.check_invariants();
  std::uint64_t exhausted_seen = 0, delayed_known = 0;
  retries_.for_each(kAllOffsets, [&](Offset offset, RetryIndex::Entry entry) {
    const bool exhausted = exhausted_.contains(offset);
    NARAD_ASSERT(!is_settled(offset) && !(entry.due && exhausted));
    NARAD_ASSERT(exhausted == is_exhausted(offset, entry.deliveries) || leases_.contains(offset));
    NARAD_ASSERT(returned.contains(offset) == (offset < fresh_ && !entry.due && !exhausted));
    exhausted_seen += exhausted ? 1 : 0;
    delayed_known += entry.due && offset < fresh_ ? 1 : 0;
  });
  NARAD_ASSERT(exhausted_seen == exhausted_.size());
  for (const auto& [offset, reason] : rejected_) NARAD_ASSERT(stored_deliveries(offset) > 0);
  // Below fresh_ every offset is in exactly one place.
  if (frontier_ < fresh_) {
    const OffsetRun known{frontier_, fresh_};
    NARAD_ASSERT(acked_.count_in(known) + lost_.count_in(known) + returned.size() + delayed_known +
                     exhausted_.count_in(known) + in_flight() ==
                 known.count());
  }
}

}  // namespace narad::delivery
