#include "internal/storage/delivery/journal/stored_leases.h"

#include <algorithm>

#include "internal/storage/delivery/delivery_state.h"
#include "internal/storage/delivery/journal/due_times.h"
#include "pkg/base/assert.h"

namespace narad::delivery {
namespace {

std::uint64_t whole_millis(Nanos time) {
  return static_cast<std::uint64_t>(
      std::chrono::ceil<std::chrono::milliseconds>(std::max(time, Nanos(0))).count());
}

}  // namespace

StoredLeases::StoredLeases(DeliveryState& state, LeaseVersion stored)
    : state_(state),
      table_(state.table),
      journal_(state.env,
               {state.config.partition, state.config.directory, state.config.identity, stored,
                state.config.replicated, [this] { return describe(); }, state.config.ordered,
                [this] { update_expiry(); }, state.config.padding}) {}

bool StoredLeases::is_ordered() const { return state_.config.ordered; }

// ---- resuming ----------------------------------------------------------------------------------

void StoredLeases::start(const DecodedLeases& stored) {
  update_expiry();
  if (!is_in_service()) state_.tasks.spawn("delivery: await service", await_service());
  resume(stored.state);
  if (stored.state.is_final) journal_.rewrite();
  if (stored.readability == Readability::intact) return;
  suspect_ = true;
  ++state_.counters.state_unreadable_total;
  // Operator: Without a sound copy, leased messages are delivered again, and recent deletions of
  // single messages and new due times may be lost. Check the disk.
  NARAD_LOG_ERROR(state_.env.log,
                  "stored leases are damaged; a follower's copy is used if there is one",
                  {"partition", to_string(state_.config.partition)}, {"problem", stored.problem});
  if (journal_.has_begun()) give_up_lost_leases();
  journal_.rewrite();
}

void StoredLeases::resume(const LeaseState& stored) {
  window_.merge(stored.window);
  table_.add_known_acks(stored.acked);
  for (const StoredLease& lease : stored.leases) {
    const std::optional<Resumed> rest = on_stored(lease, stored.is_final);
    if (!rest) continue;
    const Nanos expiry = state_.now() + rest->left;
    const Lease resumed{lease.offset, LeaseNonce(lease.nonce), lease.deliveries};
    const HolderNumber holder = table_.holders().intern(state_.now(), lease.holder.who);
    if (!table_.resume(resumed, expiry, {lease.call, true, rest->doubtful, lease.excused, holder}))
      continue;
    table_.set_uncounted(lease.offset, lease.uncounted);
    on_resumed(lease);
    if (!journal_.has_begun()) resumed_.emplace_back(resumed, expiry);
  }
  for (const auto& [offset, reason] : stored.reasons) {
    if (!table_.is_settled(offset) && state_.reasons.find(offset).empty())
      state_.reasons.put(offset, reason);
  }
  if (stored.blocked_ms != 0)
    blocked_until_ = state_.now() + std::chrono::milliseconds(stored.blocked_ms);
  for (const StoredDue& due : stored.dues) changed_.insert(due.count.offset);
  on_resumed_all(stored);
}

// An ordinary partition is already serving, so the leases that it has granted or extended stay.
void StoredLeases::take_offer(const DecodedLeases& offer) {
  if (state_.closing || offer.version <= latest_version()) return;
  offered_ = offer.version;
  const Nanos now = state_.now();
  for (const auto& [lease, expiry] : std::exchange(resumed_, {})) {
    if (const auto held = table_.held(lease.offset);
        held && (!grants_unstored() || held->expiry == expiry))
      (void)table_.release(now, lease);
  }
  state_.adopt(offer.state.positions);
  for (const StoredDue& due : offer.state.dues) {
    const Offset offset = due.count.offset;
    if (is_outdated(due, describe_due(offset).count)) continue;
    const std::chrono::milliseconds wait(wait_ms_at(due, state_.env.clock.wall_millis()));
    // Without its counts, a follower's history from before the reschedule would look newer.
    DeliveryCount count = due.count;
    count.wait_ms = static_cast<std::uint64_t>(wait.count());
    (void)table_.restore(now, {{count}, {}});
    (void)table_.reschedule(now, offset, now + wait);
  }
  state_.follow_changes();
  resume(offer.state);
  // A hand-over or a move can seal the partition before it has any lease. The journal has not
  // begun, so its first entry is the final one.
  if (phase_ == Phase::sealed && table_.stored_leases() > 0) phase_ = Phase::sealed_final;
  state_.offer_and_arm();
  NARAD_LOG_INFO(state_.env.log, "took over leases that only a follower had",
                 {"partition", to_string(state_.config.partition)});
}

void StoredLeases::begin_epoch(std::uint64_t epoch) {
  decltype(resumed_)().swap(resumed_);
  if (suspect_) give_up_lost_leases();
  journal_.begin_epoch({epoch, offered_.sequence});
  check_invariants();
}

void StoredLeases::give_up_lost_leases() {
  suspect_ = false;
  on_leases_lost();
}

std::optional<Error> StoredLeases::why_blocked() const {
  if (!blocked_until_ || *blocked_until_ <= state_.now()) return std::nullopt;
  const auto left = std::chrono::ceil<std::chrono::seconds>(*blocked_until_ - state_.now());
  return Error(Errc::unavailable,
               cat("partition ", to_string(state_.config.partition),
                   ": its leases are damaged, and consumers may still hold its keys, so it "
                   "delivers nothing for ",
                   format_duration(left)));
}

// ---- writing -----------------------------------------------------------------------------------

StoredLease StoredLeases::describe(const LeaseTable::HeldLease& held) const {
  StoredLease lease{.offset = held.lease.offset,
                    .nonce = static_cast<std::uint32_t>(held.lease.nonce.value()),
                    .deliveries = held.lease.deliveries,
                    .length_ms = whole_millis(table_.time_left(state_.now(), held.expiry)),
                    .call = held.marks.call,
                    .uncounted = table_.uncounted(held.lease.offset),
                    .doubtful = held.marks.doubtful,
                    .excused = held.marks.excused,
                    .holder = {table_.holders().find(held.marks.holder)}};
  complete(lease);
  return lease;
}

StoredDue StoredLeases::describe_due(Offset offset) const {
  RetryIndex::Entry entry = table_.retry_of(offset).value_or(RetryIndex::Entry());
  if (const auto held = table_.held(offset)) entry.deliveries = held->lease.deliveries - 1;
  const std::uint64_t wait_ms = entry.due ? whole_millis(*entry.due - state_.now()) : 0;
  // A wait that is over is dated by its end, from which the record's age counts.
  std::vector<DeliveryCount> ended{{.offset = offset}};
  table_.date_ended_waits(state_.now(), ended);
  return {{offset, entry.deliveries, wait_ms, true, table_.uncounted(offset)},
          state_.env.clock.wall_millis().plus(-static_cast<std::int64_t>(ended[0].ready_ms))};
}

LeaseState StoredLeases::describe() {
  state_.follow_changes();
  LeaseState all{.positions = {}, .is_final = phase_ == Phase::sealed_final};
  for (const auto& [lease, expiry] : table_.consumer_leases()) {
    if (const auto held = table_.held(lease.offset); held && held->marks.stored)
      all.leases.push_back(describe(*held));
  }
  window_.clamp(state_.source->bounds().hwm);
  all.window = window_;
  all.reasons = state_.reasons.all();
  changed_.erase({state_.source->bounds().hwm, Offset(UINT64_MAX)});
  for (const OffsetRun& run : changed_.runs()) {
    for (Offset at = run.begin; at < run.end;) {
      const Offset next = std::min(table_.next_unsettled(at), run.end);
      if (next > at) all.positions.acked_ahead.push_back({at, next});
      if (next < run.end && table_.is_rescheduled(next)) all.dues.push_back(describe_due(next));
      at = next.next();
    }
  }
  complete_state(all);
  if (blocked_until_) all.blocked_ms = whole_millis(*blocked_until_ - state_.now());
  return all;
}

void StoredLeases::note_clock() {
  const Nanos offset = state_.history.now().offset();
  if (std::chrono::abs(offset - std::exchange(clock_offset_, offset).value_or(offset)) >
      ClockSteps::kStepMin)
    may_be_misdated_ = true;
}

void StoredLeases::follow_clock(bool trusted) {
  note_clock();
  const bool has_times = !changed_.empty() || (grants_unstored() && table_.stored_leases() > 0);
  if (has_times && trusted && may_be_misdated_ && !is_sealed()) journal_.rewrite();
  may_be_misdated_ = has_times && !trusted;
}

void StoredLeases::write_held(Offset offset) {
  if (grants_unstored()) note_clock();
  if (const auto held = table_.held(offset)) journal_.entry().held(describe(*held));
}

void StoredLeases::write_outdated() {
  for (const Offset offset : std::exchange(table_.outdated(), {})) {
    if (const auto held = table_.held(offset); held && held->marks.stored) {
      write_held(offset);
    } else if (!table_.is_settled(offset) || !write_settled(offset, table_.was_acked(offset))) {
      journal_.entry().ended(offset);
    }
  }
}

void StoredLeases::note_settling(Lease lease, Nanos expiry) {
  const auto held = table_.held(lease.offset);
  urgent_ =
      urgent_ || (held && held->lease == lease && held->marks.stored && expiry < held->expiry);
}

Task<Result<void>> StoredLeases::commit(Deadline deadline) {
  state_.follow_changes();
  write_outdated();
  if (blocked_until_ && !why_blocked()) {
    blocked_until_.reset();
    journal_.rewrite();
  }
  return journal_.commit(deadline);
}

void StoredLeases::note_changed(Offset offset) {
  note_clock();
  state_.follow_changes();
  write_outdated();
  if (!table_.is_settled(offset)) {
    journal_.entry().due(describe_due(offset));
  } else if (!write_settled(offset, false)) {
    return;
  }
  changed_.insert(offset);
  if (changed_since_) changed_since_->insert(offset);
}

void StoredLeases::mark_window(const WindowMarks& marks) {
  window_.merge(marks);
  if (state_.closing) return;
  journal_.entry().window(marks);
  if (phase_ == Phase::sealed_final) journal_.entry().mark_final();
}

void StoredLeases::note_late_commit(LateCommit commit) {
  // What consumers know of was committed by an earlier owner.
  commit.begin = std::max(commit.begin, table_.position_end());
  if (commit.begin < commit.end) mark_window({.late = {commit}});
}

std::uint64_t StoredLeases::begin_full_store() {
  // Stores that overlap share a number, so the first of them that succeeds counts.
  if (!changed_since_) changed_since_.emplace();
  return full_stores_;
}

void StoredLeases::forget_changes(std::uint64_t store) {
  if (store != full_stores_ || !changed_since_) return;
  ++full_stores_;
  if (!changed_.empty()) journal_.rewrite();
  changed_ = std::move(*changed_since_);
  changed_since_.reset();
}

// ---- changing the owner ------------------------------------------------------------------------

bool StoredLeases::is_in_service() const {
  return !state_.config.is_in_service || state_.config.is_in_service();
}

Task<void> StoredLeases::await_service() {
  while (!is_in_service()) co_await state_.config.service_began->wait();
  update_expiry();
}

void StoredLeases::wait_for_consumer() {
  if (consumers_ != Consumers::none_yet || state_.closing) return;
  consumers_ = Consumers::awaited;
  update_expiry();
  state_.tasks.spawn("delivery: await a consumer", end_wait_for_consumer());
}

Task<void> StoredLeases::end_wait_for_consumer() {
  co_await sleep_for(state_.env, kConsumerWait);
  note_consumer();
}

void StoredLeases::note_consumer() {
  if (std::exchange(consumers_, Consumers::assumed_back) == Consumers::awaited) update_expiry();
}

void StoredLeases::set_collecting(bool collecting) {
  collecting_ = collecting;
  update_expiry();
}

void StoredLeases::update_expiry() {
  const bool suspends = is_sealed() || collecting_ || !is_in_service() ||
                        consumers_ == Consumers::awaited ||
                        (!grants_unstored() && !journal_.is_ready());
  if (state_.closing || table_.is_expiry_suspended() == suspends) return;
  if (suspends) {
    table_.suspend_expiry(state_.now());
  } else {
    table_.resume_expiry(state_.now());
  }
  state_.offer_and_arm();
}

void StoredLeases::seal() {
  if (is_sealed()) return;
  phase_ = Phase::sealed;
  update_expiry();
  state_.offer();
  write_outdated();
  store_all();
  if (table_.stored_leases() > 0) phase_ = Phase::sealed_final;
  if (phase_ == Phase::sealed_final || blocked_until_ || state_.reasons.was_used())
    journal_.rewrite();
  check_invariants();
}

void StoredLeases::unseal() {
  if (!is_sealed() || state_.closing) return;
  const Phase before = std::exchange(phase_, Phase::serving);
  update_expiry();
  if (before == Phase::sealed_final) journal_.rewrite();
  check_invariants();
}

void StoredLeases::check_invariants() const {
  NARAD_ASSERT(!is_sealed() || table_.is_expiry_suspended() || state_.closing,
               "a sealed lease could expire");
  NARAD_ASSERT(resumed_.empty() || !journal_.has_begun());
}

Task<void> StoredLeases::close(bool rest_is_stored) {
  const bool was_sealed = is_sealed();
  seal();
  if (!rest_is_stored && !was_sealed && is_sealed()) phase_ = Phase::sealed;
  if (rest_is_stored && !state_.config.replicated) forget_changes(begin_full_store());
  return journal_.close();
}

}  // namespace narad::delivery
