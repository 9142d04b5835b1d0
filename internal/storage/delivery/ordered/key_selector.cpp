#include "internal/storage/delivery/ordered/key_selector.h"

#include <algorithm>

#include "internal/storage/delivery/delivery_state.h"

namespace narad::delivery {
namespace {

constexpr std::uint32_t kScanRecords = 1024;
constexpr std::uint64_t kScanBytes = 1U << 20U;
// One consume scans for this long. The next one goes on from there.
constexpr Nanos kScanTime = std::chrono::seconds(1);
// To fill a batch from one key, a consume scans for this long, or until this many records are
// ready.
constexpr Nanos kLookAheadTime = std::chrono::milliseconds(500);
constexpr std::uint64_t kLookAheadRecords = 4096;
// To find further keys, a consume scans for this long.
constexpr Nanos kKeySearchTime = std::chrono::milliseconds(20);
constexpr std::uint64_t kUncutResponseBytes = 4U << 20U;
// A partition may queue this many records even if the node's memory for keys is used up.
constexpr std::uint64_t kQueuedRecordsMin = 4096;
// This keeps the journal small enough for one call to a follower.
constexpr std::uint64_t kOrderedLeasesMax = 65'536;

}  // namespace

KeySelector::KeySelector(DeliveryState& state)
    : state_(state), keys_(state.table), memory_(state.config.key_memory), scan_lock_(state.env) {
  state.table.report_to(&state.table_changes);
}

void KeySelector::follow(std::span<const TableChange> changes) {
  for (const TableChange& change : changes) keys_.follow(change);
  memory_.set(keys_.bytes());
}

bool KeySelector::scan_is_full() const {
  const std::uint64_t queued = keys_.queued();
  return queued >= kWaitingMessagesMax || (queued >= kQueuedRecordsMin && memory_.left() == 0);
}

std::uint64_t KeySelector::room() {
  state_.table.follow(state_.now(), state_.source->bounds());
  state_.follow_changes();
  const std::uint64_t most = std::min(state_.caps.in_flight_max, kOrderedLeasesMax);
  return most - std::min(most, state_.table.in_flight());
}

std::uint64_t KeySelector::ready() {
  const std::uint64_t allowed = room();
  const Offset hwm = state_.source->bounds().hwm;
  const std::uint64_t unscanned =
      scan_is_full() ? 0 : hwm.minus(std::min(hwm, keys_.scan_position()));
  return std::min(allowed, keys_.ready_keys() + unscanned);
}

Task<Result<bool>> KeySelector::read_keys(Offset end, KeyReader reader, Deadline deadline) {
  for (;; co_await yield(state_.env)) {
    if (state_.closing) co_return state_.closing_error();
    const LogBounds bounds = state_.source->bounds();
    state_.table.follow(state_.now(), bounds);
    state_.follow_changes();
    const Offset from = keys_.scan_position();
    const bool is_costly = from < bounds.local || !memory_.is_half_free();
    if (from >= std::min(end, bounds.hwm) || scan_is_full() ||
        (reader == KeyReader::observer && is_costly))
      co_return true;
    if (deadline.passed(state_.env)) co_return false;
    Result<void> scanned = co_await state_.source->prefetch(from, deadline);
    if (scanned) scanned = co_await scan();
    if (!scanned && scanned.error().code() != Errc::busy) co_return scanned.error();
    if (!scanned) co_return false;
  }
}

// Records in the object store would be fetched twice.
bool KeySelector::may_fill_batch(std::size_t records_max, Offset end) const {
  const Offset from = keys_.scan_position();
  return from < end && from >= state_.source->bounds().local && !scan_is_full() &&
         keys_.deliverable() < kLookAheadRecords && keys_.ready_keys() > 0 &&
         keys_.next_queue_length() < records_max;
}

bool KeySelector::may_find_key(Offset end) const {
  const Offset from = keys_.scan_position();
  return from < end && from >= state_.source->bounds().local && !keys_.has_new_key() &&
         memory_.is_half_free();
}

Task<Result<void>> KeySelector::prepare(std::size_t records_max) {
  const Deadline deadline = Deadline::after(state_.env, kScanTime);
  const Deadline look_ahead = Deadline::after(state_.env, kLookAheadTime);
  const Deadline key_search = Deadline::after(state_.env, kKeySearchTime);
  const Offset end = state_.source->bounds().hwm;
  for (bool first = true; !state_.closing && room() > 0; first = false) {
    const bool short_of_records =
        (first && keys_.queued() < state_.table.in_flight() + records_max) ||
        (may_fill_batch(records_max, end) && !look_ahead.passed(state_.env)) ||
        (may_find_key(end) && !key_search.passed(state_.env));
    if ((keys_.has_fresh_key() && !short_of_records) || scan_is_full() ||
        keys_.scan_position() >= state_.source->bounds().hwm)
      break;
    if (deadline.passed(state_.env)) {
      state_.offered = 0;  // so that a waiting consumer goes on
      break;
    }
    if (Result<void> scanned = co_await scan(); !scanned) {
      if (keys_.ready_keys() == 0) co_return scanned;
      break;
    }
  }
  const std::optional<Offset> next = room() > 0 ? keys_.next() : std::nullopt;
  if (auto fetched = next ? state_.try_prefetch(*next) : ok(); !fetched)
    co_return state_.read_error(fetched.error());
  co_return ok();
}

Task<Result<void>> KeySelector::scan() {
  const Offset from = keys_.scan_position();
  const auto turn = co_await scan_lock_.lock();
  if (keys_.scan_position() != from) co_return ok();
  const Result<void> fetched = state_.try_prefetch(from);
  Result<ReadBatch> batch = fetched ? Result<ReadBatch>(ReadBatch()) : fetched.error();
  if (fetched) batch = co_await state_.source->read(from, kScanRecords, kScanBytes);
  if (state_.closing) co_return state_.closing_error();
  if (!batch && state_.source->bounds().oldest > from) co_return ok();  // deleted by retention
  if (!batch) co_return state_.read_error(batch.error());
  if (!batch.value().lost.empty()) {
    // A stored lease ends too, because its record could not join a queue afterwards.
    std::vector<Lease> held;
    for (const auto& [lease, expiry] : state_.table.consumer_leases()) held.push_back(lease);
    state_.skip_lost(held, batch.value().lost);
  }
  state_.skip_absent(batch.value().absent);
  state_.follow_changes();
  if (keys_.queued() == 0) record_bytes_max_ = 0;
  for (const StoredRecord& record : batch.value().records) {
    record_bytes_max_ = std::max<std::uint64_t>(record_bytes_max_, record.bytes());
    state_.note_due_time(record);
    keys_.add(record.offset, key_hash(record));
  }
  keys_.skip_to(batch.value().next);
  state_.offer_and_arm();
  co_return ok();
}

ReserveOutcome KeySelector::select(const ConsumeOptions& options, Selection& out) {
  const std::uint64_t allowed = room();
  if (allowed == 0) return ReserveOutcome::cap;
  keys_.reserve(state_.now() + options.visibility,
                std::min<std::uint64_t>(allowed, options.records_max), out.leases);
  // Reading by offset is faster. But a response that is cut short would then lock every key.
  if (record_bytes_max_ * out.leases.size() <= kUncutResponseBytes)
    std::ranges::sort(out.leases, {}, &Lease::offset);
  for (const Lease& lease : out.leases) out.keys.push_back(keys_.key_of(lease.offset));
  if (!out.leases.empty()) return ReserveOutcome::leased;
  const bool is_held_back = scan_is_full() && keys_.scan_position() < state_.source->bounds().hwm;
  return is_held_back ? ReserveOutcome::too_many_wait : ReserveOutcome::all_reserved;
}

}  // namespace narad::delivery
