#include "internal/storage/delivery/ordered/stored_leases.h"

#include <algorithm>
#include <unordered_set>

#include "internal/storage/delivery/delivery_state.h"

namespace narad::delivery {

StoredLeases::StoredLeases(DeliveryState& state, KeyTable& keys, const DecodedLeases& stored)
    : state_(state),
      table_(state.table),
      keys_(keys),
      journal_(state.env,
               {state.config.partition, state.config.directory, state.config.identity,
                stored.version, state.config.replicated, [this] { return describe(); }}) {
  resume(stored.state);
  if (stored.readability == Readability::intact) return;
  ++state.counters.state_unreadable_total;
  // Operator: Nothing was lost if `took over leases that only a follower had` follows. Check the
  // disk.
  NARAD_LOG_ERROR(state.env.log,
                  "stored leases are damaged; unless a follower has them, a key may be delivered "
                  "to two consumers at once",
                  {"partition", to_string(state.config.partition)}, {"problem", stored.problem});
  journal_.rewrite();
}

// The keys are locked before any scan, which could otherwise lease a record in front of a leased
// one. Nobody knows how much of a lease has passed, so each starts again.
void StoredLeases::resume(const LeaseState& stored) {
  table_.add_known_acks(stored.acked);
  for (const StoredLease& lease : stored.leases) {
    const Nanos expiry = state_.now() + std::chrono::milliseconds(lease.length_ms);
    const Lease resumed{lease.offset, LeaseNonce(lease.nonce), lease.deliveries};
    if (!table_.resume(resumed, expiry)) {
      // The other consumer files have its holder's ack, which the journal did not get in time.
      if (table_.is_settled(lease.offset))
        table_.add_known_acks({{lease.offset, lease.offset.next()}});
      continue;
    }
    keys_.lock(lease.offset, lease.key);
    attempts_.add(lease.attempt, resumed, Attempts::Stage::repeated);
  }
}

void StoredLeases::begin_epoch(std::uint64_t epoch, std::string_view offer) {
  const DecodedLeases offered = decode_leases(as_bytes(offer), state_.config.identity);
  const bool takes =
      !journal_.has_begun() && !state_.closing && offered.version > journal_.version();
  if (takes) {
    for (const auto& [lease, expiry] : table_.consumer_leases())
      (void)table_.release(state_.now(), lease);
    state_.adopt(offered.state.positions);
    state_.follow_changes();
    resume(offered.state);
    state_.offer_and_arm();
  }
  journal_.begin_epoch({epoch, takes ? offered.version.sequence : 0});
}

StoredLease StoredLeases::describe(Lease lease, std::uint32_t deliveries, Nanos length) const {
  const auto ms = std::chrono::ceil<std::chrono::milliseconds>(std::max(length, Nanos(0)));
  return {lease.offset,
          keys_.key_of(lease.offset),
          static_cast<std::uint32_t>(lease.nonce.value()),
          deliveries,
          static_cast<std::uint64_t>(ms.count()),
          attempts_.attempt_of(lease.offset)};
}

LeaseState StoredLeases::describe() {
  state_.follow_changes();
  LeaseState all{table_.positions(), table_.known_acks()};
  for (const auto& [lease, expiry] : table_.consumer_leases())
    all.leases.push_back(describe(lease, lease.deliveries, expiry - state_.now()));
  return all;
}

// Every settlement is recorded, whoever made it. A record that came back after a failover would
// follow later ones of its key.
void StoredLeases::follow(std::span<const TableChange> changes) {
  for (const TableChange& change : changes) {
    const Offset first = change.records.begin;
    if (change.kind == TableChange::Kind::settled) {
      journal_.entry().settled(change.records,
                               change.records.count() == 1 && table_.was_acked(first));
    } else if (change.kind == TableChange::Kind::lease_ended) {
      journal_.entry().ended(first);
      attempts_.end(first);
    }
  }
}

void StoredLeases::note_taken(std::span<const Lease> leases, const ConsumeOptions& options) {
  for (const Lease& lease : leases) {
    attempts_.add(options.attempt.id, lease, Attempts::Stage::taken);
    note_held(lease, options.visibility);
  }
}

void StoredLeases::note_held(Lease lease, Nanos length) {
  const std::uint32_t deliveries = table_.deliveries_held(lease.offset);
  if (deliveries == 0) return;
  state_.follow_changes();
  journal_.entry().held(describe(lease, deliveries, length));
}

Task<Result<void>> StoredLeases::grant(std::span<const LeasedRecord> records) {
  NARAD_CO_TRY(co_await journal_.commit(Deadline::after(state_.env, kLeaseCommitTimeout)));
  for (const LeasedRecord& leased : records) {
    if (table_.is_live(state_.now(), {leased.record.offset, leased.nonce}))
      attempts_.set_stage(leased.record.offset, Attempts::Stage::granted);
  }
  co_return ok();
}

Task<Result<ConsumeResult>> StoredLeases::repeat_attempt(ConsumeOptions options) {
  const Deadline deadline = Deadline::after(state_.env, kLeaseCommitTimeout);
  NARAD_CO_TRY(co_await journal_.ready(deadline));
  ConsumeResult out;
  for (const Lease& lease : attempts_.granted_to(options.attempt.id, options.records_max)) {
    NARAD_CO_TRY(state_.try_prefetch(lease.offset));
    NARAD_CO_TRY(ReadBatch read, co_await state_.source->read(lease.offset, 1, 0));
    if (read.records.empty() || read.records.front().offset != lease.offset) break;
    out.records.push_back({std::move(read.records.front()), lease.nonce, lease.deliveries});
  }
  if (options.may_lease && !options.may_lease()) co_return ConsumeResult();
  // A lease that has ended takes the later ones of its key out of the response.
  std::unordered_set<std::uint64_t> interrupted;
  std::erase_if(out.records, [&](const LeasedRecord& leased) {
    const Lease lease{leased.record.offset, leased.nonce};
    const std::uint64_t key = key_hash(leased.record);
    if (interrupted.contains(key) || state_.settle(SettleMode::extend, lease, options.visibility,
                                                   state_.now()) != SettleStatus::done) {
      interrupted.insert(key);
      return true;
    }
    attempts_.set_stage(lease.offset, Attempts::Stage::repeated);
    return false;
  });
  if (out.records.empty()) co_return out;
  state_.offer_and_arm();
  NARAD_CO_TRY(co_await journal_.commit(deadline));
  out.outcome = ReserveOutcome::leased;
  co_return out;
}

}  // namespace narad::delivery
