// The part of FairSelector that reads keys and priorities from the log.
#include <algorithm>
#include <utility>

#include "internal/storage/delivery/delivery_state.h"
#include "internal/storage/delivery/fair/fair_selector.h"

namespace narad::delivery {
namespace {

// Consumers wait for a scan of the disk until it is this old, so that a small backlog is served
// fairly from its first message on.
constexpr Nanos kScanHeadStart = std::chrono::milliseconds(100);
// One consume prepares for this long. The next one goes on from there.
constexpr Nanos kPrepareTime = std::chrono::seconds(1);
// For this long, a new table leases nothing while the keys of resumed leases are being fetched.
constexpr Nanos kFetchWait = std::chrono::seconds(10);
// A partition may use this much for ready records, and again for waiting ones and for buckets, even
// if the node's memory for fair topics is used up.
constexpr std::uint64_t kOwnMemoryBytes = 256U << 10U;
// This many records count as unread after a failed scan, and are identified with one read.
constexpr std::uint32_t kUnreadRecords = 1024;
constexpr std::uint64_t kUnreadBytes = 1U << 20U;

}  // namespace

bool FairSelector::has_memory() const {
  return !keys_ || memory_.left() > 0 || keys_->active_bytes() < kOwnMemoryBytes;
}

// No ack frees the bucket of a key without records, so those must not keep the scan waiting.
void FairSelector::count_memory() {
  for (memory_.set(keys_->bytes()); memory_.left() == 0 && keys_->bucket_bytes() > kOwnMemoryBytes;
       memory_.set(keys_->bytes()))
    keys_->forget_bucket();
  keys_->save_memory(memory_.left() == 0 && keys_->bytes() > 2 * kOwnMemoryBytes);
}

std::uint64_t FairSelector::unscanned() const {
  const Offset hwm = state_.source->bounds().hwm;
  return rules_.fair ? hwm.minus(std::min(hwm, std::max(scanned_, state_.table.frontier()))) : 0;
}

void FairSelector::follow_log() {
  if (!rules_.fair || scanning_since_ || state_.closing) return;
  const LogBounds bounds = state_.source->bounds();
  if (scanned_ >= bounds.hwm || !has_memory()) return;
  scanned_ = std::min(state_.table.next_unsettled(std::max(scanned_, bounds.oldest)), bounds.hwm);
  KeyScan scan(scanned_);
  // Scanning the records in the object store would download them all, so they are one key.
  scan.extend_to(std::min(bounds.local, bounds.hwm));
  state_.source->scan_cached(scan);
  accept(scan);
  if (scanned_ >= bounds.hwm || !has_memory()) return;
  scanning_since_ = state_.now();
  state_.tasks.spawn("delivery: scan keys", scan_disk());
}

void FairSelector::accept(const KeyScan& scan) {
  for (const StoredRecord& record : scan.delayed) state_.note_due_time(record);
  state_.follow_changes();
  const auto is_plain = [](const KeyScan::Run& run) { return run.tenant == Tenant(); };
  if (!keys_ && !std::ranges::all_of(scan.runs, is_plain)) start_table();
  scanned_ = scan.end();
  if (!keys_) return;
  keys_->advance(state_.now());
  keys_->add(scan);
  count_memory();
}

Task<void> FairSelector::scan_disk() {
  for (;;) {
    const LogBounds bounds = state_.source->bounds();
    scanned_ = std::min(state_.table.next_unsettled(std::max(scanned_, bounds.oldest)), bounds.hwm);
    if (!rules_.fair || state_.closing || scanned_ >= bounds.hwm || !has_memory()) break;
    KeyScan scan(scanned_);
    scan.extend_to(std::min(bounds.local, bounds.hwm));
    if (scan.runs.empty()) state_.source->scan_cached(scan);
    if (scan.runs.empty()) {
      const std::uint64_t scans = scans_;
      Result<KeyScan> read = co_await state_.source->scan(scanned_);
      if (scans != scans_ || state_.closing) continue;
      // The read for a consumer repairs the records, finds them in the store, or reports the error.
      if (read) scan = std::move(read).value();
      if (scan.runs.empty()) scan.extend_to(std::min(scanned_.plus(kUnreadRecords), bounds.hwm));
    }
    accept(scan);
    state_.offer_and_arm();
    scan_advanced_.notify_all();
  }
  scanning_since_.reset();
  scan_advanced_.notify_all();
}

bool FairSelector::awaits_scan() const {
  if (!scanning_since_) return false;
  const bool has_ready = keys_ ? keys_->ready() > 0 : state_.table.has_free(scanned_);
  return !has_ready || state_.now() < *scanning_since_ + kScanHeadStart;
}

std::optional<Offset> FairSelector::next_to_identify() const {
  if (!keys_ || room() == 0) return std::nullopt;
  const std::optional<Offset> next = keys_->next_to_identify();
  // Without memory, the first free record must still be served, or nothing might ever free any.
  return next && (has_memory() || next == state_.table.lowest_free(scanned_)) ? next : std::nullopt;
}

// Resumed leases must count for their keys before the scan has reached them.
std::vector<Offset> FairSelector::unidentified_leases() const {
  if (rules_.in_flight_max == 0 || !keys_ || (unscanned() == 0 && !keys_->has_unread()) ||
      state_.now() < identifies_leases_at_)
    return {};
  return keys_->unidentified_leases();
}

Task<Result<void>> FairSelector::identify(Offset from, std::uint32_t records_max) {
  NARAD_CO_TRY(state_.try_prefetch(from));
  const std::uint64_t scans = scans_;
  const auto batch = co_await state_.source->read(from, records_max, kUnreadBytes);
  if (state_.closing) co_return state_.closing_error();
  if (!batch && state_.source->bounds().oldest <= from) co_return batch.error();
  if (!batch || scans != scans_) co_return ok();
  if (!batch.value().lost.empty()) state_.skip_lost({}, batch.value().lost);
  KeyScan scan(from);
  for (const StoredRecord& record : batch.value().records) {
    state_.note_due_time(record);
    scan.extend_to(record.offset, Tenant());
    scan.extend_to(record.offset.next(), tenant_of(record.key, record.attributes));
  }
  scan.extend_to(batch.value().next, Tenant());
  state_.follow_changes();
  if (!keys_) co_return ok();
  keys_->identify(scan);
  count_memory();
  state_.offer_and_arm();
  co_return ok();
}

bool FairSelector::needs_preparing() {
  if (!rules_.fair) return by_offset_.needs_preparing();
  catch_up();
  return awaits_scan() || next_to_identify() || !unidentified_leases().empty() ||
         (keys_ ? !check_fetched() : by_offset_.needs_preparing());
}

Task<Result<void>> FairSelector::prepare(std::size_t records_max) {
  NARAD_CO_TRY(co_await learn_keys(records_max));
  co_return keys_ && !state_.closing ? check_fetched() : ok();
}

Task<Result<void>> FairSelector::learn_keys(std::size_t records_max) {
  const Deadline deadline = Deadline::after(state_.env, kPrepareTime);
  while (awaits_scan() && !deadline.passed(state_.env) && !state_.closing)
    (void)co_await scan_advanced_.wait_for(deadline.left(state_.env));
  if (!keys_) co_return co_await by_offset_.prepare(records_max);
  if (!next_to_identify() && unidentified_leases().empty()) co_return ok();

  const auto turn = co_await identifying_.lock();
  for (const Offset offset : unidentified_leases()) {
    const Result<void> read = co_await identify(offset, 1);
    if (read && !deadline.passed(state_.env)) continue;
    if (!read && read.error().code() == Errc::busy && state_.now() < table_began_at_ + kFetchWait)
      co_return state_.read_error(read.error());
    identifies_leases_at_ = state_.now() + kPrepareTime;
    break;
  }
  for (;;) {
    catch_up();
    const std::optional<Offset> next = next_to_identify();
    if (!next || state_.closing) co_return ok();
    const Result<void> read = co_await identify(*next, kUnreadRecords);
    if (keys_ && keys_->ready() > 0) co_return ok();
    if (!read) co_return state_.read_error(read.error());
    if (deadline.passed(state_.env)) break;
    co_await yield(state_.env);
  }
  state_.offered = 0;  // so that a waiting consumer goes on
  state_.offer();
  co_return ok();
}

Task<Result<KeyList>> FairSelector::list_keys(std::uint32_t most, KeyOrder order,
                                              Deadline deadline) {
  catch_up();
  const Deadline scanned = Deadline::after(state_.env, deadline.left(state_.env) / 2);
  while (scanning_since_ && !scanned.passed(state_.env) && !state_.closing)
    (void)co_await scan_advanced_.wait_for(scanned.left(state_.env));
  catch_up();
  KeyList out{.keys = {}, .unread = unscanned()};
  if (!keys_) {
    const LeaseTable& table = state_.table;
    const std::uint64_t all = table.dropped_below(scanned_);
    const std::uint64_t delayed = std::min(all, table.delayed() + table.exhausted());
    const std::uint64_t held = std::min(all - delayed, table.in_flight());
    if (all > 0) out.keys.push_back({{}, all - delayed - held, held, delayed});
    out.total = out.keys.size();
    co_return out;
  }
  FairTable::Listing listing = keys_->list(most, order);
  out.total = listing.total;
  out.unread += listing.unread;
  for (FairTable::Listed& listed : listing.keys) {
    if (listed.sample) {
      const auto fetched = co_await state_.source->prefetch(*listed.sample, deadline);
      if (!fetched) co_return state_.read_error(fetched.error());
      auto read = co_await state_.source->read(*listed.sample, 1, 0);
      if (!read && read.error().code() != Errc::gone) co_return state_.read_error(read.error());
      if (!read || read.value().records.empty() ||
          read.value().records.front().offset != *listed.sample)
        continue;
      listed.load.key = std::move(read.value().records.front().key);
    }
    out.keys.push_back(std::move(listed.load));
  }
  co_return out;
}

}  // namespace narad::delivery
