#include "internal/storage/transfer/copier.h"

#include <algorithm>
#include <cerrno>
#include <deque>
#include <map>

#include "internal/storage/transfer/histories.h"
#include "pkg/base/text.h"

namespace narad::transfer {
namespace {

constexpr std::uint64_t kSpareBytesMax = 256u << 20;
constexpr std::uint64_t kSpareShare = 20;

Error interruption() { return Error(Errc::cancelled, "the move is over, or paused"); }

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

std::uint64_t spare_of(const DiskSpace& space) {
  return std::min(kSpareBytesMax, space.total / kSpareShare);
}

struct Copier::Chunk {
  SegmentRange range;
  bool ends_segment = false;  // as it was listed
  std::string bytes;
};

// The chunks of one pass, fetched concurrently and consumed in order. Shared by the fetch tasks and
// the pass, since either may end first.
struct Copier::Fetch {
  explicit Fetch(Env& env) : changed(env), paying(env) {}
  // The part of each segment that has not been requested. Chunks are cut on demand: their size
  // changes during a pass, and a terabyte has millions of them.
  std::deque<SegmentRange> left;
  std::size_t window = 1;
  std::size_t next = 0;   // to be fetched
  std::size_t taken = 0;  // by the pass
  bool urgent = false;    // CopyControl::urgent() when the pass began
  bool stopped = false;
  bool interrupted = false;  // fetching stopped for an interruption, which may be over by now
  std::map<std::size_t, Result<Chunk>> landed;
  Event changed;
  Mutex paying;  // one chunk of each copy waits for a budget, so that copies take turns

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

Copier::Copier(CopyContext& context, CopyControl& control, TaskGroup& tasks, StagingOwner owner,
               std::vector<Throttle*> shared)
    : context_(context),
      env_(context.env),
      control_(control),
      tasks_(tasks),
      owner_(std::move(owner)),
      shared_(std::move(shared)) {}

void Copier::update_figures() {
  if (!staging_ || !staging_->reached_source()) return;
  figures_.staged = staging_->bytes();
  figures_.listed = staging_->listed_bytes();
  figures_.write_rate = staging_->newest().listing.bytes_per_second;
  figures_.highest_hwm = staging_->highest_hwm();
}

Task<Result<void>> Copier::open(std::string directory) {
  auto open = [&fs = env_.fs, directory = std::move(directory),
               owner = owner_]() -> Result<std::shared_ptr<Staging>> {
    NARAD_TRY(auto staging, Staging::open(fs, directory, owner));
    return std::shared_ptr<Staging>(std::move(staging));
  };
  NARAD_CO_TRY(staging_, co_await blocking(env_, "open staging", std::move(open)));
  co_return ok();
}

Task<Result<void>> Copier::read_back() {
  auto read = [](Staging& staging) { return staging.read_back_one(); };
  while (!control_.interrupted()) {
    if (staging_->all_read_back()) co_return ok();
    NARAD_CO_TRY(co_await job("read staging back", read));
  }
  co_return interruption();
}

Task<Result<void>> Copier::check_files(bool modified_too) {
  NARAD_CO_TRY(co_await read_back());
  if (modified_too) {
    auto recheck = [](Staging& staging) { return staging.recheck_modified(); };
    NARAD_CO_TRY(co_await job("look at staging", std::move(recheck)));
  }
  auto check = [](Staging& staging) { return staging.check_one(); };
  while (!control_.interrupted()) {
    NARAD_CO_TRY(const bool more, co_await job("check staged segment", check));
    if (!more) co_return ok();
    control_.on_progress();
  }
  co_return interruption();
}

Task<Result<void>> Copier::record_hwm(Listing listing) {
  if (listing.incarnation != owner_.incarnation || listing.opening == other_history_)
    co_return ok();
  auto work = [listing = std::move(listing)](Staging& staging) {
    return staging.record_hwm(listing);
  };
  auto recorded = co_await job("record watermark", std::move(work));
  update_figures();
  co_return recorded;
}

Task<Result<void>> Copier::sync() {
  auto work = [](Staging& staging) { return staging.sync(); };
  co_return co_await job("sync staging", std::move(work));
}

Task<Result<Listing>> Copier::list() {
  Task<Result<Listing>> call = context_.calls.listing(owner_.source, ref());
  co_return co_await unless_abandoned(std::move(call));
}

Task<Result<void>> Copier::accept(Listing listing) {
  if (staging_->opened_anew(listing)) {
    NARAD_CO_TRY(listing, co_await confirm_history(std::move(listing)));
  }
  const UnixMillis arrived = env_.clock.wall_millis();
  const auto recorded =
      control_.urgent() ? Staging::Recorded::with_the_copy : Staging::Recorded::now;
  auto take = [listing = std::move(listing), arrived, recorded](Staging& staging) mutable {
    return staging.accept(std::move(listing), arrived, recorded);
  };
  auto accepted = co_await job("take listing", std::move(take));
  if (accepted) {
    update_figures();
  } else if (accepted.error().code() == Errc::conflict) {
    divergence_ = accepted.error().text();
  }
  co_return accepted;
}

Task<Result<Listing>> Copier::confirm_history(Listing listing) {
  // Return this listing for accept() to refuse. A later one may have grown enough to be accepted
  // without any comparison.
  if (!went_back(&staging_->newest(), staging_->highest_hwm(), listing).empty()) co_return listing;
  NARAD_CO_TRY(co_await record_hwm(listing));  // the source may die before this is over
  NARAD_CO_TRY(co_await read_back());
  CopyInQuestion copy{owner_.source, ref(), staging_->directory(), listing.log,
                      staging_->segments_to_confirm(listing)};
  const auto go_on = [this] {
    control_.on_progress();
    return !control_.interrupted();
  };
  // A listing without an opening may include uncommitted bytes, which its source may truncate.
  const bool committed = listing.opening != 0 && staging_->newest().listing.opening != 0;
  if (committed) divergence_ = lacks(listing, copy.segments);
  if (divergence_.empty()) {
    NARAD_CO_TRY(divergence_,
                 co_await compare_histories(env_, context_.calls, std::move(copy), listing, go_on));
  }
  if (divergence_.empty()) {
    // Digest and chunk responses do not name the opening, so check that it is still the same.
    NARAD_CO_TRY(Listing after, co_await list());
    if (after.opening == listing.opening) co_return after;
    co_return Error(Errc::unavailable, "the source reopened its log again during the comparison");
  }
  other_history_ = listing.opening;
  auto revert_hwm = [](Staging& staging) { return staging.revert_hwm(); };
  NARAD_CO_TRY(co_await job("record watermark", std::move(revert_hwm)));
  update_figures();
  co_return Error(Errc::conflict, divergence_);
}

// Notes here that the source returned not_found: later, the code alone could also mean a missing
// local file.
Error Copier::chunk_failed(Error answer) {
  overtaken_ = answer.code() == Errc::not_found;
  return answer;
}

Task<Result<std::uint64_t>> Copier::fetch_missing() {
  // Accepting a listing with a different log id invalidates the digests of the staged files.
  NARAD_CO_TRY(co_await read_back());
  auto fetch = std::make_shared<Fetch>(env_);
  for (const SegmentRange& range : staging_->missing()) fetch->left.push_back(range);
  fetch->window = std::max<std::size_t>(1, context_.options.chunks_in_flight);
  const bool urgent = control_.urgent();
  fetch->urgent = urgent;
  start_fetching(fetch);
  unsynced_ = 0;
  auto copied = co_await copy_ranges(fetch);
  fetch->stop();
  // Also after an error: no sync may overlap the next step.
  auto synced = co_await end_sync();
  if (!copied) co_return copied;
  if (!synced) co_return synced.error();
  const std::vector<Offset> open = staging_->undigested(urgent);
  for (const Offset base : open) {
    if (control_.interrupted()) co_return interruption();
    NARAD_CO_TRY(co_await compare_with_source(base));
  }
  if (!urgent) {
    auto sync = [](Staging& staging) -> Result<void> {
      NARAD_TRY(staging.sync());
      return staging.walk_ahead();
    };
    NARAD_CO_TRY(co_await job("sync staging", std::move(sync)));
  }
  co_return copied;
}

Task<Result<std::uint64_t>> Copier::copy_ranges(std::shared_ptr<Fetch> fetch) {
  std::uint64_t copied = 0;
  while (!fetch->left.empty() || fetch->taken < fetch->next) {
    NARAD_CO_TRY(Chunk chunk, co_await next_chunk(fetch));
    const SegmentRange range = chunk.range;
    const std::uint64_t n = chunk.bytes.size();
    NARAD_CO_TRY(co_await take_chunk(range, std::move(chunk.bytes), fetch->urgent));
    copied += n;
    if (n < range.bytes) break;  // the rest is asked for after the next listing
    if (chunk.ends_segment) {
      NARAD_CO_TRY(co_await segment_landed(range.base));
      if (!staging_->mismatch().empty()) break;  // all of it is going to be copied again
    }
  }
  co_return copied;
}

Task<Result<void>> Copier::take_chunk(SegmentRange range, std::string bytes, bool urgent) {
  const std::uint64_t n = bytes.size();
  auto write = [&fs = env_.fs, range, bytes = std::move(bytes)](Staging& staging) -> Result<void> {
    NARAD_TRY(check_spare(fs, staging.directory(), bytes.size()));
    return staging.append(range, bytes);
  };
  NARAD_CO_TRY(co_await job("write chunk", std::move(write)));
  control_.on_written(n);
  figures_.staged += n;
  unsynced_ += n;
  if (urgent || unsynced_ < piece_bytes()) co_return ok();
  co_return co_await begin_sync(range.base, false);
}

// ---- background syncs

struct Copier::Sync {
  Sync(Env& env, Offset b, bool w, std::string p)
      : base(b), whole(w), path(std::move(p)), ended(env) {}
  const Offset base;
  const bool whole;  // the segment was fully written when the sync began
  const std::string path;
  std::optional<Result<void>> outcome;
  std::shared_ptr<ReadCheck> check;  // of a whole segment, after its sync
  Event ended;
};

Task<Result<void>> Copier::begin_sync(Offset base, bool whole) {
  NARAD_CO_TRY(co_await end_sync());
  unsynced_ = 0;
  sync_ = std::make_shared<Sync>(env_, base, whole, staging_->path(base));
  if (whole && !control_.urgent()) {
    sync_->check = std::make_shared<ReadCheck>(staging_->begin_check(base));
  }
  tasks_.spawn("sync copy", sync_beside(this, sync_));
  co_return ok();
}

bool Copier::yields_to_clients() {
  return control_.pace() == Pace::gentle && context_.pacer.clients_write(now());
}

LatencyPacer::Side Copier::slowed_by() const {
  const LatencyPacer::Side side = latency_pacer_.slowed_by();
  if (side == LatencyPacer::Side::none || control_.pace() == Pace::by_latency) return side;
  return LatencyPacer::Side::none;
}

std::uint64_t Copier::piece_bytes() {
  const CopyOptions& t = context_.options;
  if (yields_to_clients()) return t.piece_bytes_yielding;
  const std::uint64_t beside_clients = t.sync_every_bytes / 4;
  if (backs_off()) return latency_pacer_.piece_bytes(beside_clients);
  return context_.pacer.clients_write(now()) ? beside_clients : t.sync_every_bytes;
}

std::uint64_t Copier::chunk_bytes() {
  std::uint64_t bytes = std::min(context_.options.chunk_bytes, kChunkBytesMax);
  if (yields_to_clients() || backs_off()) bytes = std::min(bytes, piece_bytes());
  for (const Throttle* throttle : shared_) bytes = throttle->at_once(bytes);
  return own_.at_once(bytes);
}

Task<void> Copier::sync_beside(Copier* self, std::shared_ptr<Sync> sync) {
  CopyPacer& pacer = self->context_.pacer;
  Mutex::Guard guard = co_await self->context_.syncing.lock();
  while (self->yields_to_clients() && pacer.idle_until() > self->now()) {
    // Sleep without the lock: an urgent pass must not wait for another copy's idle time.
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
    // What cannot be read now stays unchecked, and fails in check_files().
    auto read = [&fs = self->env_.fs, check = sync->check] { return check->run(fs); };
    (void)co_await blocking(self->env_, "check staged segment", std::move(read));
  }
  sync->outcome.emplace(std::move(synced));
  sync->ended.notify_all();
}

// Waits for the running sync, if any, and records its outcome.
Task<Result<void>> Copier::end_sync() {
  const std::shared_ptr<Sync> sync = std::exchange(sync_, nullptr);
  if (!sync) co_return ok();
  while (!sync->outcome) co_await sync->ended.wait();
  control_.on_progress();
  auto take = [base = sync->base, whole = sync->whole, outcome = *sync->outcome,
               check = sync->check](Staging& staging) {
    if (check) staging.end_check(base, std::move(*check));
    return staging.after_sync(base, whole, outcome);
  };
  co_return co_await job("take sync", std::move(take));
}

void Copier::start_fetching(std::shared_ptr<Fetch> fetch) {
  for (std::size_t i = 0; i < fetch->window && !fetch->left.empty(); ++i) {
    tasks_.spawn("fetch chunks", fetch_some(fetch));
  }
}

// A fetch task that stops must notify the pass, which would otherwise wait forever: the
// interruption may be over before the pass checks for it.
bool Copier::must_stop(Fetch& fetch) {
  if (!fetch.stopped && control_.interrupted()) {
    fetch.interrupted = true;
    fetch.stop();
  }
  return fetch.stopped;
}

Task<void> Copier::fetch_some(std::shared_ptr<Fetch> fetch) {
  while (!must_stop(*fetch) && !fetch->left.empty()) {
    if (fetch->next >= fetch->taken + fetch->window) {
      co_await fetch->changed.wait();
      continue;
    }
    const std::size_t i = fetch->next++;
    Chunk chunk = fetch->cut(chunk_bytes());
    const SegmentRange range = chunk.range;
    if (fetch->urgent) {
      for (Throttle* throttle : shared_) throttle->take_now(range.bytes);
    } else {
      const Mutex::Guard turn = co_await fetch->paying.lock();
      if (must_stop(*fetch)) co_return;
      paced_.set_rate(backs_off() ? latency_pacer_.rate() : 0);
      co_await paced_.take(range.bytes);
      if (must_stop(*fetch)) co_return;
      co_await own_.take(range.bytes);
      for (Throttle* throttle : shared_) {
        if (must_stop(*fetch)) co_return;
        co_await throttle->take(range.bytes);
      }
    }
    if (must_stop(*fetch)) co_return;
    auto answer =
        co_await context_.calls.chunk(owner_.source, ref(), range.base, range.from, range.bytes);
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

Task<Result<Copier::Chunk>> Copier::next_chunk(std::shared_ptr<Fetch> fetch) {
  for (;;) {
    if (fetch->interrupted || control_.interrupted()) {
      co_return interruption();
    }
    auto at = fetch->landed.find(fetch->taken);
    if (at == fetch->landed.end()) {
      // Another chunk may have failed, which stops all fetching.
      for (const auto& [index, answer] : fetch->landed) {
        if (!answer) co_return chunk_failed(answer.error());
      }
      (void)co_await fetch->changed.wait_for(context_.options.poll);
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

Task<Result<void>> Copier::segment_landed(Offset base) {
  if (staging_->wants_digests(base, false)) {
    NARAD_CO_TRY(co_await compare_with_source(base));
  }
  if (!staging_->whole(base)) co_return ok();
  co_return co_await begin_sync(base, true);
}

Task<Result<void>> Copier::compare_with_source(Offset base) {
  Task<Result<SegmentDigests>> call = context_.calls.digests(owner_.source, ref(), base);
  auto digests = co_await unless_abandoned(std::move(call));
  if (!digests && digests.error().code() == Errc::not_found) {
    // The source serves no digests; or the segment is gone, and the next listing says so.
    const Listing& listing = staging_->newest().listing;
    SegmentDigests none;
    for (const ListedSegment& s : listing.segments) {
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
        context_.calls.chunk(owner_.source, ref(), block.base, block.from, block.bytes);
    auto read = co_await unless_abandoned(std::move(fetch));
    if (!read) co_return chunk_failed(read.error());
    auto replace = [block, bytes = std::move(read.value())](Staging& staging) {
      return staging.replace(block, bytes);
    };
    auto replaced = co_await job("replace block", std::move(replace));
    if (!replaced && replaced.error().code() == Errc::conflict)
      divergence_ = replaced.error().text();
    if (!replaced) co_return replaced.error();
    control_.on_progress();
  }
  co_return ok();
}

}  // namespace narad::transfer
