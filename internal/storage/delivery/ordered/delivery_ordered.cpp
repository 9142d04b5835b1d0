// The members of Delivery that only an ordered partition uses. They pass the changes of the lease
// table on to the table of keys and to the journal, scan the log for keys, and lease in order.
#include <algorithm>
#include <unordered_set>

#include "internal/storage/delivery/delivery_state.h"

namespace narad::delivery {
namespace {

constexpr std::uint32_t kScanRecords = 1024;
constexpr std::uint64_t kScanBytes = 1U << 20U;
// One consume scans for this long. The next one goes on from there.
constexpr Nanos kScanTime = std::chrono::seconds(1);
// A partition may queue this many records even if the node's memory for keys is used up.
constexpr std::uint64_t kQueuedRecordsMin = 4096;
// This keeps the journal small enough for one call to a follower.
constexpr std::uint64_t kOrderedLeasesMax = 65'536;

std::uint64_t whole_millis(Nanos length) {
  const auto ms = std::chrono::ceil<std::chrono::milliseconds>(std::max(length, Nanos(0)));
  return static_cast<std::uint64_t>(ms.count());
}

}  // namespace

LeaseJournal* Delivery::journal() { return impl_->ordered ? &impl_->ordered->journal : nullptr; }

// ---- the journal -------------------------------------------------------------------------------

void Delivery::Impl::open_ordered(const DecodedLeases& stored) {
  if (stored.readability != Readability::intact) {
    ++counters.state_unreadable_total;
    // Operator: Nothing was lost if `took over leases that only a follower had` follows. Check the
    // disk.
    NARAD_LOG_ERROR(env.log,
                    "stored leases are damaged; unless a follower has them, a key may be delivered "
                    "to two consumers at once",
                    {"partition", to_string(config.partition)}, {"problem", stored.problem});
  }
  // These are in the journal already, so the table reports only what comes after them.
  pending = table.adopt(stored.state.positions, source->bounds().hwm);
  if (!pending.empty()) note_unsaved();
  ordered.emplace(*this, LeaseJournal::Options{config.partition, config.directory, config.identity,
                                               stored.version, config.replicated,
                                               [this] { return describe_leases(); }});
  table.report_to(ordered->changes);
  resume_leases(stored.state);
  if (stored.readability != Readability::intact) ordered->journal.rewrite();
}

// The keys are locked before any scan, which could otherwise lease a record in front of a leased
// one. Nobody knows how much of a lease has passed, so each starts again.
void Delivery::Impl::resume_leases(const LeaseState& state) {
  table.add_known_acks(state.acked);
  for (const StoredLease& lease : state.leases) {
    const Nanos expiry = now() + std::chrono::milliseconds(lease.length_ms);
    const Lease resumed{lease.offset, LeaseNonce(lease.nonce), lease.deliveries};
    if (!table.resume(resumed, expiry)) {
      // The other consumer files have its holder's ack, which the journal did not get in time.
      if (table.is_settled(lease.offset))
        table.add_known_acks({{lease.offset, lease.offset.next()}});
      continue;
    }
    ordered->keys.lock(lease.offset, lease.key);
    ordered->attempts.add(lease.attempt, resumed, Attempts::Stage::repeated);
  }
}

void Delivery::begin_lease_epoch(std::uint64_t epoch, std::string_view offer) {
  Impl& me = *impl_;
  LeaseJournal& journal = me.ordered->journal;
  const DecodedLeases offered = decode_leases(as_bytes(offer), me.config.identity);
  const bool takes = !journal.has_begun() && !me.closing && offered.version > journal.version();
  if (takes) {
    for (const auto& [lease, expiry] : me.table.consumer_leases())
      (void)me.table.release(me.now(), lease);
    (void)adopt(offered.state.positions, {});
    me.follow_changes();
    me.resume_leases(offered.state);
    me.offer_and_arm();
  }
  journal.begin_epoch({epoch, takes ? offered.version.sequence : 0});
}

LeaseState Delivery::Impl::describe_leases() {
  follow_changes();
  LeaseState state{table.positions(), table.known_acks()};
  for (const auto& [lease, expiry] : table.consumer_leases()) {
    state.leases.push_back({lease.offset, ordered->keys.key_of(lease.offset),
                            static_cast<std::uint32_t>(lease.nonce.value()), lease.deliveries,
                            whole_millis(expiry - now()),
                            ordered->attempts.attempt_of(lease.offset)});
  }
  return state;
}

// Every settlement is recorded, whoever made it. A record that came back after a failover would
// follow later ones of its key.
void Delivery::Impl::follow_changes() {
  for (const TableChange& change : ordered->changes) {
    const Offset first = change.records.begin;
    if (change.kind == TableChange::Kind::settled) {
      ordered->journal.entry().settled(change.records,
                                       change.records.count() == 1 && table.was_acked(first));
    } else if (change.kind == TableChange::Kind::lease_ended) {
      ordered->journal.entry().ended(first);
      ordered->attempts.end(first);
    }
    ordered->keys.follow(change);
  }
  ordered->changes.clear();
  ordered->memory.set(ordered->keys.bytes());
}

void Delivery::Impl::note_held(Lease lease, Nanos length) {
  const std::uint32_t deliveries = table.deliveries_held(lease.offset);
  if (deliveries == 0) return;
  follow_changes();
  ordered->journal.entry().held({lease.offset, ordered->keys.key_of(lease.offset),
                                 static_cast<std::uint32_t>(lease.nonce.value()), deliveries,
                                 whole_millis(length), ordered->attempts.attempt_of(lease.offset)});
}

// ---- scanning ----------------------------------------------------------------------------------

bool Delivery::Impl::scan_is_full() const {
  const std::uint64_t queued = ordered->keys.queued();
  return queued >= kWaitingMessagesMax ||
         (queued >= kQueuedRecordsMin && ordered->memory.left() == 0);
}

std::uint64_t Delivery::Impl::room_in_order() {
  table.follow(now(), source->bounds());
  follow_changes();
  const std::uint64_t most = std::min(caps.in_flight_max, kOrderedLeasesMax);
  return most - std::min(most, table.in_flight());
}

std::uint64_t Delivery::Impl::ready_in_order() {
  const std::uint64_t room = room_in_order();
  const Offset hwm = source->bounds().hwm;
  const std::uint64_t unscanned =
      scan_is_full() ? 0 : hwm.minus(std::min(hwm, ordered->keys.scan_position()));
  return std::min(room, ordered->keys.ready_keys() + unscanned);
}

Task<Result<void>> Delivery::Impl::prepare_in_order(std::size_t records_max) {
  const KeyTable& keys = ordered->keys;
  NARAD_CO_TRY(co_await ordered->journal.ready(Deadline::after(env, kLeaseCommitTimeout)));
  const Deadline deadline = Deadline::after(env, kScanTime);
  for (bool first = true; !closing && room_in_order() > 0; first = false) {
    const bool short_of_records = first && keys.queued() < table.in_flight() + records_max;
    if ((keys.has_fresh_key() && !short_of_records) || scan_is_full() ||
        keys.scan_position() >= source->bounds().hwm)
      break;
    if (deadline.passed(env)) {
      offered = 0;  // so that a waiting consumer goes on
      break;
    }
    if (Result<void> scanned = co_await scan(); !scanned) {
      if (keys.ready_keys() == 0) co_return scanned;
      break;
    }
  }
  // No lease runs while its record comes from the object store.
  const std::optional<Offset> next = room_in_order() > 0 ? keys.next() : std::nullopt;
  if (auto fetched = next ? source->prefetch(*next) : ok(); !fetched)
    co_return fetched.error().with_context(cat("reading ", to_string(config.partition)));
  co_return ok();
}

Task<Result<void>> Delivery::Impl::scan() {
  KeyTable& keys = ordered->keys;
  const Offset from = keys.scan_position();
  const auto turn = co_await ordered->scan_lock.lock();
  if (keys.scan_position() != from) co_return ok();
  const Result<void> fetched = source->prefetch(from);
  Result<ReadBatch> batch = fetched ? Result<ReadBatch>(ReadBatch()) : fetched.error();
  if (fetched) batch = co_await source->read(from, kScanRecords, kScanBytes);
  if (!batch && source->bounds().oldest > from) co_return ok();  // retention has deleted them
  if (!batch) co_return batch.error().with_context(cat("reading ", to_string(config.partition)));
  if (!batch.value().lost.empty()) {
    // A stored lease ends too, because its record could not join a queue afterwards.
    std::vector<Lease> held;
    for (const auto& [lease, expiry] : table.consumer_leases()) held.push_back(lease);
    skip_lost(held, batch.value().lost);
  }
  follow_changes();
  for (const StoredRecord& record : batch.value().records) {
    if (const auto due = wait_of(record)) table.delay(record.offset, *due);
    keys.add(record.offset, key_hash(record));
  }
  keys.skip_to(batch.value().next);
  offer_and_arm();
  co_return ok();
}

// ---- leasing -----------------------------------------------------------------------------------

ReserveOutcome Delivery::Impl::reserve_in_order(Taken& taken, const ConsumeOptions& options) {
  const std::uint64_t room = room_in_order();
  if (room == 0) return ReserveOutcome::cap;
  ordered->keys.reserve(now() + options.visibility,
                        std::min<std::uint64_t>(room, options.records_max), taken.leases);
  // A read that ends early then leaves a prefix of each key.
  std::ranges::sort(taken.leases, {}, &Lease::offset);
  taken.keys.clear();
  for (const Lease& lease : taken.leases) {
    taken.keys.push_back(ordered->keys.key_of(lease.offset));
    ordered->attempts.add(options.attempt.id, lease, Attempts::Stage::taken);
    note_held(lease, options.visibility);
  }
  if (!taken.leases.empty()) return ReserveOutcome::leased;
  const bool is_held_back = scan_is_full() && ordered->keys.scan_position() < source->bounds().hwm;
  return is_held_back ? ReserveOutcome::too_many_wait : ReserveOutcome::all_reserved;
}

void Delivery::Impl::keep_prefixes(Taken& taken, ConsumeResult& out) {
  std::unordered_set<std::uint64_t> interrupted;
  std::vector<LeasedRecord> read = std::exchange(out.records, {});
  out.records.reserve(read.size());
  auto record = read.begin();
  for (std::size_t i = 0; i < taken.leases.size(); ++i) {
    const Lease lease = taken.leases[i];
    const bool was_read = record != read.end() && record->record.offset == lease.offset;
    if (was_read && !interrupted.contains(taken.keys[i]) && table.is_live(now(), lease)) {
      out.records.push_back(std::move(*record));
    } else {
      interrupted.insert(taken.keys[i]);
      if (was_read) taken.release(lease);
    }
    if (was_read) ++record;
  }
  offer_and_arm();
}

Task<Result<ConsumeResult>> Delivery::Impl::repeat_attempt(ConsumeOptions options) {
  const Deadline deadline = Deadline::after(env, kLeaseCommitTimeout);
  NARAD_CO_TRY(co_await ordered->journal.ready(deadline));
  ConsumeResult out;
  for (const Lease& lease : ordered->attempts.granted_to(options.attempt.id, options.records_max)) {
    NARAD_CO_TRY(source->prefetch(lease.offset));
    NARAD_CO_TRY(ReadBatch read, co_await source->read(lease.offset, 1, 0));
    if (read.records.empty() || read.records.front().offset != lease.offset) break;
    out.records.push_back({std::move(read.records.front()), lease.nonce, lease.deliveries});
  }
  if (options.may_lease && !options.may_lease()) co_return ConsumeResult();
  // A lease that has ended takes the later ones of its key out of the response.
  std::unordered_set<std::uint64_t> interrupted;
  std::erase_if(out.records, [&](const LeasedRecord& leased) {
    const Lease lease{leased.record.offset, leased.nonce};
    const std::uint64_t key = key_hash(leased.record);
    if (interrupted.contains(key) ||
        settle(SettleMode::extend, lease, options.visibility, now()) != SettleStatus::done) {
      interrupted.insert(key);
      return true;
    }
    ordered->attempts.set_stage(lease.offset, Attempts::Stage::repeated);
    return false;
  });
  if (out.records.empty()) co_return out;
  offer_and_arm();
  NARAD_CO_TRY(co_await ordered->journal.commit(deadline));
  out.outcome = ReserveOutcome::leased;
  co_return out;
}

}  // namespace narad::delivery
