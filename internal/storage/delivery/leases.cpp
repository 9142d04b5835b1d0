#include "internal/storage/delivery/leases.h"

#include <algorithm>
#include <utility>

#include "pkg/base/assert.h"

namespace narad::delivery {
namespace {
constexpr std::size_t kNotAckedRunsMax = 1024;
using Change = TableChange::Kind;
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
    case ReserveOutcome::too_many_wait:
      return "too_many_wait";
    case ReserveOutcome::keeping_order:
      return "keeping_order";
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
  for (const OffsetRun& run : acked_.runs()) note_not_acked(run);
  restored_acks_ = acked_.size();
}

// ---- rules --------------------------------------------------------------------------------

void LeaseTable::set_rules(RetryRules rules) {
  const bool same_limit = rules.deliveries_max == rules_.deliveries_max;
  rules_ = rules;
  if (same_limit) return;
  std::vector<std::pair<Offset, std::uint32_t>> changed;
  retries_.for_each(kAllOffsets, [&](Offset offset, RetryIndex::Entry entry) {
    // A record that is being dead-lettered is judged when that lease ends.
    if (is_exhausted(offset, entry.deliveries) != exhausted_.contains(offset) &&
        !leases_.contains(offset)) {
      changed.emplace_back(offset, entry.deliveries);
    }
  });
  for (const auto& [offset, deliveries] : changed) {
    withdraw({offset, offset.next()});
    put_back(offset, deliveries, std::nullopt);
    if (is_exhausted(offset, deliveries)) ++exhausted_total_;
    ++history_version_;
  }
}

void LeaseTable::note_not_acked(OffsetRun range) {
  not_acked_.insert(range);
  limit_not_acked();
}

void LeaseTable::limit_not_acked() {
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
  Allowance allowed;
  const ReserveOutcome outcome = check_caps(bounds, caps, allowed);
  if (outcome != ReserveOutcome::leased) return outcome;
  const std::uint64_t limit = std::min<std::uint64_t>(allowed.records, count);
  const Nanos expiry = now + visibility;
  for (std::uint64_t n = 0; n < limit; ++n) {
    const std::optional<Offset> offset = next_in_turn(bounds.hwm, allowed);
    if (!offset) break;
    lease(*offset, expiry, out);
  }
  return ReserveOutcome::leased;
}

ReserveOutcome LeaseTable::reserve_exhausted(Nanos now, LogBounds bounds, Nanos hold_time,
                                             std::size_t count, std::vector<Lease>& out) {
  follow(now, bounds);
  std::size_t taken = 0;
  for (auto begin = exhausted_.next_begin(Offset(0)); begin && taken < count;
       begin = exhausted_.next_begin(begin->next())) {
    const Offset end = std::min(exhausted_.run_end(*begin), bounds.hwm);
    for (Offset at = *begin; at < end && taken < count; at = at.next()) {
      if (leases_.contains(at)) continue;
      hold(at, now + hold_time, 0, out);
      out.back().deliveries = stored_deliveries(at);
      ++exhausted_leases_;
      ++taken;
    }
  }
  return taken > 0 ? ReserveOutcome::leased : ReserveOutcome::all_reserved;
}

std::uint64_t LeaseTable::ready(Nanos now, LogBounds bounds, LeaseCaps caps) {
  follow(now, bounds);
  Allowance allowed;
  if (check_caps(bounds, caps, allowed) != ReserveOutcome::leased) return 0;
  const std::uint64_t fresh = bounds.hwm > fresh_ ? bounds.hwm.minus(fresh_) : 0;
  return std::min(allowed.records, returned_.size() + fresh);
}

std::optional<Offset> LeaseTable::next_to_lease(Nanos now, LogBounds bounds, LeaseCaps caps) {
  follow(now, bounds);
  Allowance allowed;
  if (check_caps(bounds, caps, allowed) != ReserveOutcome::leased) return std::nullopt;
  return next_in_turn(bounds.hwm, allowed);
}

void LeaseTable::follow(Nanos now, LogBounds bounds) {
  expire(now);
  advance_to(bounds);
}

ReserveOutcome LeaseTable::check_caps(LogBounds bounds, LeaseCaps caps, Allowance& allowed) {
  if (in_flight() >= caps.in_flight_max) return ReserveOutcome::cap;
  if (frontier_ >= bounds.hwm) return ReserveOutcome::empty;
  if (caps.in_flight_max == 1 && has_returned_wait()) return ReserveOutcome::keeping_order;
  allowed = {caps.in_flight_max - in_flight(), caps.in_flight_max == 1};
  const std::optional<Offset> lowest = lowest_free(bounds.hwm);
  if (ahead_full(caps, bounds.first_segment)) {
    // Only the record at the frontier may be delivered. Live leases can still be acked, so the set
    // exceeds the cap by at most their number and that of the exhausted records.
    if (lowest != frontier_) return ReserveOutcome::ahead_full;
    allowed = {1, true};
  }
  if (!lowest) return ReserveOutcome::all_reserved;
  return too_many_wait(*lowest) ? ReserveOutcome::too_many_wait : ReserveOutcome::leased;
}

bool LeaseTable::has_returned_wait() const {
  if (retries_.backing_off() > 0) return true;
  // A snoozed record may have no delivery. With one lease at a time, few are unsettled at once.
  constexpr int kRecordsMax = 64;
  auto it = uncounted_.begin();
  for (int n = 0; retries_.delayed() > 0 && n < kRecordsMax && it != uncounted_.end(); ++n, ++it) {
    if (is_rescheduled(it->first) && retries_.find(it->first).value_or(RetryIndex::Entry()).due)
      return true;
  }
  return false;
}

bool LeaseTable::too_many_wait(Offset offset) const {
  return retries_.delayed() + exhausted_.size() >= kWaitingMessagesMax && offset >= fresh_ &&
         offset != frontier_ && !retries_.find(offset);
}

std::optional<Offset> LeaseTable::next_in_turn(Offset hwm, Allowance allowed) {
  if (allowed.lowest_first) return lowest_free(hwm);
  std::optional<Offset> fresh = first_fresh(hwm);
  if (fresh && too_many_wait(*fresh)) fresh.reset();
  const std::optional<Offset> next = returned_.next(fresh);
  return next && *next < hwm ? next : std::nullopt;
}

std::optional<Offset> LeaseTable::lowest_free(Offset hwm) {
  // All returned offsets are below fresh_.
  const std::optional<Offset> lowest = returned_.lowest();
  if (!lowest) return first_fresh(hwm);
  return *lowest < hwm ? lowest : std::nullopt;
}

std::optional<Offset> LeaseTable::first_fresh(Offset hwm) {
  for (;;) {
    Offset past = lost_.run_end(acked_.run_end(fresh_));
    if (!retries_.empty()) past = exhausted_.run_end(retries_.delayed_end(past));
    if (past == fresh_) break;
    fresh_ = past;
  }
  return fresh_ < hwm ? std::optional(fresh_) : std::nullopt;
}

void LeaseTable::lease(Offset offset, Nanos expiry, std::vector<Lease>& out) {
  if (offset == fresh_) fresh_ = fresh_.next();
  returned_.take(offset);
  std::uint32_t deliveries = 1;
  if (offset < retries_.end()) {
    deliveries = std::min(stored_deliveries(offset) + 1, RetryIndex::kDeliveriesMax);
    forget({offset, offset.next()});
  }
  hold(offset, expiry, deliveries, out);
}

void LeaseTable::lease_chosen(Offset offset, Nanos expiry, std::vector<Lease>& out) {
  return_fresh(offset);
  lease(offset, expiry, out);
}

void LeaseTable::hold(Offset offset, Nanos expiry, std::uint32_t deliveries,
                      std::vector<Lease>& out) {
  const LeaseNonce nonce = next_nonce_;
  next_nonce_ = next_nonce_.next();
  if (!holder_) holder_ = holders_.intern_poller(now_, next_holder_);
  const LeaseMarks marks{.call = call_, .holder = *holder_};
  holders_.add_lease(marks.holder);
  const bool fresh = leases_.emplace(offset, Held{nonce, expiry, deliveries, marks}).second;
  NARAD_ASSERT(fresh);
  push_slot(Slot{expiry, offset, nonce});
  out.push_back(Lease{offset, nonce, deliveries});
}

// ---- settling -----------------------------------------------------------------------------

LeaseTable::Leases::iterator LeaseTable::find_live(Nanos now, Lease lease) {
  expire(now);
  auto it = leases_.find(lease.offset);
  return it != leases_.end() && Lease{lease.offset, it->second.nonce} == lease ? it : leases_.end();
}

SettleStatus LeaseTable::ack(Nanos now, Lease lease) {
  auto it = find_live(now, lease);
  if (it == leases_.end()) return SettleStatus::stale;
  const bool dead_letter = it->second.deliveries == 0;
  holders_.count(now, it->second.marks.holder, Holders::Ending::ack);
  erase_lease(it);
  note_acked(lease.offset);
  if (dead_letter) {
    note_not_acked({lease.offset, lease.offset.next()});
    rejected_.erase(lease.offset);
    ++dead_lettered_total_;
  }
  return SettleStatus::done;
}

void LeaseTable::note_acked(Offset offset) {
  report(Change::settled, offset);
  if (!not_acked_.empty() && offset <= not_acked_.last()) {
    not_acked_.erase(offset);
    limit_not_acked();
  }
  if (offset >= excused_end_) ++counted_acks_;
  if (!rescheduled_.empty()) rescheduled_.erase(offset);
  if (!uncounted_.empty()) uncounted_.erase(offset);
  if (!ended_waits_.empty()) ended_waits_.erase(offset);
  if (offset == frontier_) {
    frontier_ = frontier_.next();
    absorb();
  } else {
    acked_.insert(offset);
  }
  compact_slots();
}

SettleStatus LeaseTable::ack_late(Nanos now, Offset offset) {
  expire(now);
  if (is_settled(offset)) return SettleStatus::stale;
  if (const auto it = leases_.find(offset); it != leases_.end()) {
    if (it->second.deliveries == 0) return SettleStatus::stale;  // its dead letter is being stored
    erase_lease(it);
  }
  if (retries_.find(offset)) ++history_version_;
  forget({offset, offset.next()});
  note_acked(offset);
  return SettleStatus::done;
}

bool LeaseTable::discard(Nanos now, Offset offset) {
  expire(now);
  if (const auto it = leases_.find(offset); it != leases_.end() && it->second.deliveries == 0) {
    erase_lease(it);
    ++history_version_;
  }
  if (ack_late(now, offset) != SettleStatus::done) return false;
  note_not_acked({offset, offset.next()});
  return true;
}

bool LeaseTable::may_reschedule(Offset offset, bool starts_to_wait) const {
  return (!starts_to_wait || retries_.delayed() + exhausted_.size() < kDelayedMessagesMax) &&
         (is_rescheduled(offset) || rescheduled_.size() < kDelayedMessagesMax);
}

RescheduleStatus LeaseTable::reschedule(Nanos now, Offset offset, Nanos due) {
  expire(now);
  if (is_settled(offset)) return RescheduleStatus::settled;
  if (exhausted_.contains(offset)) return RescheduleStatus::exhausted;
  if (leases_.contains(offset)) return RescheduleStatus::leased;
  if (!may_reschedule(offset, due > now && !is_waiting(offset))) return RescheduleStatus::too_many;
  if (due <= now && (is_waiting(offset) || !ended_waits_.contains(offset)))
    ended_waits_[offset] = now;
  const std::uint32_t deliveries = stored_deliveries(offset);
  withdraw({offset, offset.next()});
  put_back(offset, deliveries, due > now ? std::optional(due) : std::nullopt);
  rescheduled_.insert(offset);
  ++history_version_;
  return RescheduleStatus::done;
}

SettleStatus LeaseTable::extend_late(Nanos now, Lease lease, Nanos visibility) {
  expire(now);
  const Offset offset = lease.offset;
  const RetryIndex::Entry last = retries_.find(offset).value_or(RetryIndex::Entry());
  if (is_settled(offset) || leases_.contains(offset) || (is_waiting(offset) && !last.ran_out)) {
    return SettleStatus::stale;
  }
  const auto expired = std::find_if(expired_.rbegin(), expired_.rend(),
                                    [&](const Expired& one) { return one.lease == lease; });
  const bool has_run_out = expired != expired_.rend();
  const bool was_excused =
      has_run_out && !expired->counted && !last.ran_out && uncounted(offset) > 0;
  // A release or a reschedule is final, unless this lease is known to have run out after it.
  const bool was_taken = is_rescheduled(offset) || uncounted(offset) > (was_excused ? 1U : 0U);
  const bool ran_out_last = has_run_out && last.ran_out &&
                            std::none_of(expired_.rbegin(), expired, [&](const Expired& later) {
                              return later.lease.offset == offset;
                            });
  if (was_taken && !ran_out_last) return SettleStatus::stale;
  LeaseMarks marks;
  if (has_run_out) marks.holder = holders_.intern(now, expired->holder);
  // The lease continues a delivery. In doubt, that has been counted.
  std::uint32_t deliveries = std::max(last.deliveries, 1U);
  if (has_run_out) expired_.erase(std::next(expired).base());
  if (was_excused) {
    set_uncounted(offset, uncounted(offset) - 1);
    deliveries = last.deliveries + 1;
  }
  resume({offset, lease.nonce, deliveries}, now + visibility, marks);
  ++history_version_;
  return SettleStatus::done;
}

void LeaseTable::return_fresh(Offset end) {
  if (end <= fresh_) return;
  for (const OffsetRun& unacked : acked_.gaps_in({fresh_, end})) {
    for (const OffsetRun& run : lost_.gaps_in(unacked))
      returned_.insert(run, Returned::Kind::unseen);
  }
  retries_.for_each({fresh_, end}, [this](Offset offset, RetryIndex::Entry entry) {
    if (entry.due || exhausted_.contains(offset)) returned_.erase({offset, offset.next()});
  });
  fresh_ = end;
}

SettleStatus LeaseTable::extend(Nanos now, Lease lease, Nanos visibility) {
  auto it = find_live(now, lease);
  if (it == leases_.end()) return SettleStatus::stale;
  const Nanos expiry = now + visibility;
  it->second.marks.doubtful = false;
  if (it->second.marks.stored) outdated_.push_back(lease.offset);
  if (expiry == it->second.expiry) return SettleStatus::done;
  it->second.expiry = expiry;
  push_slot(Slot{expiry, lease.offset, it->second.nonce});
  return SettleStatus::done;
}

SettleStatus LeaseTable::nack(Nanos now, Lease lease, std::optional<Nanos> delay) {
  auto it = find_live(now, lease);
  if (it == leases_.end()) return SettleStatus::stale;
  give_back(it, now, delay);
  compact_slots();
  return SettleStatus::done;
}

SettleStatus LeaseTable::release(Nanos now, Lease lease) {
  auto it = find_live(now, lease);
  if (it == leases_.end()) return SettleStatus::stale;
  std::vector<Expired> revoked;
  while (auto one = undo_if_released_.extract(lease.offset))
    revoked.push_back(std::move(one.mapped()));
  if (take_back(it, std::nullopt, true)) {
    returned_.erase({lease.offset, lease.offset.next()});
    returned_.put_in_front(lease.offset, Returned::after(stored_deliveries(lease.offset)));
  }
  for (const Expired& one : revoked) undo(one);
  return SettleStatus::done;
}

SettleStatus LeaseTable::pass(Nanos now, Lease lease) {
  auto it = find_live(now, lease);
  if (it == leases_.end()) return SettleStatus::stale;
  if (it->second.deliveries > 0) set_uncounted(lease.offset, uncounted(lease.offset) + 1);
  if (take_back(it, std::nullopt, false)) {
    const OffsetRun record{lease.offset, lease.offset.next()};
    returned_.erase(record);
    returned_.insert(record, Returned::Kind::repeated);
  }
  return SettleStatus::done;
}

SettleStatus LeaseTable::snooze(Nanos now, Lease lease, Nanos due) {
  if (!is_live(now, lease)) return SettleStatus::stale;
  if (due > now && !may_reschedule(lease.offset, true)) return SettleStatus::refused;
  (void)pass(now, lease);
  if (due > now) (void)reschedule(now, lease.offset, due);
  return SettleStatus::done;
}

SettleStatus LeaseTable::postpone(Nanos now, Lease lease, Nanos due) {
  auto it = find_live(now, lease);
  if (it == leases_.end()) return SettleStatus::stale;
  take_back(it, due, true);
  ++history_version_;
  return SettleStatus::done;
}

bool LeaseTable::take_back(Leases::iterator it, std::optional<Nanos> due, bool unseen) {
  const Offset offset = it->first;
  const std::uint32_t held = it->second.deliveries;
  const std::uint32_t deliveries = held == 0 ? stored_deliveries(offset) : held - 1;
  erase_lease(it, unseen);
  put_back(offset, deliveries, due);
  compact_slots();
  return offset < fresh_ && !is_waiting(offset);
}

void LeaseTable::delay(Offset offset, Nanos due) {
  if (is_settled(offset) || leases_.contains(offset) || exhausted_.contains(offset) ||
      retries_.find(offset) || is_rescheduled(offset))
    return;
  if (retries_.delayed() + exhausted_.size() >= kWaitingMessagesMax) return;
  // A resumed lease frees the records before it, whose delays a crash may have lost.
  if (offset < fresh_) returned_.erase({offset, offset.next()});
  retries_.put(offset, {0, due});
  report(Change::other, offset);
  ++history_version_;
}

void LeaseTable::hasten(Offset offset, Nanos due) {
  const std::optional<RetryIndex::Entry> entry = retries_.find(offset);
  if (!entry || entry->due <= due) return;
  retries_.erase({offset, offset.next()});
  retries_.put(offset, {entry->deliveries, due, entry->ran_out});
  ++history_version_;
}

SettleStatus LeaseTable::reject(Nanos now, Lease lease, std::string_view reason) {
  auto it = find_live(now, lease);
  if (it == leases_.end()) return SettleStatus::stale;
  if (rejected_.size() >= kRejectionsMax) return SettleStatus::refused;
  rejected_.emplace(lease.offset, reason);
  give_back(it, now, Nanos(0));
  compact_slots();
  return SettleStatus::done;
}

const std::string* LeaseTable::rejection(Offset offset) const {
  const auto it = rejected_.find(offset);
  return it == rejected_.end() ? nullptr : &it->second;
}

void LeaseTable::erase_lease(Leases::iterator it, bool unseen) {
  if (it->second.deliveries > 0 && changes_ != nullptr)
    changes_->push_back({Change::lease_ended, {it->first, it->first.next()}, unseen});
  if (it->second.deliveries == 0) {
    withdraw({it->first, it->first.next()});
    --exhausted_leases_;
    undo_if_released_.erase(it->first);
  }
  if (it->second.marks.stored) {
    --stored_leases_;
    outdated_.push_back(it->first);
  }
  holders_.remove_lease(it->second.marks.holder);
  leases_.erase(it);
}

void LeaseTable::give_back(Leases::iterator it, Nanos at, std::optional<Nanos> delay,
                           bool ran_out) {
  const Offset offset = it->first;
  const bool consumer = it->second.deliveries > 0;
  const bool excused = consumer && !rejected_.contains(offset) &&
                       (it->second.marks.excused || (ran_out && it->second.marks.doubtful) ||
                        (is_behind_ && is_behind_(offset)));
  if (excused) set_uncounted(offset, uncounted(offset) + 1);
  const LeaseMarks marks = it->second.marks;
  if (consumer && ran_out)
    note_expired({{offset, it->second.nonce}, marks.call, !excused, holders_.find(marks.holder)});
  holders_.count(at, marks.holder, ran_out ? Holders::Ending::expiry : Holders::Ending::nack);
  const std::uint32_t deliveries =
      consumer ? it->second.deliveries - (excused ? 1 : 0) : stored_deliveries(offset);
  const bool backs_off = !excused && !(ran_out && rules_.exact_visibility);
  const Nanos wait =
      delay.value_or(std::chrono::milliseconds(backs_off ? rules_.backoff.after(deliveries) : 0));
  erase_lease(it);
  put_back(offset, deliveries,
           consumer && wait > Nanos(0) ? std::optional(at + wait) : std::nullopt,
           consumer && ran_out && !excused);
  if (!consumer) return;
  if (ran_out && !excused && on_expiry_) on_expiry_(offset);
  ++failures_total_;
  ++history_version_;
  if (is_exhausted(offset, deliveries)) ++exhausted_total_;
}

void LeaseTable::put_back(Offset offset, std::uint32_t deliveries, std::optional<Nanos> due,
                          bool ran_out) {
  if (is_exhausted(offset, deliveries)) {
    exhausted_.insert(offset);
    due.reset();
  } else if (!due && offset < fresh_) {
    returned_.insert({offset, offset.next()}, Returned::after(deliveries));
  }
  retries_.put(offset, {deliveries, due, ran_out});
  report(Change::other, offset);
}

void LeaseTable::withdraw(OffsetRun range) {
  returned_.erase(range);
  exhausted_.erase(range);
  retries_.erase(range);
}

void LeaseTable::forget(OffsetRun range) {
  withdraw(range);
  rejected_.erase(rejected_.lower_bound(range.begin), rejected_.lower_bound(range.end));
}

void LeaseTable::absorb() {
  for (;;) {
    const Offset past = lost_.run_end(acked_.run_end(frontier_));
    if (past == frontier_) break;
    frontier_ = past;
  }
  acked_.erase({Offset(0), frontier_});
  lost_.erase({Offset(0), frontier_});
  if (!rescheduled_.empty()) rescheduled_.erase({Offset(0), frontier_});
  if (!uncounted_.empty()) uncounted_.erase(uncounted_.begin(), uncounted_.lower_bound(frontier_));
  if (!ended_waits_.empty())
    ended_waits_.erase(ended_waits_.begin(), ended_waits_.lower_bound(frontier_));
  while (!expired_.empty() && expired_.front().lease.offset < frontier_) expired_.pop_front();
  fresh_ = std::max(fresh_, frontier_);
}

bool LeaseTable::ahead_full(LeaseCaps caps, Offset first_segment) {
  const std::uint64_t restored = std::exchange(restored_acks_, 0);
  // A run of lost records counts once: the cap bounds what the set costs, and a damaged stretch of
  // a million records must not hold back the acks of those around it.
  if (acked_.size() + lost_.run_count() < caps.acked_ahead_max) return false;
  // Only a waiting record lets the acks exceed both limits. Its wait may have ended since.
  const bool waited_before =
      restored > caps.acked_ahead_max && restored - caps.acked_ahead_max > caps.in_flight_max;
  if (waited_before || frontier_ < first_segment || is_waiting(frontier_)) excuse_acks_ahead();
  return frontier_ >= excused_end_ || counted_acks_ >= caps.acked_ahead_max;
}

void LeaseTable::excuse_acks_ahead() {
  excused_end_ = acked_.empty() ? fresh_ : std::max(fresh_, acked_.last().next());
  counted_acks_ = 0;
}

Offset LeaseTable::next_unsettled(Offset at) const {
  for (at = std::max(at, frontier_);;) {
    const Offset past = lost_.run_end(acked_.run_end(at));
    if (past == at) return at;
    at = past;
  }
}

bool LeaseTable::lose(Nanos now, Lease lease) {
  auto it = find_live(now, lease);
  if (it == leases_.end()) return false;
  erase_lease(it);
  rejected_.erase(lease.offset);
  lost_.insert(lease.offset);
  report(Change::other, lease.offset);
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
  report(Change::other, range);
  absorb();
  return newly;
}

// ---- time and the log's bounds ------------------------------------------------------------

std::uint64_t LeaseTable::expire(Nanos now) {
  now_ = now;
  std::uint64_t expired = 0;
  while (!suspended_at_ && !slots_.empty() && slots_.front().expiry <= now) {
    std::pop_heap(slots_.begin(), slots_.end(), Later{});
    const Slot slot = slots_.back();
    slots_.pop_back();
    if (!slot_is_live(slot)) continue;
    give_back(leases_.find(slot.offset), slot.expiry, std::nullopt, true);
    ++expired;
  }
  if (expired > 0) compact_slots();
  for (Nanos ended = retries_.next_due().value_or(now);
       const std::optional<Offset> due = retries_.pop_due(now);
       ended = retries_.next_due().value_or(now)) {
    report(Change::other, *due);
    // The end of a first delay is in the record.
    if (stored_deliveries(*due) > 0 || is_rescheduled(*due)) ended_waits_[*due] = ended;
    if (*due < fresh_)
      returned_.insert({*due, due->next()}, Returned::after(stored_deliveries(*due)));
  }
  return expired;
}

std::optional<Nanos> LeaseTable::next_expiry() {
  const std::optional<Nanos> due = retries_.next_due();
  while (!suspended_at_ && !slots_.empty()) {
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
  const std::uint64_t dropped = purge(oldest);
  dropped_total_ += dropped;
  return dropped;
}

void LeaseTable::advance_to(LogBounds bounds) {
  purge(std::min(bounds.settled_below, bounds.hwm));
  advance_to(std::min(bounds.oldest, bounds.hwm));
}

std::uint64_t LeaseTable::purge(Offset end) {
  if (end <= frontier_) return 0;
  const std::uint64_t unsettled = dropped_below(end);
  const OffsetRun range{frontier_, end};
  const std::size_t entries = retries_.size();
  for (Offset leased : leased_in(range)) erase_lease(leases_.find(leased));
  forget(range);
  if (retries_.size() != entries) ++history_version_;
  for (const OffsetRun& run : acked_.gaps_in(range)) note_not_acked(run);
  frontier_ = end;
  report(Change::settled, range);
  absorb();
  compact_slots();
  return unsettled;
}

std::vector<OffsetRun> LeaseTable::adopt(const ConsumerPositions& other, Offset hwm) {
  OffsetSet news;
  const auto add = [&](OffsetRun run) {
    run = {std::max(run.begin, frontier_), std::min(run.end, hwm)};
    if (run.begin >= run.end) return;
    for (const OffsetRun& gap : acked_.gaps_in(run)) news.insert(gap);
  };
  add({Offset(0), other.frontier});
  for (const OffsetRun& run : other.acked_ahead) add(run);
  // Their consumers must still be able to ack them.
  for (const Offset leased : leased_in({frontier_, hwm})) news.erase({leased, leased.next()});
  std::vector<OffsetRun> runs = news.runs();
  const std::size_t entries = retries_.size();
  for (const OffsetRun& run : runs) {
    forget(run);
    note_not_acked(run);
    lost_.erase(run);
    acked_.insert(run);
    report(Change::settled, run);
  }
  if (retries_.size() != entries) ++history_version_;
  absorb();
  // As after a start, these acks may exceed the limit.
  if (!runs.empty()) restored_acks_ = acked_.size();
  return runs;
}

std::vector<OffsetRun> LeaseTable::settle_absent(const std::vector<OffsetRun>& runs, Offset hwm) {
  if (runs.empty()) return {};
  for (const Offset leased : leased_in({runs.front().begin, runs.back().end})) {
    if (std::ranges::upper_bound(runs, leased, {}, &OffsetRun::end)->begin <= leased)
      erase_lease(leases_.find(leased));
  }
  compact_slots();
  return adopt({Offset(0), runs}, hwm);
}

bool LeaseTable::clamp(Offset hwm) {
  const OffsetRun beyond{hwm, Offset(~std::uint64_t{0})};
  bool forgot = frontier_ > hwm;
  frontier_ = std::min(frontier_, hwm);
  fresh_ = std::min(fresh_, hwm);
  excused_end_ = std::min(excused_end_, hwm);
  if (acked_.erase(beyond) > 0) forgot = true;
  lost_.erase(beyond);
  for (Offset leased : leased_in(beyond)) erase_lease(leases_.find(leased));
  forget(beyond);
  not_acked_.erase(beyond);
  rescheduled_.erase(beyond);
  uncounted_.erase(uncounted_.lower_bound(hwm), uncounted_.end());
  ended_waits_.erase(ended_waits_.lower_bound(hwm), ended_waits_.end());
  expired_.clear();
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

std::uint64_t LeaseTable::in_flight_from(Offset oldest) const {
  std::uint64_t count = in_flight();
  for (const Offset gone : leased_in({frontier_, oldest}))
    count -= leases_.at(gone).deliveries > 0 ? 1 : 0;
  return count;
}

std::uint64_t LeaseTable::delayed_from(Offset oldest) const {
  std::uint64_t count = delayed();
  retries_.for_each({frontier_, oldest},
                    [&count](Offset, const RetryIndex::Entry& gone) { count -= gone.due ? 1 : 0; });
  return count;
}

std::uint64_t LeaseTable::exhausted_from(Offset oldest) const {
  return exhausted() - (oldest > frontier_ ? exhausted_.count_in({frontier_, oldest}) : 0);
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

}  // namespace narad::delivery
