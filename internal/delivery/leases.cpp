#include "internal/delivery/leases.h"

#include <algorithm>
#include <utility>

#include "pkg/base/assert.h"

namespace narad::delivery {
namespace {
constexpr std::size_t kSpareSlots = 16;
constexpr std::size_t kNotAckedRunsMax = 1024;
}  // namespace

std::string_view to_string(ReserveOutcome outcome) {
  switch (outcome) {
    case ReserveOutcome::leased:
      return "leased";
    case ReserveOutcome::empty:
      return "empty";
    case ReserveOutcome::cap:
      return "cap";
    case ReserveOutcome::ahead_full:
      return "ahead_full";
    case ReserveOutcome::all_reserved:
      return "all_reserved";
  }
  return "unknown";
}

LeaseNonce first_nonce(std::uint64_t random) {
  return LeaseNonce((random & ((std::uint64_t{1} << 62) - 1)) + 1);
}

LeaseTable::LeaseTable(const ConsumerPositions& start, LeaseNonce first_nonce)
    : frontier_(start.frontier), next_nonce_(first_nonce) {
  NARAD_ASSERT(first_nonce.value() >= 1);
  for (const OffsetRun& run : start.acked_ahead) {
    const OffsetRun ahead{std::max(run.begin, frontier_), run.end};
    if (ahead.begin < ahead.end) acked_.insert(ahead);
  }
  fresh_ = frontier_;
  absorb();
  if (frontier_ > Offset(0)) not_acked_.insert({Offset(0), frontier_});
  for (const OffsetRun& run : acked_.runs()) not_acked_.insert(run);
}

// ---- history ------------------------------------------------------------------------------

void LeaseTable::restore(Nanos now, const DeliveryHistory& history) {
  NARAD_ASSERT(leases_.empty() && failed_.empty());
  for (const OffsetRun& run : history.acked) not_acked_.erase(run);
  for (const DeliveryCount& count : history.counts) {
    if (count.offset < frontier_ || acked_.contains(count.offset)) continue;
    const Nanos due = now + std::chrono::milliseconds(count.wait_ms);
    put_back(count.offset, count.deliveries, due > now ? std::optional(due) : std::nullopt);
  }
}

DeliveryHistory LeaseTable::history(Nanos now, LiveLeases live) const {
  DeliveryHistory out;
  for (const auto& [offset, failed] : failed_) {
    const Nanos wait = delayed_.contains(offset) ? std::max(failed.due - now, Nanos(0)) : Nanos(0);
    const auto wait_ms = std::chrono::ceil<std::chrono::milliseconds>(wait).count();
    out.counts.push_back({offset, failed.deliveries, static_cast<std::uint32_t>(wait_ms)});
  }
  const std::uint32_t uncertain = live == LiveLeases::counted ? 0 : 1;
  for (const auto& [offset, held] : leases_) {
    if (held.deliveries > uncertain) out.counts.push_back({offset, held.deliveries - uncertain, 0});
  }
  std::ranges::sort(out.counts, {}, &DeliveryCount::offset);
  if (out.counts.size() > kHistoryCountsMax) out.counts.resize(kHistoryCountsMax);

  OffsetSet acked = acked_;
  if (frontier_ > Offset(0)) acked.insert({Offset(0), frontier_});
  for (const OffsetRun& run : not_acked_.runs()) acked.erase(run);
  while (acked.run_count() > kHistoryRunsMax) acked.erase(acked.first_run());
  out.acked = acked.runs();
  return out;
}

void LeaseTable::set_rules(RetryRules rules) {
  const bool same_limit = rules.deliveries_max == rules_.deliveries_max;
  rules_ = rules;
  if (same_limit) return;
  std::vector<std::pair<Offset, std::uint32_t>> changed;
  for (const auto& [offset, failed] : failed_) {
    // A record that is being dead-lettered is judged when that lease ends.
    if (is_exhausted(failed.deliveries) == exhausted_.contains(offset) ||
        leases_.contains(offset)) {
      continue;
    }
    changed.emplace_back(offset, failed.deliveries);
  }
  for (const auto& [offset, deliveries] : changed) {
    forget({offset, offset.next()});
    put_back(offset, deliveries, std::nullopt);
    if (is_exhausted(deliveries)) ++exhausted_total_;
    ++history_version_;
  }
}

void LeaseTable::note_not_acked(OffsetRun range) {
  not_acked_.insert(range);
  // Joining the two lowest runs forgets the oldest acks, and never claims one.
  while (not_acked_.run_count() > kNotAckedRunsMax) {
    const Offset gap = not_acked_.first_run().end;
    not_acked_.insert({gap, *not_acked_.next_begin(gap)});
  }
}

// ---- handing out --------------------------------------------------------------------------

ReserveOutcome LeaseTable::reserve(Nanos now, LogBounds bounds, LeaseCaps caps, Nanos visibility,
                                   std::size_t count, std::vector<Lease>& out) {
  NARAD_ASSERT(count > 0);
  follow(now, bounds);
  std::uint64_t limit = 0;
  const ReserveOutcome outcome = check_caps(bounds, caps, limit);
  if (outcome != ReserveOutcome::leased) return outcome;
  limit = std::min<std::uint64_t>(limit, count);
  const Nanos expiry = now + visibility;
  for (std::uint64_t n = 0; n < limit; ++n) {
    const std::optional<Offset> offset = lowest_free(bounds.hwm);
    if (!offset || too_many_wait(*offset, caps)) break;
    lease(*offset, expiry, out);
  }
  return ReserveOutcome::leased;
}

ReserveOutcome LeaseTable::reserve_exhausted(Nanos now, LogBounds bounds, Nanos hold_time,
                                             std::size_t count, std::vector<Lease>& out) {
  follow(now, bounds);
  std::size_t taken = 0;
  for (const OffsetRun& run : exhausted_.runs()) {
    for (Offset at = run.begin; at < std::min(run.end, bounds.hwm) && taken < count;
         at = at.next()) {
      if (leases_.contains(at)) continue;
      hold(at, now + hold_time, 0, out);
      out.back().deliveries = failed_.at(at).deliveries;
      ++exhausted_leases_;
      ++taken;
    }
  }
  return taken > 0 ? ReserveOutcome::leased : ReserveOutcome::all_reserved;
}

std::uint64_t LeaseTable::ready(Nanos now, LogBounds bounds, LeaseCaps caps) {
  follow(now, bounds);
  std::uint64_t limit = 0;
  if (check_caps(bounds, caps, limit) != ReserveOutcome::leased) return 0;
  const std::uint64_t fresh = bounds.hwm > fresh_ ? bounds.hwm.minus(fresh_) : 0;
  return std::min(limit, returned_.size() + fresh);
}

std::optional<Offset> LeaseTable::next_to_lease(Nanos now, LogBounds bounds, LeaseCaps caps) {
  return ready(now, bounds, caps) > 0 ? lowest_free(bounds.hwm) : std::nullopt;
}

void LeaseTable::follow(Nanos now, LogBounds bounds) {
  expire(now);
  advance_to(std::min(bounds.oldest, bounds.hwm));
}

ReserveOutcome LeaseTable::check_caps(LogBounds bounds, LeaseCaps caps, std::uint64_t& limit) {
  if (in_flight() >= caps.in_flight_max) return ReserveOutcome::cap;
  if (frontier_ >= bounds.hwm) return ReserveOutcome::empty;
  limit = caps.in_flight_max - in_flight();
  const std::optional<Offset> lowest = lowest_free(bounds.hwm);
  if (ahead_full(caps)) {
    // Only the record at the frontier may be delivered. Live leases can still be acked, so the set
    // exceeds the cap by at most their number and that of the exhausted records.
    if (lowest != frontier_) return ReserveOutcome::ahead_full;
    limit = 1;
  }
  if (!lowest) return ReserveOutcome::all_reserved;
  return too_many_wait(*lowest, caps) ? ReserveOutcome::ahead_full : ReserveOutcome::leased;
}

bool LeaseTable::too_many_wait(Offset offset, LeaseCaps caps) const {
  return delayed_.size() + exhausted_.size() > caps.acked_ahead_max && offset >= fresh_ &&
         offset != frontier_ && !failed_.contains(offset);
}

std::optional<Offset> LeaseTable::lowest_free(Offset hwm) {
  // All returned offsets are below fresh_.
  if (!returned_.empty()) {
    const Offset lowest = returned_.first();
    return lowest < hwm ? std::optional(lowest) : std::nullopt;
  }
  for (;;) {
    Offset past = lost_.run_end(acked_.run_end(fresh_));
    // After restore(), records at or above fresh_ can be delayed or exhausted.
    if (!failed_.empty()) past = exhausted_.run_end(delayed_.run_end(past));
    if (past == fresh_) break;
    fresh_ = past;
  }
  return fresh_ < hwm ? std::optional(fresh_) : std::nullopt;
}

void LeaseTable::lease(Offset offset, Nanos expiry, std::vector<Lease>& out) {
  if (offset == fresh_) {
    fresh_ = fresh_.next();
  } else {
    const std::uint64_t taken = returned_.erase(offset);
    NARAD_ASSERT(taken == 1);
  }
  std::uint32_t deliveries = 1;
  if (!failed_.empty() && offset <= failed_.rbegin()->first) {
    if (const auto failed = failed_.extract(offset)) {
      deliveries += std::min(failed.mapped().deliveries, UINT32_MAX - 1);
    }
  }
  hold(offset, expiry, deliveries, out);
}

void LeaseTable::hold(Offset offset, Nanos expiry, std::uint32_t deliveries,
                      std::vector<Lease>& out) {
  const LeaseNonce nonce = next_nonce_;
  next_nonce_ = next_nonce_.next();
  const bool fresh = leases_.emplace(offset, Held{nonce, expiry, deliveries}).second;
  NARAD_ASSERT(fresh);
  push_slot(Slot{expiry, offset, nonce});
  out.push_back(Lease{offset, nonce, deliveries});
}

// ---- settling -----------------------------------------------------------------------------

LeaseTable::Leases::iterator LeaseTable::find_live(Nanos now, Lease lease) {
  expire(now);
  auto it = leases_.find(lease.offset);
  return it != leases_.end() && it->second.nonce == lease.nonce ? it : leases_.end();
}

SettleStatus LeaseTable::ack(Nanos now, Lease lease) {
  auto it = find_live(now, lease);
  if (it == leases_.end()) return SettleStatus::stale;
  if (it->second.deliveries == 0) {
    note_not_acked({lease.offset, lease.offset.next()});
    ++dead_lettered_total_;
  }
  erase_lease(it);
  if (lease.offset == frontier_) {
    frontier_ = frontier_.next();
    absorb();
  } else {
    acked_.insert(lease.offset);
  }
  compact_slots();
  return SettleStatus::done;
}

SettleStatus LeaseTable::extend(Nanos now, Lease lease, Nanos visibility) {
  auto it = find_live(now, lease);
  if (it == leases_.end()) return SettleStatus::stale;
  const Nanos expiry = now + visibility;
  if (expiry == it->second.expiry) return SettleStatus::done;
  it->second.expiry = expiry;
  push_slot(Slot{expiry, lease.offset, lease.nonce});
  return SettleStatus::done;
}

SettleStatus LeaseTable::nack(Nanos now, Lease lease, std::optional<Nanos> delay) {
  auto it = find_live(now, lease);
  if (it == leases_.end()) return SettleStatus::stale;
  give_back(it, now, delay.value_or(rules_.backoff));
  compact_slots();
  return SettleStatus::done;
}

SettleStatus LeaseTable::release(Nanos now, Lease lease) {
  auto it = find_live(now, lease);
  if (it == leases_.end()) return SettleStatus::stale;
  const std::uint32_t held = it->second.deliveries;
  const std::uint32_t deliveries = held == 0 ? failed_.at(lease.offset).deliveries : held - 1;
  erase_lease(it);
  put_back(lease.offset, deliveries, std::nullopt);
  compact_slots();
  return SettleStatus::done;
}

void LeaseTable::discount(Lease lease) {
  const auto held = leases_.find(lease.offset);
  if (held != leases_.end() && held->second.deliveries > 0) {
    held->second.deliveries = std::max(held->second.deliveries, 2u) - 1;
    ++history_version_;
    return;
  }
  const auto failed = failed_.find(lease.offset);
  if (failed == failed_.end()) return;  // settled meanwhile
  const std::uint32_t deliveries = failed->second.deliveries - 1;
  if (held != leases_.end()) erase_lease(held);
  forget({lease.offset, lease.offset.next()});
  put_back(lease.offset, deliveries, std::nullopt);
  ++history_version_;
  compact_slots();
}

void LeaseTable::erase_lease(Leases::iterator it) {
  if (it->second.deliveries == 0) {
    forget({it->first, it->first.next()});
    --exhausted_leases_;
  }
  leases_.erase(it);
}

void LeaseTable::give_back(Leases::iterator it, Nanos at, Nanos delay) {
  const Offset offset = it->first;
  const bool consumer = it->second.deliveries > 0;
  const std::uint32_t deliveries = consumer ? it->second.deliveries : failed_.at(offset).deliveries;
  erase_lease(it);
  put_back(offset, deliveries,
           consumer && delay > Nanos(0) ? std::optional(at + delay) : std::nullopt);
  if (!consumer) return;
  ++history_version_;
  if (is_exhausted(deliveries)) ++exhausted_total_;
}

void LeaseTable::put_back(Offset offset, std::uint32_t deliveries, std::optional<Nanos> due) {
  if (deliveries > 0) failed_.emplace(offset, Failed{deliveries, due.value_or(Nanos(0))});
  if (is_exhausted(deliveries)) {
    exhausted_.insert(offset);
  } else if (due) {
    delayed_.insert(offset);
    delays_.emplace(*due, offset);
  } else if (offset < fresh_) {
    returned_.insert(offset);
  }
}

void LeaseTable::forget(OffsetRun range) {
  returned_.erase(range);
  delayed_.erase(range);
  exhausted_.erase(range);
  for (auto it = failed_.lower_bound(range.begin); it != failed_.end() && it->first < range.end;) {
    delays_.erase({it->second.due, it->first});
    it = failed_.erase(it);
  }
}

void LeaseTable::absorb() {
  for (;;) {
    const Offset past = lost_.run_end(acked_.run_end(frontier_));
    if (past == frontier_) break;
    frontier_ = past;
  }
  acked_.erase({Offset(0), frontier_});
  lost_.erase({Offset(0), frontier_});
  fresh_ = std::max(fresh_, frontier_);
}

bool LeaseTable::ahead_full(LeaseCaps caps) const {
  // A run of lost records counts once: the cap bounds what the set costs, and a damaged stretch of
  // a million records must not hold back the acks of those around it.
  return acked_.size() + lost_.run_count() >= caps.acked_ahead_max;
}

bool LeaseTable::lose(Nanos now, Lease lease) {
  auto it = find_live(now, lease);
  if (it == leases_.end()) return false;
  erase_lease(it);
  lost_.insert(lease.offset);
  note_not_acked({lease.offset, lease.offset.next()});
  absorb();
  compact_slots();
  return true;
}

std::uint64_t LeaseTable::mark_lost(OffsetRun range, Offset hwm) {
  range.begin = std::max(range.begin, frontier_);
  range.end = std::min(range.end, hwm);
  if (range.begin >= range.end) return 0;
  std::uint64_t newly = 0;
  const auto mark = [&](Offset begin, Offset end) {
    while (begin < end) {  // around what is acked
      const Offset acked_end = acked_.run_end(begin);
      if (acked_end > begin) {
        begin = acked_end;
        continue;
      }
      const Offset stop = std::min(end, acked_.next_begin(begin).value_or(end));
      forget({begin, stop});
      note_not_acked({begin, stop});
      newly += lost_.insert({begin, stop});
      begin = stop;
    }
  };
  Offset from = range.begin;
  for (Offset leased : leased_in(range)) {
    mark(from, leased);
    from = leased.next();
  }
  mark(from, range.end);
  absorb();
  return newly;
}

// ---- time and the log's bounds ------------------------------------------------------------

std::uint64_t LeaseTable::expire(Nanos now) {
  std::uint64_t expired = 0;
  while (!slots_.empty() && slots_.front().expiry <= now) {
    std::pop_heap(slots_.begin(), slots_.end(), Later{});
    const Slot slot = slots_.back();
    slots_.pop_back();
    if (!slot_is_live(slot)) continue;
    give_back(leases_.find(slot.offset), slot.expiry, rules_.backoff);
    ++expired;
  }
  if (expired > 0) compact_slots();
  while (!delays_.empty() && delays_.begin()->first <= now) {
    const Offset offset = delays_.begin()->second;
    delays_.erase(delays_.begin());
    delayed_.erase(offset);
    if (offset < fresh_) returned_.insert(offset);
  }
  return expired;
}

std::optional<Nanos> LeaseTable::next_expiry() {
  std::optional<Nanos> due;
  if (!delays_.empty()) due = delays_.begin()->first;
  while (!slots_.empty()) {
    if (slot_is_live(slots_.front())) {
      return std::min(slots_.front().expiry, due.value_or(Nanos::max()));
    }
    std::pop_heap(slots_.begin(), slots_.end(), Later{});
    slots_.pop_back();
  }
  return due;
}

std::uint64_t LeaseTable::dropped_below(Offset oldest) const {
  if (oldest <= frontier_) return 0;
  const OffsetRun range{frontier_, oldest};
  return range.count() - acked_.count_in(range) - lost_.count_in(range);
}

std::uint64_t LeaseTable::advance_to(Offset oldest) {
  if (oldest <= frontier_) return 0;
  const std::uint64_t dropped = dropped_below(oldest);
  const OffsetRun range{frontier_, oldest};
  for (Offset leased : leased_in(range)) erase_lease(leases_.find(leased));
  forget(range);
  for (Offset at = frontier_; at < oldest;) {
    const Offset stop = std::min(oldest, acked_.next_begin(at).value_or(oldest));
    note_not_acked({at, stop});
    at = acked_.run_end(stop);
  }
  frontier_ = oldest;
  absorb();
  compact_slots();
  dropped_total_ += dropped;
  return dropped;
}

bool LeaseTable::clamp(Offset hwm) {
  const OffsetRun beyond{hwm, Offset(~std::uint64_t{0})};
  bool forgot = frontier_ > hwm;
  frontier_ = std::min(frontier_, hwm);
  fresh_ = std::min(fresh_, hwm);
  if (acked_.erase(beyond) > 0) forgot = true;
  lost_.erase(beyond);
  for (Offset leased : leased_in(beyond)) erase_lease(leases_.find(leased));
  forget(beyond);
  not_acked_.erase(beyond);
  ++history_version_;
  compact_slots();
  return forgot;
}

// ---- slots --------------------------------------------------------------------------------

bool LeaseTable::slot_is_live(const Slot& slot) const {
  auto it = leases_.find(slot.offset);
  return it != leases_.end() && it->second.nonce == slot.nonce && it->second.expiry == slot.expiry;
}

void LeaseTable::push_slot(Slot slot) {
  slots_.push_back(slot);
  std::push_heap(slots_.begin(), slots_.end(), Later{});
  compact_slots();
}

// Slots of ended leases are dropped once they outnumber the live ones, so the heap stays within
// twice the leases at a constant price per operation.
void LeaseTable::compact_slots() {
  if (slots_.size() <= 2 * leases_.size() + kSpareSlots) return;
  slots_.clear();
  for (const auto& [offset, held] : leases_) slots_.push_back({held.expiry, offset, held.nonce});
  std::make_heap(slots_.begin(), slots_.end(), Later{});
}

std::vector<Offset> LeaseTable::leased_in(OffsetRun range) const {
  std::vector<Offset> out;
  if (range.begin >= range.end || leases_.empty()) return out;
  if (range.count() <= leases_.size()) {
    for (Offset at = range.begin; at < range.end; at = at.next()) {
      if (leases_.contains(at)) out.push_back(at);
    }
    return out;
  }
  for (const auto& [offset, held] : leases_) {
    if (range.begin <= offset && offset < range.end) out.push_back(offset);
  }
  std::sort(out.begin(), out.end());
  return out;
}

void LeaseTable::check_invariants() const {
  NARAD_ASSERT(acked_.invariants_hold());
  NARAD_ASSERT(lost_.invariants_hold());
  NARAD_ASSERT(returned_.invariants_hold());
  NARAD_ASSERT(frontier_ <= fresh_);
  NARAD_ASSERT(!acked_.contains(frontier_), "the frontier is settled");
  NARAD_ASSERT(!lost_.contains(frontier_), "the frontier is settled");
  NARAD_ASSERT(acked_.empty() || acked_.first() > frontier_);
  NARAD_ASSERT(lost_.empty() || lost_.first() > frontier_);
  NARAD_ASSERT(returned_.empty() || returned_.first() >= frontier_);
  NARAD_ASSERT(returned_.empty() || returned_.last() < fresh_);
  for (const OffsetRun& run : acked_.runs()) NARAD_ASSERT(lost_.count_in(run) == 0);
  for (const OffsetRun& run : returned_.runs()) {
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
    NARAD_ASSERT(consumer ? offset < fresh_ && !failed_.contains(offset)
                          : exhausted_.contains(offset));
    NARAD_ASSERT(held.nonce < next_nonce_);
    NARAD_ASSERT(!acked_.contains(offset));
    NARAD_ASSERT(!lost_.contains(offset));
    NARAD_ASSERT(!returned_.contains(offset));
  }
  std::uint64_t waiting = 0;
  for (const auto& [offset, failed] : failed_) {
    const bool delayed = delayed_.contains(offset), exhausted = exhausted_.contains(offset);
    NARAD_ASSERT(offset >= frontier_ && !acked_.contains(offset) && !lost_.contains(offset));
    NARAD_ASSERT(failed.deliveries > 0 && !(delayed && exhausted));
    NARAD_ASSERT(delayed == delays_.contains({failed.due, offset}));
    NARAD_ASSERT(exhausted == is_exhausted(failed.deliveries) || leases_.contains(offset));
    NARAD_ASSERT(returned_.contains(offset) == (offset < fresh_ && !delayed && !exhausted));
    waiting += delayed || exhausted ? 1 : 0;
  }
  NARAD_ASSERT(waiting == delayed_.size() + exhausted_.size() && delays_.size() == delayed_.size());
  // Below fresh_ every offset is in exactly one place.
  if (frontier_ < fresh_) {
    const OffsetRun known{frontier_, fresh_};
    NARAD_ASSERT(acked_.count_in(known) + lost_.count_in(known) + returned_.size() +
                     delayed_.count_in(known) + exhausted_.count_in(known) + in_flight() ==
                 known.count());
  }
}

}  // namespace narad::delivery
