// The part of FairSelector that reads keys and priorities from the log. The scan goes in the order
// of the log and passes over no ready record, so no record overtakes an older one of its key.
#include <algorithm>
#include <utility>

#include "internal/storage/delivery/delivery_state.h"
#include "internal/storage/delivery/fair/fair_selector.h"

namespace narad::delivery {
namespace {

// Consumers wait for a scan until it is this old, so that a small backlog is served fairly from its
// first message on. They wait no longer, because the topic's other partitions wait with them.
constexpr Nanos kScanHeadStart = std::chrono::milliseconds(100);
// The same for a scan that has found nothing, or that begins in the object store while nothing is
// ready.
constexpr Nanos kLongHeadStart = std::chrono::seconds(1);
// The scan reads the object store, and repeats a failed read, for this long after a client's call.
constexpr Nanos kKeysWantedTime = std::chrono::minutes(1);
constexpr Nanos kScanRetryPause = std::chrono::milliseconds(100);
// One consume prepares for this long. The next one goes on from there.
constexpr Nanos kPrepareTime = std::chrono::seconds(1);
// For this long, a new table leases nothing while the keys of resumed leases are being fetched.
constexpr Nanos kScanFetchWait = std::chrono::seconds(10);
// A partition may use this much for ready records, and again for waiting ones and for buckets, even
// if the node's memory for fair topics is used up.
constexpr std::uint64_t kOwnMemoryBytes = 256U << 10U;
// The limits of one read of whole records.
constexpr std::uint32_t kReadRecords = 1024;
constexpr std::uint64_t kReadBytes = 1U << 20U;

// Whether the record waits, and no consumer has had it.
bool is_first_wait(const LeaseTable& table, Offset offset) {
  const auto retry = table.retry_of(offset);
  return retry && retry->due && retry->deliveries == 0 && table.uncounted(offset) == 0;
}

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

void FairSelector::want_keys() {
  keys_wanted_until_ = state_.now() + kKeysWantedTime;
  catch_up();
}

bool FairSelector::may_scan() {
  const LogBounds bounds = state_.source->bounds();
  if (!rules_.fair || state_.closing || scanned_ >= bounds.hwm) return false;
  scanned_ = std::min(state_.table.next_unsettled(std::max(scanned_, bounds.oldest)), bounds.hwm);
  return scanned_ < bounds.hwm && has_memory() &&
         ((scanned_ >= bounds.local && !scan_failure_) || state_.now() < keys_wanted_until_);
}

void FairSelector::follow_log() {
  if (is_scanning_ || !may_scan()) return;
  accept(scan_without_reading());
  if (!may_scan()) return;
  const bool begins_in_store = scanned_ < state_.source->bounds().local && !has_ready();
  scan_began_at_ = state_.now();
  head_start_until_ = scan_began_at_ + (begins_in_store ? kLongHeadStart : kScanHeadStart);
  is_scanning_ = true;
  scan_failure_.reset();
  state_.tasks.spawn("delivery: scan keys", scan_backlog());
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

KeyScan FairSelector::scan_without_reading() const {
  const LeaseTable& table = state_.table;
  const LogBounds bounds = state_.source->bounds();
  const Offset local = std::min(bounds.local, bounds.hwm);
  // Delayed records have no place in the order, so those in the object store stay unread until due.
  Offset end = scanned_;
  while (end < local && is_first_wait(table, end))
    end = std::min(table.next_unsettled(end.next()), local);
  KeyScan scan(scanned_);
  scan.extend_to(end);
  state_.source->scan_cached(scan);
  return scan;
}

Task<Result<KeyScan>> FairSelector::scan_next() {
  const Offset from = scanned_;
  if (KeyScan scan = scan_without_reading(); !scan.runs.empty()) co_return scan;
  if (from >= state_.source->bounds().local) {
    if (Result<KeyScan> scan = co_await state_.source->scan(from)) {
      // It ends before the first damaged record, which the read below may repair.
      std::vector<KeyScan::Run>& runs = scan.value().runs;
      runs.erase(std::ranges::find(runs, Tenant{Tenant::kUnread}, &KeyScan::Run::tenant),
                 runs.end());
      if (!runs.empty()) co_return scan;
    }
  }
  NARAD_CO_TRY(co_await state_.source->prefetch(from, Deadline::after(state_.env, kPrepareTime)));
  co_return co_await read_tenants(from, kReadRecords);
}

Task<void> FairSelector::scan_backlog() {
  while (may_scan()) {
    const std::uint64_t scans = scans_;
    const Result<KeyScan> scan = co_await scan_next();
    scan_failure_.reset();
    if (scans != scans_ || state_.closing) continue;
    if (scan) {
      accept(scan.value());
    } else if (scan.error().code() != Errc::busy && scanned_ >= state_.source->bounds().oldest) {
      scan_failure_ = scan.error();
    }
    state_.offer_and_arm();
    scan_advanced_.notify_all();
    if (!scan) co_await sleep_for(state_.env, kScanRetryPause);
  }
  is_scanning_ = false;
  scan_advanced_.notify_all();
}

Task<Result<KeyScan>> FairSelector::read_tenants(Offset from, std::uint32_t records_max) {
  const std::uint64_t scans = scans_;
  NARAD_CO_TRY(const ReadBatch batch, co_await state_.source->read(from, records_max, kReadBytes));
  if (state_.closing) co_return state_.closing_error();
  KeyScan scan(from);
  if (scans != scans_) co_return scan;
  if (!batch.lost.empty()) state_.skip_lost({}, batch.lost);
  state_.skip_absent(batch.absent);
  for (const StoredRecord& record : batch.records) {
    state_.note_due_time(record);
    scan.extend_to(record.offset, Tenant());
    scan.extend_to(record.offset.next(), tenant_of(record.key, record.attributes));
  }
  scan.extend_to(batch.next, Tenant());
  co_return scan;
}

bool FairSelector::has_ready() const {
  return keys_ ? keys_->ready() > 0 : state_.table.has_free(scanned_);
}

bool FairSelector::awaits_scan() const {
  return is_scanning_ && (!has_ready() || (state_.now() < head_start_until_ && !scan_failure_));
}

Task<Result<void>> FairSelector::await_scan(Deadline deadline) {
  while (awaits_scan() && !deadline.passed(state_.env) && !state_.closing) {
    Nanos until = head_start_until_;
    if (!has_ready()) {
      if (room() == 0 || next_to_identify()) break;
      if (scan_failure_) co_return state_.read_error(*scan_failure_);
      // A long scan behind a limited key must not look like a store that does not answer.
      if (!keys_ || keys_->limits() == 0) {
        // The consumer tries other partitions meanwhile.
        if (const auto fetched = state_.try_prefetch(scanned_); !fetched)
          co_return state_.read_error(fetched.error());
        until = scan_began_at_ + kLongHeadStart;
      }
    }
    const Nanos wait = std::min(until - state_.now(), deadline.left(state_.env));
    if (wait <= Nanos(0)) break;  // the scan wakes the waiting consumers when it finds a record
    (void)co_await scan_advanced_.wait_for(wait);
  }
  co_return ok();
}

std::optional<Offset> FairSelector::next_to_identify() const {
  if (!keys_ || room() == 0) return std::nullopt;
  const std::optional<Offset> next = keys_->next_to_identify();
  // Without memory, the first free record must still be served, or nothing might ever free any.
  return next && (has_memory() || next == state_.table.lowest_free(scanned_)) ? next : std::nullopt;
}

// Resumed leases must count for their keys before the scan has reached them.
std::vector<Offset> FairSelector::unidentified_leases() const {
  if (rules_.in_flight_max == 0 || !keys_ || knows_all_keys() ||
      state_.now() < identifies_leases_at_)
    return {};
  return keys_->unidentified_leases();
}

Task<Result<void>> FairSelector::identify(Offset from, std::uint32_t records_max) {
  NARAD_CO_TRY(state_.try_prefetch(from));
  const Result<KeyScan> scan = co_await read_tenants(from, records_max);
  if (!scan) co_return state_.source->bounds().oldest > from ? ok() : Result<void>(scan.error());
  state_.follow_changes();
  if (!keys_) co_return ok();
  keys_->identify(scan.value());
  count_memory();
  state_.offer_and_arm();
  co_return ok();
}

bool FairSelector::needs_preparing() {
  if (!rules_.fair) return by_offset_.needs_preparing();
  want_keys();
  return awaits_scan() || next_to_identify() || !unidentified_leases().empty() ||
         (keys_ ? !check_fetched() : by_offset_.needs_preparing());
}

Task<Result<void>> FairSelector::prepare(std::size_t records_max) {
  NARAD_CO_TRY(co_await learn_keys(records_max));
  co_return keys_ && !state_.closing ? check_fetched() : ok();
}

Task<Result<void>> FairSelector::learn_keys(std::size_t records_max) {
  const Deadline deadline = Deadline::after(state_.env, kPrepareTime);
  NARAD_CO_TRY(co_await await_scan(deadline));
  if (!keys_) co_return co_await by_offset_.prepare(records_max);
  if (!next_to_identify() && unidentified_leases().empty()) co_return ok();

  const auto turn = co_await identifying_.lock();
  for (const Offset offset : unidentified_leases()) {
    const Result<void> read = co_await identify(offset, 1);
    if (read && !deadline.passed(state_.env)) continue;
    if (!read && read.error().code() == Errc::busy &&
        state_.now() < table_began_at_ + kScanFetchWait)
      co_return state_.read_error(read.error());
    identifies_leases_at_ = state_.now() + kPrepareTime;
    break;
  }
  for (;;) {
    catch_up();
    const std::optional<Offset> next = next_to_identify();
    if (!next || state_.closing) co_return ok();
    const Nanos began = identifying_since_.value_or(state_.now());
    const Result<void> read = co_await identify(*next, kReadRecords);
    identifying_since_ = next_to_identify() ? std::optional(began) : std::nullopt;
    if (keys_ && keys_->ready() > 0) co_return ok();
    if (!read) co_return state_.read_error(read.error());
    // These reads have one head start too. After it, each consume makes one of them.
    if (state_.now() >= began + kScanHeadStart || deadline.passed(state_.env)) break;
    co_await yield(state_.env);
  }
  state_.offered = 0;  // so that a waiting consumer goes on
  state_.offer();
  co_return ok();
}

Task<Result<bool>> FairSelector::is_at_lease_limit(std::uint64_t key) {
  const bool may_have_its_share =
      state_.table.in_flight() >= share_of_one_key(state_.caps.in_flight_max);
  if (!rules_.fair || (rules_.in_flight_max == 0 && !may_have_its_share) || key == Tenant::kNoKey)
    co_return false;
  const Deadline deadline = Deadline::after(state_.env, kPrepareTime);
  for (want_keys(); !knows_all_keys() && state_.table.in_flight() > 0; want_keys()) {
    const std::vector<Offset> unread = keys_ ? keys_->unidentified_leases() : std::vector<Offset>();
    if (keys_ && unread.empty()) break;
    if (state_.closing) co_return state_.closing_error();
    if (deadline.passed(state_.env)) {
      co_return state_.read_error(
          Error(Errc::unavailable, "the keys of its leases are not known yet; try again"));
    }
    if (unread.empty()) {
      (void)co_await scan_advanced_.wait_for(deadline.left(state_.env));
    } else if (const auto read = co_await identify(unread.front(), 1); !read) {
      co_return state_.read_error(read.error());
    }
  }
  co_return keys_ && keys_->is_at_lease_limit(key);
}

Task<Result<KeyList>> FairSelector::list_keys(std::uint32_t most, KeyOrder order,
                                              Deadline deadline) {
  want_keys();
  const Deadline scanned = Deadline::after(state_.env, deadline.left(state_.env) / 2);
  (void)co_await scan_advanced_.wait_until(
      scanned, [&] { return !is_scanning_ || scan_failure_ || state_.closing; });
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
