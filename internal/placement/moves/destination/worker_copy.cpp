// Worker: the move's decisions around a pass of the Copier, before the freeze or under it.
#include <cerrno>

#include "internal/core/model/disks/data_missing.h"
#include "internal/placement/moves/destination/worker.h"
#include "internal/storage/transfer/copy_history.h"
#include "pkg/base/text.h"

namespace narad::moves {

// Opens the staging directory, first disposing of one that another move left behind.
Task<Result<void>> Worker::open_staging() {
  if (std::exchange(rescan_staging_, false) && copier_.is_open()) {
    auto rescan = [](transfer::Staging& staging) { return staging.rescan(); };
    auto rescanned = co_await copier_.job("look at staging", std::move(rescan));
    // not_found: the directory was installed and has not been renamed back.
    if (!rescanned && rescanned.error().code() != Errc::not_found) co_return rescanned.error();
    if (!rescanned) copier_.close();
  }
  if (!copier_.is_open()) {
    auto opened = co_await copier_.open(staged_path());
    if (!opened && opened.error().code() == Errc::conflict) {
      NARAD_CO_TRY(co_await dispose_of(key_.source, key_.move_id, false));
      opened = co_await copier_.open(staged_path());
    }
    if (!opened) co_return opened.error();
  }
  if (auto read = co_await copier_.read_back(); !read && read.error().code() != Errc::cancelled) {
    co_return read;
  }
  copier_.update_figures();
  co_return ok();
}

bool Worker::report_mismatch() {
  std::string why = staging().mismatch();
  if (why.empty()) return false;
  machine_.on_copy_damaged(now(), jitter(), std::move(why));
  return true;
}

Task<Result<Listing>> Worker::take_listing(Step step) {
  if (step.frozen && frozen_listing_) {
    Listing listing = std::move(*frozen_listing_);
    frozen_listing_.reset();
    co_return listing;
  }
  co_return co_await copier_.list();
}

// Called when a freeze has ended without a flip and traffic no longer waits. Persists the high
// watermark reported under the freeze, so that no shorter copy is force-promoted after a restart. A
// disk error is ignored here; the next pass retries and reports it.
Task<void> Worker::record_drain() {
  drain_unrecorded_ = false;
  std::optional<Listing> unused = std::exchange(frozen_listing_, std::nullopt);
  if (!copier_.is_open()) co_return;
  if (unused) (void)co_await copier_.record_hwm(std::move(*unused));
  (void)co_await copier_.sync();
}

void Worker::end_pass(const Error& error) {
  if (copier_.diverged()) {
    machine_.on_went_back(now(), jitter(), copier_.take_divergence());
  } else if (is_data_missing(error) && staging().reached_source()) {
    machine_.on_went_back(now(), jitter(), error.text());
  } else if (copier_.take_overtaken()) {
    machine_.on_overtaken(now(), copier_.figures().missing());
  } else if (error.code() == Errc::cancelled && !machine_.ended()) {
    machine_.on_interrupted(now());
  } else {
    fail_pass(error);
  }
}

void Worker::fail_pass(const Error& error) {
  if (is_disk_full(error)) {
    machine_.on_disk_full(now(), jitter(), error.text());
  } else {
    fail(error);
  }
}

// A source that has reopened its log may have been restored, or have lost segments. If the staged
// records that it has removed may be needed, the copy is quarantined, and a new one begins.
Task<Result<void>> Worker::keep_unproven_copy(const Listing& listing) {
  if (!staging().opened_anew(listing)) co_return ok();
  NARAD_CO_TRY(co_await copier_.read_back());
  const std::vector<transfer::StagedSegment> staged = staging().segments_to_confirm(listing);
  if (staged.empty() || staged.back().base >= transfer::kept_range_of(listing).first)
    co_return ok();
  MoveRef outside{key_.partition, key_.incarnation, RaftIndex(0)};
  NARAD_CO_TRY(const Listing full,
               co_await context_.source.listing(key_.source, std::move(outside)));
  const OwnerAnswer answer = transfer::kept_range_of(full).gone(staged.back().base);
  // A staged segment that the source still has is compared next, and proves the earlier ones too.
  // Records that took the place of staged ones are younger, so both have expired.
  const bool can_compare = staging().has_trusted_bytes_from(transfer::kept_range_of(listing).first);
  if (answer == OwnerAnswer::expired || (answer == OwnerAnswer::freed && can_compare))
    co_return ok();
  const Offset end = staging().newest().listing.hwm;
  NARAD_CO_TRY(co_await copier_.sync());
  copier_.close();
  NARAD_CO_TRY(co_await quarantine_copy(end));
  co_return co_await open_staging();
}

// Reserves space for the listed bytes that are not staged yet. The disk must also hold the other
// workers' reservations and a reserve for client writes.
Task<Result<void>> Worker::reserve_space() {
  const std::uint64_t lacks = copier_.figures().missing();
  context_.reserved[key_.move_id] = {key_.disk, lacks};
  const std::string disk = staged_path();
  auto ask = [&fs = env_.fs, disk] { return fs.space(disk); };
  NARAD_CO_TRY(const DiskSpace space, co_await blocking(env_, "room for a move", std::move(ask)));
  std::uint64_t promised = 0;
  for (const auto& [id, other] : context_.reserved) {
    if (id != key_.move_id && other.disk == key_.disk) promised += other.bytes;
  }
  const bool begins = copier_.figures().staged == 0 && lacks > 0;
  const std::uint64_t spare = begins ? spare_at_admission(space, context_.timing.max_disk_percent)
                                     : transfer::spare_of(space);
  const std::uint64_t needed = lacks + promised + spare;
  if (space.available >= needed) co_return ok();
  if (context_.room.on_disk && co_await context_.room.on_disk(key_.disk, needed)) co_return ok();
  if (context_.room.shrink && !std::exchange(has_shrunk_source_, true)) {
    const std::uint64_t listed = copier_.figures().listed, missing = needed - space.available;
    if (co_await context_.room.shrink(key_.partition, listed - std::min(listed, missing)))
      co_return Error(Errc::unavailable,
                      "it does not fit, so its source frees finished work first");
  }
  co_return Error(
      Errc::unavailable,
      cat(disk, " has ", space.available, " bytes left; ", lacks, " remain to be copied, ",
          promised, " are reserved for other moves, and ", spare, " are kept free",
          spare > transfer::spare_of(space) ? " (moves.max_disk_percent)" : ""),
      ENOSPC);
}

Task<void> Worker::pass(Step step) {
  if (auto opened = co_await open_staging(); !opened) {
    fail_pass(opened.error());
    co_return;
  }
  auto listing = co_await take_listing(step);
  if (!listing) {
    // A promotion after a restart uses only recorded bytes, and the source may never send the
    // others again. A disk error is ignored here, as in record_drain().
    if (!machine_.draining() && !machine_.ended()) (void)co_await copier_.sync();
    end_pass(listing.error());
    co_return;
  }
  if (listing.value().incarnation != key_.incarnation) {
    fail(Error(Errc::gone, "the source has a different incarnation of the topic"));
    co_return;
  }
  if (machine_.draining() && staging().opened_anew(listing.value())) {
    // Comparing histories takes time in proportion to the log's size, so not under a freeze.
    frozen_listing_ = std::move(listing.value());  // for record_drain()
    fail(Error(Errc::unavailable, "the source reopened its log during the freeze"));
    co_return;
  }
  Result<void> accepted = co_await keep_unproven_copy(listing.value());
  if (accepted) accepted = co_await copier_.accept(std::move(listing.value()));
  if (!accepted) {
    end_pass(accepted.error());
    co_return;
  }
  // No space is reserved under a freeze; each chunk still checks the disk's reserve.
  Result<void> ready = ok();
  if (!machine_.draining()) {
    ready = co_await reserve_space();
  } else if (copier_.figures().missing() > context_.timing.lag_bytes) {
    ready = co_await copier_.sync();  // a long drain: one more sync costs little
  }
  auto copied = ready ? co_await copier_.fetch_missing() : Result<std::uint64_t>(ready.error());
  copier_.update_figures();
  if (!copier_.diverged() && report_mismatch()) {
    (void)copier_.take_overtaken();
    co_return;
  }
  if (!copied) {
    end_pass(copied.error());
    co_return;
  }
  machine_.on_pass(now(), copied.value(), staging().newest().listing.hwm);
}

// Only the bulk pass slows down, and only if no rate is configured. Later passes must outrun the
// partition's own traffic.
transfer::Pace Worker::pace() const {
  const metastore::ViewPtr view = context_.metastore.view();
  const bool rate_given = copier_.throttle().rate() != 0 || context_.throttle.rate() != 0 ||
                          view->move_rate.has_value();  // "off" too
  if (!machine_.bulk() || rate_given || interrupted()) return transfer::Pace::full;
  return view->moves_gentle ? transfer::Pace::gentle : transfer::Pace::by_latency;
}

}  // namespace narad::moves
