#include "internal/storage/delivery/ordered/committed_leases.h"

#include <algorithm>
#include <unordered_set>

#include "internal/storage/delivery/delivery_state.h"

namespace narad::delivery {

std::optional<StoredLeases::Resumed> CommittedLeases::on_stored(const StoredLease& lease, bool) {
  // The other consumer files have its holder's ack, which the journal did not get in time.
  if (table_.is_settled(lease.offset)) table_.add_known_acks({{lease.offset, lease.offset.next()}});
  // No clock may free a key, so the stored length starts again.
  return Resumed{std::chrono::milliseconds(lease.length_ms)};
}

void CommittedLeases::on_leases_lost() {
  const Nanos wait = state_.config.visibility;
  blocked_until_ = state_.now() + wait;
  journal_.replace_damaged();
  // Operator: Consumers may still hold its keys, so it waits for one visibility timeout. Messages
  // that were acked just before may come again. The file is kept as `consumer.leases.unreadable`.
  NARAD_LOG_ERROR(state_.env.log, "no sound copy of the leases exists; the ordered partition waits",
                  {"partition", to_string(state_.config.partition)},
                  {"for", format_duration(wait)});
}

void CommittedLeases::complete_state(LeaseState& state) const {
  state.positions = table_.positions();
  state.acked = table_.known_acks();
}

// The keys are locked before any scan, which could otherwise lease a record in front of a leased
// one.
void CommittedLeases::on_resumed(const StoredLease& lease) {
  keys_.lock(lease.offset, lease.key);
  attempts_.add(lease.attempt, {lease.offset, LeaseNonce(lease.nonce), lease.deliveries},
                Attempts::Stage::repeated);
}

void CommittedLeases::complete(StoredLease& lease) const {
  lease.key = keys_.key_of(lease.offset);
  lease.attempt = attempts_.attempt_of(lease.offset);
}

// Every settlement is recorded, whoever made it. A record that came back after a failover would
// follow later ones of its key.
void CommittedLeases::follow(std::span<const TableChange> changes) {
  for (const TableChange& change : changes) {
    const Offset first = change.records.begin;
    if (change.kind == TableChange::Kind::settled) {
      journal_.entry().settled(change.records,
                               change.records.count() == 1 && table_.was_acked(first));
    } else if (change.kind == TableChange::Kind::lease_ended) {
      attempts_.end(first);
    }
  }
  write_outdated();
}

void CommittedLeases::note_taken(std::span<const Lease> leases, const ConsumeOptions& options) {
  state_.follow_changes();
  for (const Lease& lease : leases) {
    attempts_.add(options.attempt.id, lease, Attempts::Stage::taken);
    table_.mark_stored(lease.offset);
    write_held(lease.offset);
  }
}

Task<Result<void>> CommittedLeases::grant(std::span<const LeasedRecord> records) {
  NARAD_CO_TRY(co_await commit(Deadline::after(state_.env, kLeaseCommitTimeout)));
  for (const LeasedRecord& leased : records) {
    if (table_.is_live(state_.now(), {leased.record.offset, leased.nonce}))
      attempts_.set_stage(leased.record.offset, Attempts::Stage::granted);
  }
  co_return ok();
}

Task<Result<ConsumeResult>> CommittedLeases::repeat_attempt(ConsumeOptions options) {
  const Deadline deadline = Deadline::after(state_.env, kLeaseCommitTimeout);
  NARAD_CO_TRY(co_await journal_.ready(deadline));
  ConsumeResult out;
  for (const Lease& lease : attempts_.granted_to(options.attempt.id, options.records_max)) {
    NARAD_CO_TRY(state_.try_prefetch(lease.offset));
    NARAD_CO_TRY(ReadBatch read, co_await state_.source->read(lease.offset, 1, 0));
    if (read.records.empty() || read.records.front().offset != lease.offset) break;
    out.records.push_back({std::move(read.records.front()),
                           lease.nonce,
                           lease.deliveries,
                           {},
                           table_.uncounted(lease.offset)});
  }
  NARAD_CO_TRY(const bool may_lease, options.ask_gate());
  if (!may_lease) co_return ConsumeResult();
  // A lease that has ended takes the later ones of its key out of the response.
  std::unordered_set<std::uint64_t> interrupted;
  std::erase_if(out.records, [&](const LeasedRecord& leased) {
    const Lease lease{leased.record.offset, leased.nonce};
    const std::uint64_t key = key_hash(leased.record);
    if (interrupted.contains(key) ||
        state_.set_lease_length(lease, options.visibility) != SettleStatus::done) {
      interrupted.insert(key);
      return true;
    }
    attempts_.set_stage(lease.offset, Attempts::Stage::repeated);
    table_.forbid_revoking(lease.offset);
    return false;
  });
  if (out.records.empty()) co_return out;
  state_.offer_and_arm();
  NARAD_CO_TRY(co_await journal_.commit(deadline));
  out.outcome = ReserveOutcome::leased;
  co_return out;
}

}  // namespace narad::delivery
