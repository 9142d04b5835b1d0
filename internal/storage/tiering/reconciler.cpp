#include "internal/storage/tiering/reconciler.h"

#include <algorithm>
#include <functional>
#include <iterator>

#include "internal/core/model/disks/store_errors.h"
#include "internal/storage/tiering/context.h"
#include "internal/storage/tiering/format/settled.h"
#include "pkg/async/timeout.h"
#include "pkg/seglog/record_digest.h"

namespace narad::tiering {
namespace {

constexpr int kDamagedReadsMax = 4;

using Digest = std::optional<std::uint64_t>;  // unset if the record cannot be read

// Returns the objects that have retained offsets, and are not in the chain.
std::vector<RemoteSegment> strays_among(const RemoteLog& remote,
                                        std::vector<RemoteSegment> listed) {
  const Chain chain = chain_of(remote, listed);
  std::erase_if(listed, [&](const RemoteSegment& s) {
    if (s.given_up() || s.end <= remote.start) return true;
    const RemoteSegment* own = chain.find(Offset(s.end.value() - 1));
    return s.end <= remote.end && (own == nullptr || *own == s);
  });
  return listed;
}

// One comparison of an open partition with the objects outside its chain. The store proves that
// this cluster's history has freed the records below `settled`.
class Comparison {
 public:
  Comparison(Context& context, Place place, const storage::Pin& pin,
             const std::vector<RemoteSegment>& listed, Offset settled)
      : context_(context),
        place_(std::move(place)),
        log_(pin->log),
        directory_(pin->directory),
        end_(log_->hwm()),
        settled_(settled),
        own_(chain_of(place_.remote(), listed)),
        strays_(strays_among(place_.remote(), listed)) {
    std::ranges::copy_if(strays_, std::back_inserter(later_),
                         [&](const RemoteSegment& s) { return s.end > place_.remote().end; });
  }

  // Returns what the remote log should be.
  Task<Result<RemoteLog>> run() {
    RemoteLog remote = place_.remote();
    if (const std::optional<RemoteLog> longer = continuation()) {
      const Chain path = chain_of(*longer, later_);
      const RemoteSegment* overlap = end_ > Offset(0) ? path.find(last_before(end_)) : nullptr;
      Result<bool> differs = false;
      if (overlap != nullptr) differs = co_await differs_at(*overlap, last_before(end_));
      if (!differs) co_return differs.error();
      if (!differs.value()) {
        remote = *longer;
        adopted_ = path;
      }
    }
    const Offset end = std::max(end_, remote.end);
    for (const RemoteSegment& object : strays_) {
      const bool is_known = remote.fork_from <= object.base && object.end <= remote.fork_to;
      if (is_known || std::ranges::count(adopted_.segments, object) > 0) continue;
      Result<bool> is_fork = true;
      if (object.end <= end) is_fork = co_await differs_at(object, last_before(object.end));
      if (!is_fork) co_return is_fork.error();
      if (!is_fork.value()) continue;
      remote.fork_from =
          remote.fork_to != Offset(0) ? std::min(remote.fork_from, object.base) : object.base;
      remote.fork_to = std::max(remote.fork_to, object.end);
      remote.fork_released = false;
    }
    co_return remote;
  }

 private:
  static Offset last_before(Offset end) { return Offset(end.value() - 1); }

  // Returns the remote log with the objects that continue it, if they reach beyond the local log.
  std::optional<RemoteLog> continuation() const {
    if (later_.empty()) return std::nullopt;
    RemoteLog remote = place_.remote();
    const RemoteSegment next = std::ranges::min(later_, {}, &RemoteSegment::base);
    const Offset first = next.base;
    if (!remote.active())
      remote = starting_at(remote, {}, std::min(first, log_->first_local_segment().base));
    if (first > remote.end) {
      if (is_freed_before(next)) {
        remote.acked = std::max(remote.acked, first);
      } else if (!has_expired()) {
        return std::nullopt;
      }
      remote = starting_at(remote, {}, first);  // the other history has deleted what came before
    }
    remote = with_unrecorded(remote, later_);
    return remote.end > std::max(end_, place_.remote().end) ? std::optional(remote) : std::nullopt;
  }

  // Whether the records before the object were freed, and the local ones are among them. If the
  // object overlaps the local log, run() compares a record. Otherwise the log must have taken no
  // commit since the backup, which would be later than the object's first.
  bool is_freed_before(const RemoteSegment& object) const {
    const PartitionStats stats = log_->stats();
    return object.base <= settled_ &&
           (object.base < end_ ||
            (stats.appended == 0 && stats.log.last_commit <= object.first_commit));
  }

  // Whether the partition has no record that is within its retention.
  bool has_expired() const {
    if (end_ == Offset(0) && place_.remote().empty()) return true;
    const std::int64_t retention_ms = place_.topic().kept_ms();
    const UnixMillis last = log_->stats().log.last_commit;
    const std::optional<UnixMillis> now = context_.clock.expiry_time(retention_ms);
    return retention_ms > 0 && now && last > UnixMillis(0) &&
           now->value() - last.value() > retention_ms;
  }

  // A record that cannot be read on either side differs from nothing.
  Task<Result<bool>> differs_at(RemoteSegment object, Offset offset) {
    NARAD_CO_TRY(const Digest ours, co_await own_digest(offset));
    if (!ours) co_return false;
    NARAD_CO_TRY(const Digest theirs, co_await digest_in(object, offset));
    co_return theirs&& theirs != ours;
  }

  Task<Result<Digest>> own_digest(Offset offset) {
    if (offset >= end_ ||
        offset < std::max(log_->first_local_segment().base, log_->first_segment().base)) {
      const RemoteSegment* object = (offset < place_.remote().end ? own_ : adopted_).find(offset);
      if (object == nullptr) co_return Digest();
      co_return co_await digest_in(*object, offset);
    }
    NARAD_CO_TRY(co_await log_->read(offset, 1, 0));
    // That read repairs damage, but hides a stand-in, and changes the time of a carried record.
    auto job = [&fs = context_.env.fs, directory = directory_, view = log_->view(), offset] {
      return seglog::digest_on_disk(fs, directory, *view, offset);
    };
    co_return co_await blocking(context_.env, "tiering: compare a record", std::move(job));
  }

  Task<Result<Digest>> digest_in(RemoteSegment object, Offset offset) {
    // The network can damage a response too, so damage counts only if it is found again.
    Result<Digest> digest = Digest();
    for (int attempt = 0; attempt < kDamagedReadsMax; ++attempt) {
      digest = co_await fetch_digest(object, offset);
      if (digest || digest.error().code() != Errc::data_loss) break;
    }
    if (digest || digest.error().code() == Errc::unavailable) co_return digest;
    co_return Digest();
  }

  Task<Result<Digest>> fetch_digest(RemoteSegment object, Offset offset) {
    const auto index = co_await context_.store.get_index(place_.prefix(), object);
    if (!index) co_return index.error();
    const Chunk chunk = index.value().chunks[index.value().chunk_of(offset)];
    auto bytes = co_await context_.store.get_chunk(place_.prefix(), object, chunk);
    if (!bytes) co_return bytes.error();
    auto job = [bytes = std::move(bytes).value(), log = object.log, chunk, offset] {
      return seglog::digest_in_frames(as_bytes(bytes), log, {chunk.base, chunk.end}, offset);
    };
    co_return co_await blocking(context_.env, "tiering: compare a record", std::move(job));
  }

  Context& context_;
  const Place place_;
  const std::shared_ptr<Partition> log_;
  const std::string directory_;
  const Offset end_;  // of the local log
  const Offset settled_;
  const Chain own_;
  const std::vector<RemoteSegment> strays_;
  std::vector<RemoteSegment> later_;  // those that end after the remote log
  Chain adopted_;
};

// Returns the lowest offset at which an object that continues the remote log can begin.
Task<Result<Offset>> first_of_interest(Context& context, Place place) {
  if (!place.remote().active()) co_return Offset(0);
  if (!place.row().used) co_return place.remote().end;
  NARAD_CO_TRY(const LocalLog local, co_await context.logs.look(place));
  const seglog::SegmentInfo* sealed = local.sealed_at(place.remote().end);
  co_return std::min(place.remote().end,
                     sealed != nullptr ? sealed->base : local.view->active.base);
}

Task<Result<storage::Pin>> open_partition(Context& context, const Place& place) {
  return context.partitions.open(
      place.id, place.row().incarnation,
      place.row().used ? storage::OpenFor::read : storage::OpenFor::commit);
}

// Takes the objects out of the remote log that were freed after a backup of the metadata. Returns
// the partition as it is then.
Task<Result<Place>> skip_freed(Context& context, Place place, Offset settled,
                               std::function<void()> refuse_commits) {
  const RemoteLog before = place.remote();
  if (before.empty() || settled <= before.start) co_return place;
  NARAD_CO_TRY(const auto listed, co_await context.store.list_segments(place.prefix(), Offset(0)));
  const Offset start = start_after_freed(before, listed, settled);
  if (start == before.start) co_return place;
  NARAD_CO_TRY(co_await context.store.check_now());
  NARAD_CO_TRY(const storage::Pin pin, co_await open_partition(context, place));
  // The log must not take its stand-ins for all that there are, once these objects are skipped.
  if (std::ranges::any_of(listed, [&](const auto& s) { return s.end > pin->log->view()->hwm; }))
    refuse_commits();
  // Proof: the store lacks these objects, and has the statement that their records were freed.
  pin->log->note_freed(start);  // or they would count as expired without an ack
  NARAD_CO_TRY(
      co_await context.record(place, starting_at(before, chain_of(before, listed), start)));
  // Operator: The cluster was restored. The messages were settled after its backup, and are not
  // delivered again.
  NARAD_LOG_WARN(context.env.log, "objects that were freed after the backup are skipped",
                 {"partition", to_string(place.id)}, {"from", before.start}, {"to", start});
  std::optional<Place> now = context.here(place.id);
  if (!now || !now->owned || !now->same_log(place))
    co_return Error(Errc::conflict, "the partition is changing");
  co_return std::move(*now);
}

}  // namespace

std::shared_ptr<Reconciler::Progress> Reconciler::progress_of(const Place& place) {
  Known& known = known_[place.id];
  if (!known.progress || known.incarnation != place.row().incarnation ||
      known.reset_id != place.row().reset_id)
    known = {place.row().incarnation, place.row().reset_id,
             std::make_shared<Progress>(context_.env)};
  return known.progress;
}

bool Reconciler::is_done(const Place& place) {
  const std::shared_ptr<Progress> progress = progress_of(place);
  return progress->done && progress->claim == context_.metastore.view()->store_writer.excused;
}

void Reconciler::forget_gone() {
  const metastore::ViewPtr view = context_.metastore.view();
  std::erase_if(known_, [&](const auto& entry) {
    const Assignment* row = view->assignment(entry.first.topic, entry.first.partition);
    return row == nullptr || row->incarnation != entry.second.incarnation;
  });
}

void Reconciler::decide(Progress& progress, Appending appending) {
  if (std::exchange(progress.appending, appending) != appending) decided_.notify_all();
}

Task<Result<void>> Reconciler::reconcile(Place place) {
  const std::shared_ptr<Progress> progress = progress_of(place);
  const auto guard = co_await progress->running.lock();
  if (!progress->done) {
    const Result<void> compared = co_await compare(place, progress, false);
    progress->done = compared.has_value();
    // Once the store is known to have more records, only a comparison lets commits go on.
    if (compared || progress->appending == Appending::undecided)
      decide(*progress, Appending::allowed);
    if (!compared) co_return compared;
  }
  const std::uint64_t claim = context_.metastore.view()->store_writer.excused;
  if (progress->claim == claim) co_return ok();
  NARAD_CO_TRY(co_await compare(std::move(place), progress, true));
  decide(*progress, Appending::allowed);
  progress->claim = claim;
  co_return ok();
}

// Without `all`, it lists only the end of the log.
Task<Result<void>> Reconciler::compare(Place place, std::shared_ptr<Progress> progress, bool all) {
  const std::uint64_t claim = context_.metastore.view()->store_writer.excused;
  if (!first_claim_) first_claim_ = claim;
  Result<Offset> from = Offset(0);
  if (!all) from = co_await first_of_interest(context_, place);
  if (!from) co_return from.error();
  NARAD_CO_TRY(const ClusterStore::Listed found,
               co_await context_.store.list_partition(place.prefix(), from.value()));
  const std::vector<RemoteSegment>& listed = found.segments;
  std::function<void()> refuse = [&] { decide(*progress, Appending::refused); };
  NARAD_CO_TRY(
      place, co_await skip_freed(context_, place, settled_below(found.proofs), std::move(refuse)));
  const std::vector<RemoteSegment> strays = strays_among(place.remote(), listed);
  if (strays.empty()) co_return ok();
  NARAD_CO_TRY(const storage::Pin pin, co_await open_partition(context_, place));
  const Offset furthest = std::ranges::max(strays, {}, &RemoteSegment::end).end;
  decide(*progress, furthest > pin->log->view()->hwm ? Appending::refused : Appending::allowed);
  NARAD_CO_TRY(const seglog::LogViewPtr written, co_await pin->log->quiesced_view());
  const std::optional<Place> now = context_.here(place.id);
  if (!now || !now->owned || !now->same_log(place) ||
      pin->log->hwm() < std::min(furthest, written->hwm))
    co_return Error(Errc::conflict, "the partition is changing");
  const Offset settled =
      std::max(settled_below(found.proofs, claim), settled_below(found.proofs, first_claim_));
  Comparison comparison(context_, *now, pin, listed, settled);
  NARAD_CO_TRY(RemoteLog remote, co_await comparison.run());
  const RemoteLog& before = now->remote();
  if (remote == before) co_return ok();
  if (!before.active() && remote.end == Offset(0))
    remote = starting_at(remote, {}, pin->log->first_local_segment().base);
  if (remote.acked > before.acked) pin->log->note_freed(remote.acked);
  NARAD_CO_TRY(co_await context_.record(*now, remote));
  if (!remote.empty() && remote.end > before.end) {
    // Operator: The node was restored, or has lost metadata. No offset is reused.
    NARAD_LOG_WARN(
        context_.env.log,
        "the object store has later records than this partition; it continues after them",
        {"partition", to_string(place.id)}, {"from", written->hwm}, {"to", remote.end});
  }
  if (remote.fork_from != before.fork_from || remote.fork_to != before.fork_to) {
    // Operator: [Salvage the fork](operate/recovery.md#the-store-has-a-fork) below `prefix`.
    NARAD_LOG_ERROR(context_.env.log,
                    "the object store has another history of this partition; it is kept",
                    {"partition", to_string(place.id)}, {"from", remote.fork_from},
                    {"to", remote.fork_to}, {"prefix", place.prefix()});
  }
  co_return ok();
}

Task<void> Reconciler::reconcile_for_commit(Place place) {
  const std::string subject = to_string(place.id);
  context_.report("comparison", subject, co_await reconcile(std::move(place)));
}

Task<void> Reconciler::decide_appending(Place place) {
  const std::shared_ptr<Progress> progress = progress_of(place);
  const Deadline deadline = Deadline::after(context_.env, kStoreWaitMax);
  bool asked = false;
  while (progress->appending == Appending::undecided && !deadline.passed(context_.env) &&
         !context_.listings.stopping()) {
    if (const std::optional<Place> now = context_.here(place.id); !asked && now && now->owned) {
      if (now->awaits_search()) co_return;
      asked = true;
      context_.listings.spawn("tiering: compare", reconcile_for_commit(*now));
    }
    (void)co_await decided_.wait_for(
        std::min<Nanos>(deadline.left(context_.env), std::chrono::milliseconds(100)));
  }
  if (progress->appending == Appending::undecided) decide(*progress, Appending::allowed);
}

}  // namespace narad::tiering
