#include "internal/storage/delivery/journal/aged_leases.h"

#include "internal/storage/delivery/delivery_state.h"
#include "internal/storage/delivery/journal/due_times.h"

namespace narad::delivery {

void AgedLeases::follow(std::span<const TableChange>) {
  if (!table_.outdated().empty()) start_ticking();
}

void AgedLeases::note_granted(Lease lease) {
  start_ticking();
  young_.push_back({lease, next_tick_});
}

void AgedLeases::start_ticking() {
  if (std::exchange(ticking_, true)) return;
  next_tick_ = state_.now() + kTick;
  state_.tasks.spawn("delivery: store leases", tick());
}

Task<void> AgedLeases::tick() {
  do {
    co_await sleep_for(state_.env, kTick);
    next_tick_ = state_.now() + kTick;
    write_outdated();
    store_granted_by(state_.now() - kAge);
  } while (!young_.empty());
  std::vector<Young>().swap(young_);
  ticking_ = false;
}

void AgedLeases::store_granted_by(Nanos time) {
  if (table_.in_flight() == table_.stored_leases()) young_.clear();
  std::erase_if(young_, [&](const Young& one) {
    const auto held = table_.held(one.lease.offset);
    if (!held || held->lease != one.lease) return true;
    if (one.granted_at > time || table_.stored_leases() >= kStoredMax) return false;
    table_.mark_stored(one.lease.offset);
    write_held(one.lease.offset);
    return true;
  });
}

void AgedLeases::complete(StoredLease& lease) const {
  lease.since = state_.env.clock.wall_millis();
}

bool AgedLeases::write_settled(Offset offset, bool acked) {
  journal_.entry().settled({offset, offset.next()}, acked);
  return true;
}

// The settlements in the journal that were no acks are changes to single records.
void AgedLeases::on_resumed_all(const LeaseState& stored) {
  if (stored.positions.frontier > Offset(0))
    changed_.insert({Offset(0), stored.positions.frontier});
  for (const OffsetRun& run : stored.positions.acked_ahead) changed_.insert(run);
  for (const OffsetRun& run : stored.acked) changed_.erase(run);
}

std::optional<StoredLeases::Resumed> AgedLeases::on_stored(const StoredLease& lease,
                                                           bool is_final) {
  using std::chrono::milliseconds;
  // The delivery counts are newer than this replica's own journal, and may hold a backoff. Until it
  // serves, they are older than a follower's later journal, in which a late extend may continue the
  // last delivery.
  const std::uint32_t ended =
      table_.retry_of(lease.offset).value_or(RetryIndex::Entry()).deliveries;
  const std::uint32_t uncounted = table_.uncounted(lease.offset);
  const bool continues = is_collecting() && ended + uncounted == lease.deliveries + lease.uncounted;
  if (!continues && is_outdated(lease, {.deliveries = ended, .uncounted = uncounted}))
    return std::nullopt;
  const UnixMillis now = state_.env.clock.wall_millis();
  // It is negative if a slightly faster clock has dated the lease.
  const milliseconds outage(now.value() - start_of_wait(lease.since, now).value());
  return Resumed{left_after_outage(milliseconds(lease.length_ms), outage),
                 lease.doubtful || !is_final};
}

}  // namespace narad::delivery
