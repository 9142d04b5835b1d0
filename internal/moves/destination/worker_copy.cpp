// Worker: one pass of copying, before the freeze or under it.
#include <algorithm>
#include <cerrno>
#include <deque>

#include "internal/moves/destination/worker.h"
#include "internal/moves/histories.h"
#include "internal/wire/data_missing.h"
#include "pkg/base/text.h"

namespace narad::moves {
namespace {

// Fails with ENOSPC if writing `bytes` more would use the disk's reserve.
Result<void> check_spare(FileSystem& fs, const std::string& disk, std::uint64_t bytes) {
  NARAD_TRY(const DiskSpace space, fs.space(disk));
  if (space.available >= bytes + spare_of(space)) return ok();
  return Error(Errc::unavailable,
               cat(disk, " has ", space.available, " bytes left, of which ", spare_of(space),
                   " are kept free"),
               ENOSPC);
}

Result<void> write_back(FileSystem& fs, const std::string& path) {
  NARAD_TRY(auto file, fs.open(path, OpenMode::read_write));
  return file->write_back();
}

}  // namespace

struct Worker::Chunk {
  SegmentRange range;
  bool ends_segment = false;  // as it was listed
  std::string bytes;
};

// The chunks of one pass, fetched concurrently and consumed in order. Shared by the fetch tasks and
// the pass, since either may end first.
struct Worker::Fetch {
  explicit Fetch(Env& env) : changed(env), paying(env) {}
  // The part of each segment that has not been requested. Chunks are cut on demand: their size
  // changes during a pass, and a terabyte has millions of them.
  std::deque<SegmentRange> left;
  std::size_t window = 1;
  std::size_t next = 0;   // to be fetched
  std::size_t taken = 0;  // by the pass
  bool frozen = false;    // the pass runs under a freeze
  bool stopped = false;
  bool interrupted = false;  // fetching stopped for a pause, which may be over by now
  std::map<std::size_t, Result<Chunk>> landed;
  Event changed;
  Mutex paying;  // one chunk of each move waits for a budget, so that moves take turns

  Chunk cut(std::uint64_t bytes_max) {
    SegmentRange& rest = left.front();
    const SegmentRange range{rest.base, rest.from, std::min(rest.bytes, bytes_max)};
    rest.from += range.bytes;
    rest.bytes -= range.bytes;
    const bool ends_segment = rest.bytes == 0;
    if (ends_segment) left.pop_front();
    return {range, ends_segment, {}};
  }
  void stop() {
    stopped = true;
    changed.notify_all();
  }
};

void Worker::update_figures() {
  if (!staging_ || !staging_->reached_source()) return;
  figures_.staged = staging_->bytes();
  figures_.listed = staging_->listed_bytes();
  figures_.write_rate = staging_->newest().listing.bytes_per_second;
  figures_.highest_hwm = staging_->highest_hwm();
}

// Opens the staging directory, first disposing of one that another move left behind.
Task<Result<void>> Worker::open_staging() {
  if (std::exchange(rescan_staging_, false) && staging_) {
    auto rescan = [](Staging& staging) { return staging.rescan(); };
    auto rescanned = co_await job("look at staging", std::move(rescan));
    // not_found: the directory was installed and has not been renamed back.
    if (!rescanned && rescanned.error().code() != Errc::not_found) co_return rescanned.error();
    if (!rescanned) staging_.reset();
  }
  if (!staging_) {
    auto open = [&fs = env_.fs, directory = staged_path(),
                 owner = StagingOwner{key_.partition, key_.incarnation, key_.move_id,
                                      key_.source}]() -> Result<std::shared_ptr<Staging>> {
      NARAD_TRY(auto staging, Staging::open(fs, directory, owner));
      return std::shared_ptr<Staging>(std::move(staging));
    };
    auto opened = co_await blocking(env_, "open staging", open);
    if (!opened && opened.error().code() == Errc::conflict) {
      NARAD_CO_TRY(co_await dispose_of(key_.source, key_.move_id, false));
      opened = co_await blocking(env_, "open staging", open);
    }
    if (!opened) co_return opened.error();
    staging_ = std::move(opened.value());
  }
  if (auto read = co_await read_back(); !read && read.error().code() != Errc::cancelled) {
    co_return read;
  }
  update_figures();
  co_return ok();
}

// Computes the digests of the staged files. Returns `cancelled` if the move ends or is paused.
Task<Result<void>> Worker::read_back() {
  auto read = [](Staging& staging) { return staging.read_back_one(); };
  while (!interrupted()) {
    if (staging_->all_read_back()) co_return ok();
    NARAD_CO_TRY(co_await job("read staging back", read));
  }
  co_return Error(Errc::cancelled, "the move is over, or paused");
}

Task<Result<void>> Worker::check_copy(bool modified_too) {
  NARAD_CO_TRY(co_await read_back());
  if (modified_too) {
    auto recheck = [](Staging& staging) { return staging.recheck_modified(); };
    NARAD_CO_TRY(co_await job("look at staging", std::move(recheck)));
  }
  auto check = [](Staging& staging) { return staging.check_one(); };
  while (!interrupted()) {
    NARAD_CO_TRY(const bool more, co_await job("check staged segment", check));
    if (!more) co_return ok();
    machine_.on_progress(now());
  }
  co_return Error(Errc::cancelled, "the move is over, or paused");
}

bool Worker::report_mismatch() {
  std::string why = staging_->mismatch();
  if (why.empty()) return false;
  machine_.on_copy_damaged(now(), jitter(), std::move(why));
  return true;
}

Task<Result<wire::Listing>> Worker::take_listing(Step step) {
  if (step.frozen && frozen_listing_) {
    wire::Listing listing = std::move(*frozen_listing_);
    frozen_listing_.reset();
    co_return listing;
  }
  Task<Result<wire::Listing>> call = context_.source.listing(key_.source, ref());
  co_return co_await unless_over(std::move(call));
}

Task<Result<void>> Worker::record_hwm(wire::Listing listing) {
  if (listing.incarnation != key_.incarnation || listing.opening == other_history_) co_return ok();
  auto work = [listing = std::move(listing)](Staging& staging) {
    return staging.record_hwm(listing);
  };
  auto recorded = co_await job("record watermark", std::move(work));
  update_figures();
  co_return recorded;
}

Task<Result<void>> Worker::record_staging() {
  auto sync = [](Staging& staging) { return staging.sync(); };
  co_return co_await job("sync staging", std::move(sync));
}

// Called when a freeze has ended without a flip and traffic no longer waits. Persists the high
// watermark reported under the freeze, so that no shorter copy is force-promoted after a restart. A
// disk error is ignored here; the next pass retries and reports it.
Task<void> Worker::record_drain() {
  drain_unrecorded_ = false;
  std::optional<wire::Listing> unused = std::exchange(frozen_listing_, std::nullopt);
  if (!staging_) co_return;
  if (unused) (void)co_await record_hwm(std::move(*unused));
  (void)co_await record_staging();
}

Task<Result<wire::Listing>> Worker::confirm_history(wire::Listing listing) {
  // Return this listing for accept() to refuse. A later one may have grown enough to be accepted
  // without any comparison.
  if (!went_back(&staging_->newest(), staging_->highest_hwm(), listing).empty()) co_return listing;
  NARAD_CO_TRY(co_await record_hwm(listing));  // the source may die before this is over
  NARAD_CO_TRY(co_await read_back());
  CopyInQuestion copy{key_.source, ref(), staged_path(), listing.log,
                      staging_->segments_to_confirm(listing)};
  const auto go_on = [this] {
    machine_.on_progress(now());
    return !interrupted();
  };
  // An older source also lists uncommitted bytes, which it may truncate later.
  const bool committed = listing.opening != 0 && staging_->newest().listing.opening != 0;
  if (committed) went_back_ = lacks(listing, copy.segments);
  if (went_back_.empty()) {
    NARAD_CO_TRY(went_back_,
                 co_await compare_histories(env_, context_.source, std::move(copy), go_on));
  }
  if (went_back_.empty()) {
    // Digest and chunk responses do not name the opening, so check that it is still the same.
    NARAD_CO_TRY(wire::Listing after, co_await take_listing(Step{}));
    if (after.opening == listing.opening) co_return after;
    co_return Error(Errc::unavailable, "the source reopened its log again during the comparison");
  }
  other_history_ = listing.opening;
  auto revert_hwm = [](Staging& staging) { return staging.revert_hwm(); };
  NARAD_CO_TRY(co_await job("record watermark", std::move(revert_hwm)));
  update_figures();
  co_return Error(Errc::conflict, went_back_);
}

// Notes here that the source returned not_found: later, the code alone could also mean a missing
// local file.
Error Worker::chunk_failed(Error answer) {
  overtaken_ = answer.code() == Errc::not_found;
  return answer;
}

void Worker::end_pass(const Error& error) {
  if (!went_back_.empty()) {
    machine_.on_went_back(now(), jitter(), std::exchange(went_back_, {}));
  } else if (wire::is_data_missing(error) && staging_->reached_source()) {
    machine_.on_went_back(now(), jitter(), error.text());
  } else if (std::exchange(overtaken_, false)) {
    machine_.on_overtaken(now(), figures_.listed - std::min(figures_.staged, figures_.listed));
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

// Reserves space for the listed bytes that are not staged yet. The disk must also hold the other
// workers' reservations and a reserve for client writes.
Task<Result<void>> Worker::reserve_space() {
  const std::uint64_t lacks = figures_.listed - std::min(figures_.staged, figures_.listed);
  context_.reserved[key_.move_id] = {key_.disk, lacks};
  const std::string disk = staged_path();
  auto ask = [&fs = env_.fs, disk] { return fs.space(disk); };
  NARAD_CO_TRY(const DiskSpace space, co_await blocking(env_, "room for a move", std::move(ask)));
  std::uint64_t promised = 0;
  for (const auto& [id, other] : context_.reserved) {
    if (id != key_.move_id && other.disk == key_.disk) promised += other.bytes;
  }
  const bool begins = figures_.staged == 0 && lacks > 0;
  const std::uint64_t spare =
      begins ? spare_at_admission(space, context_.timing.max_disk_percent) : spare_of(space);
  if (space.available >= lacks + promised + spare) co_return ok();
  co_return Error(
      Errc::unavailable,
      cat(disk, " has ", space.available, " bytes left; ", lacks, " remain to be copied, ",
          promised, " are reserved for other moves, and ", spare, " are kept free",
          spare > spare_of(space) ? " (moves.max_disk_percent)" : ""),
      ENOSPC);
}

Task<void> Worker::pass(Step step) {
  if (auto opened = co_await open_staging(); !opened) {
    fail_pass(opened.error());
    co_return;
  }
  auto listing = co_await take_listing(step);
  if (!listing) {
    // A restart keeps only recorded bytes, and the source may never send the others again. A disk
    // error is ignored here, as in record_drain().
    if (!machine_.draining() && !machine_.ended()) (void)co_await record_staging();
    end_pass(listing.error());
    co_return;
  }
  if (listing.value().incarnation != key_.incarnation) {
    fail(Error(Errc::gone, "the source has a different incarnation of the topic"));
    co_return;
  }
  if (staging_->opened_anew(listing.value())) {
    if (machine_.draining()) {
      // Comparing histories takes time in proportion to the log's size, so not under a freeze.
      frozen_listing_ = std::move(listing.value());  // for record_drain()
      fail(Error(Errc::unavailable, "the source reopened its log during the freeze"));
      co_return;
    }
    listing = co_await confirm_history(std::move(listing.value()));
    if (!listing) {
      end_pass(listing.error());
      co_return;
    }
  }
  const UnixMillis arrived = env_.clock.wall_millis();
  const auto recorded =
      machine_.draining() ? Staging::Recorded::with_the_copy : Staging::Recorded::now;
  auto take = [listing = std::move(listing.value()), arrived, recorded](Staging& staging) mutable {
    return staging.accept(std::move(listing), arrived, recorded);
  };
  auto accepted = co_await job("take listing", std::move(take));
  if (!accepted && accepted.error().code() == Errc::conflict) {
    machine_.on_went_back(now(), jitter(), accepted.error().text());
    co_return;
  }
  auto copied = accepted ? Result<std::uint64_t>(0) : Result<std::uint64_t>(accepted.error());
  if (accepted) {
    update_figures();
    // No space is reserved under a freeze; each chunk still checks the disk's reserve.
    Result<void> ready = ok();
    if (!machine_.draining()) {
      ready = co_await reserve_space();
    } else if (figures_.listed > figures_.staged + context_.timing.lag_bytes) {
      ready = co_await record_staging();  // a long drain: one more sync costs little
    }
    copied = ready ? co_await copy_missing() : Result<std::uint64_t>(ready.error());
    update_figures();
  }
  if (accepted && went_back_.empty() && report_mismatch()) {
    overtaken_ = false;
    co_return;
  }
  if (!copied) {
    end_pass(copied.error());
    co_return;
  }
  machine_.on_pass(now(), copied.value(), staging_->newest().listing.hwm);
}

// Fetches the listed bytes that are not staged. Returns how many it fetched.
Task<Result<std::uint64_t>> Worker::copy_missing() {
  // Accepting a listing with a different log id invalidates the digests of the staged files.
  NARAD_CO_TRY(co_await read_back());
  auto fetch = std::make_shared<Fetch>(env_);
  for (const SegmentRange& range : staging_->missing()) fetch->left.push_back(range);
  fetch->window = std::max<std::size_t>(1, context_.timing.chunks_in_flight);
  const bool draining = machine_.draining();
  fetch->frozen = draining;
  start_fetching(fetch);
  unsynced_ = 0;
  auto copied = co_await copy_ranges(fetch);
  fetch->stop();
  // Also after an error: no sync may overlap the next step.
  auto synced = co_await end_sync();
  if (!copied) co_return copied;
  if (!synced) co_return synced.error();
  const std::vector<Offset> open = staging_->undigested(draining);
  for (const Offset base : open) {
    if (interrupted()) co_return Error(Errc::cancelled, "the move is over, or paused");
    NARAD_CO_TRY(co_await compare_with_source(base));
  }
  if (!draining) {
    auto sync = [](Staging& staging) -> Result<void> {
      NARAD_TRY(staging.sync());
      return staging.walk_ahead();
    };
    NARAD_CO_TRY(co_await job("sync staging", std::move(sync)));
  }
  co_return copied;
}

Task<Result<std::uint64_t>> Worker::copy_ranges(std::shared_ptr<Fetch> fetch) {
  std::uint64_t copied = 0;
  while (!fetch->left.empty() || fetch->taken < fetch->next) {
    NARAD_CO_TRY(Chunk chunk, co_await next_chunk(fetch));
    const SegmentRange range = chunk.range;
    const std::uint64_t n = chunk.bytes.size();
    NARAD_CO_TRY(co_await take_chunk(range, std::move(chunk.bytes), fetch->frozen));
    copied += n;
    if (n < range.bytes) break;  // the rest is asked for after the next listing
    if (chunk.ends_segment) {
      NARAD_CO_TRY(co_await segment_landed(range.base));
      if (!staging_->mismatch().empty()) break;  // all of it is going to be copied again
    }
  }
  co_return copied;
}

Task<Result<void>> Worker::take_chunk(SegmentRange range, std::string bytes, bool frozen) {
  const std::uint64_t n = bytes.size();
  auto write = [&fs = env_.fs, range, bytes = std::move(bytes)](Staging& staging) -> Result<void> {
    NARAD_TRY(check_spare(fs, staging.directory(), bytes.size()));
    return staging.append(range, bytes);
  };
  NARAD_CO_TRY(co_await job("write chunk", std::move(write)));
  count_landed(n);
  figures_.staged += n;
  unsynced_ += n;
  if (frozen || unsynced_ < piece_bytes()) co_return ok();
  co_return co_await begin_sync(range.base, false);
}

// ---- background syncs

struct Worker::Sync {
  Sync(Env& env, Offset b, bool w, std::string p)
      : base(b), whole(w), path(std::move(p)), ended(env) {}
  const Offset base;
  const bool whole;  // the segment was fully written when the sync began
  const std::string path;
  std::optional<Result<void>> outcome;
  std::shared_ptr<ReadCheck> check;  // of a whole segment, after its sync
  Event ended;
};

Task<Result<void>> Worker::begin_sync(Offset base, bool whole) {
  NARAD_CO_TRY(co_await end_sync());
  unsynced_ = 0;
  sync_ = std::make_shared<Sync>(env_, base, whole, staging_->path(base));
  if (whole && !machine_.draining()) {
    sync_->check = std::make_shared<ReadCheck>(staging_->begin_check(base));
  }
  tasks_.spawn("sync copy", sync_beside(this, sync_));
  co_return ok();
}

bool Worker::may_slow_down() const {
  const bool rate_given = own_.rate() != 0 || context_.throttle.rate() != 0 ||
                          context_.metastore.view()->move_rate.has_value();  // "off" too
  return machine_.bulk() && !rate_given && !interrupted();
}

bool Worker::yields_to_clients() {
  return context_.metastore.view()->moves_gentle && may_slow_down() &&
         context_.pacer.clients_write(now());
}

bool Worker::backs_off() const {
  return latency_pacer_.slowed_by() != LatencyPacer::Side::none &&
         !context_.metastore.view()->moves_gentle && may_slow_down();
}

std::uint64_t Worker::piece_bytes() {
  const RunnerTiming& t = context_.timing;
  if (yields_to_clients()) return t.piece_bytes_yielding;
  const std::uint64_t beside_clients = t.sync_every_bytes / 4;
  if (backs_off()) return latency_pacer_.piece_bytes(beside_clients);
  return context_.pacer.clients_write(now()) ? beside_clients : t.sync_every_bytes;
}

std::uint64_t Worker::chunk_bytes() {
  std::uint64_t bytes = std::min(context_.timing.chunk_bytes, wire::kChunkBytesMax);
  if (yields_to_clients() || backs_off()) bytes = std::min(bytes, piece_bytes());
  return own_.at_once(from_.at_once(context_.throttle.at_once(bytes)));
}

Task<void> Worker::sync_beside(Worker* self, std::shared_ptr<Sync> sync) {
  CopyPacer& pacer = self->context_.pacer;
  Mutex::Guard guard = co_await self->context_.syncing.lock();
  while (self->yields_to_clients() && pacer.idle_until() > self->now()) {
    // Sleep without the lock: a frozen move must not wait for another move's idle time.
    guard.release();
    co_await sleep_for(self->env_, pacer.idle_until() - self->now());
    guard = co_await self->context_.syncing.lock();
  }
  const bool yields_to_clients = self->yields_to_clients();
  // Only the sync of a whole file is relied on (Staging::after_sync).
  const bool slowed = yields_to_clients || self->backs_off();
  const auto to_disk = slowed && !sync->whole ? write_back : sync_file;
  auto work = [&fs = self->env_.fs, path = sync->path, to_disk] { return to_disk(fs, path); };
  const Nanos began = self->now();
  CommitLatency* const latency = self->context_.latency;
  if (latency != nullptr) latency->begin_copy(began);
  Result<void> synced = co_await blocking(self->env_, "sync copy", std::move(work));
  if (latency != nullptr) latency->end_copy(self->now());
  if (yields_to_clients) pacer.on_synced(began, self->now());
  guard.release();
  if (synced && sync->check) {
    // What cannot be read now stays unchecked, and fails before the freeze.
    auto read = [&fs = self->env_.fs, check = sync->check] { return check->run(fs); };
    (void)co_await blocking(self->env_, "check staged segment", std::move(read));
  }
  sync->outcome.emplace(std::move(synced));
  sync->ended.notify_all();
}

// Waits for the running sync, if any, and records its outcome.
Task<Result<void>> Worker::end_sync() {
  const std::shared_ptr<Sync> sync = std::exchange(sync_, nullptr);
  if (!sync) co_return ok();
  while (!sync->outcome) co_await sync->ended.wait();
  machine_.on_progress(now());
  auto take = [base = sync->base, whole = sync->whole, outcome = *sync->outcome,
               check = sync->check](Staging& staging) {
    if (check) staging.end_check(base, std::move(*check));
    return staging.after_sync(base, whole, outcome);
  };
  co_return co_await job("take sync", std::move(take));
}

void Worker::start_fetching(std::shared_ptr<Fetch> fetch) {
  for (std::size_t i = 0; i < fetch->window && !fetch->left.empty(); ++i) {
    tasks_.spawn("fetch chunks", fetch_some(fetch));
  }
}

// A fetch task that stops must notify the pass, which would otherwise wait forever: the pause may
// be over before the pass checks for it.
bool Worker::must_stop(Fetch& fetch) {
  if (!fetch.stopped && interrupted()) {
    fetch.interrupted = true;
    fetch.stop();
  }
  return fetch.stopped;
}

Task<void> Worker::fetch_some(std::shared_ptr<Fetch> fetch) {
  while (!must_stop(*fetch) && !fetch->left.empty()) {
    if (fetch->next >= fetch->taken + fetch->window) {
      co_await fetch->changed.wait();
      continue;
    }
    const std::size_t i = fetch->next++;
    Chunk chunk = fetch->cut(chunk_bytes());
    const SegmentRange range = chunk.range;
    if (fetch->frozen) {
      from_.take_now(range.bytes);
      context_.throttle.take_now(range.bytes);
    } else {
      const Mutex::Guard turn = co_await fetch->paying.lock();
      if (must_stop(*fetch)) co_return;
      paced_.set_rate(backs_off() ? latency_pacer_.rate() : 0);
      co_await paced_.take(range.bytes);
      if (must_stop(*fetch)) co_return;
      co_await own_.take(range.bytes);
      if (must_stop(*fetch)) co_return;
      co_await from_.take(range.bytes);
      if (must_stop(*fetch)) co_return;
      co_await context_.throttle.take(range.bytes);
    }
    if (must_stop(*fetch)) co_return;
    auto answer =
        co_await context_.source.chunk(key_.source, ref(), range.base, range.from, range.bytes);
    if (answer) {
      chunk.bytes = std::move(answer.value());
      fetch->landed.emplace(i, std::move(chunk));
    } else {
      fetch->stopped = true;
      fetch->landed.emplace(i, answer.error());
    }
    fetch->changed.notify_all();
  }
}

Task<Result<Worker::Chunk>> Worker::next_chunk(std::shared_ptr<Fetch> fetch) {
  for (;;) {
    if (fetch->interrupted || interrupted()) {
      co_return Error(Errc::cancelled, "the move is over, or paused");
    }
    auto at = fetch->landed.find(fetch->taken);
    if (at == fetch->landed.end()) {
      // Another chunk may have failed, which stops all fetching.
      for (const auto& [index, answer] : fetch->landed) {
        if (!answer) co_return chunk_failed(answer.error());
      }
      (void)co_await fetch->changed.wait_for(context_.timing.tick);
      continue;
    }
    Result<Chunk> chunk = std::move(at->second);
    fetch->landed.erase(at);
    ++fetch->taken;
    fetch->changed.notify_all();
    if (!chunk) co_return chunk_failed(chunk.error());
    const SegmentRange& range = chunk.value().range;
    const std::uint64_t n = chunk.value().bytes.size();
    if (n == 0 || n > range.bytes) {
      co_return Error(Errc::unavailable, cat("the source returned ", n, " of the ", range.bytes,
                                             " bytes requested from segment ", range.base));
    }
    co_return chunk;
  }
}

Task<Result<void>> Worker::segment_landed(Offset base) {
  if (staging_->wants_digests(base, false)) {
    NARAD_CO_TRY(co_await compare_with_source(base));
  }
  if (!staging_->whole(base)) co_return ok();
  co_return co_await begin_sync(base, true);
}

Task<Result<void>> Worker::compare_with_source(Offset base) {
  Task<Result<wire::SegmentDigests>> call = context_.source.digests(key_.source, ref(), base);
  auto digests = co_await unless_over(std::move(call));
  if (!digests && digests.error().code() == Errc::not_found) {
    // An older source has none; or the segment is gone, and the next listing says so.
    const wire::Listing& listing = staging_->newest().listing;
    wire::SegmentDigests none;
    for (const wire::ListedSegment& s : listing.segments) {
      if (s.base == base) none.segment_bytes = s.bytes;
    }
    none.blocks.resize(static_cast<std::size_t>((none.segment_bytes >> 20) + 1));
    digests = std::move(none);
  }
  if (!digests) co_return digests.error();
  auto compare = [base, digests = std::move(digests.value())](Staging& staging) {
    return Result<std::vector<SegmentRange>>(staging.compare(base, digests));
  };
  NARAD_CO_TRY(const auto again, co_await job("compare digests", std::move(compare)));
  for (const SegmentRange block : again) {
    Task<Result<std::string>> fetch =
        context_.source.chunk(key_.source, ref(), block.base, block.from, block.bytes);
    auto read = co_await unless_over(std::move(fetch));
    if (!read) co_return chunk_failed(read.error());
    auto replace = [block, bytes = std::move(read.value())](Staging& staging) {
      return staging.replace(block, bytes);
    };
    auto replaced = co_await job("replace block", std::move(replace));
    if (!replaced && replaced.error().code() == Errc::conflict)
      went_back_ = replaced.error().text();
    if (!replaced) co_return replaced.error();
    machine_.on_progress(now());
  }
  co_return ok();
}

}  // namespace narad::moves
