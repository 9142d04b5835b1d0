#include "internal/storage/tiering/keeper.h"

#include <algorithm>
#include <set>

#include "internal/core/model/disks/store_errors.h"
#include "internal/storage/partitions/adopted_position.h"
#include "internal/storage/tiering/manifest.h"
#include "internal/storage/tiering/stored_topic.h"
#include "internal/storage/tiering/upload.h"

namespace narad::tiering {
namespace {

// Per partition and pass, so that one long log does not hold up the others.
constexpr std::size_t kRemovalsMax = 64;

bool expires_early(const ClusterStore::Examined& head, const RemoteSegment& segment,
                   const Topic& topic) {
  return head.expiry && (topic.retention_ms == 0 ||
                         head.expiry->at.value() - segment.written.value() < topic.retention_ms);
}

}  // namespace

Task<void> Keeper::run() {
  for (;;) {
    co_await sleep_for(context_.env, context_.options.check);
    const std::vector<TopicPartition> ids = context_.tiered_here();
    std::set<std::string> prefixes;
    for (const TopicPartition& id : ids) {
      std::optional<Place> place = context_.here(id);
      if (!place) continue;
      prefixes.insert(place->prefix());
      const std::string subject = to_string(id);
      if (place->owned && !place->awaits_search() && !context_.reconciler.is_done(*place)) {
        if (context_.is_backing_off("comparison", subject)) continue;
        context_.report_attempt("comparison", subject,
                                co_await context_.reconciler.reconcile(*place));
        place = context_.here(id);
        if (!place || !context_.reconciler.is_done(*place)) continue;
      }
      const char* work = place->awaits_search() ? "rebuild" : "local retention";
      if (!context_.is_backing_off(work, subject))
        context_.report_attempt(work, subject, co_await visit(std::move(*place)));
    }
    if (!context_.metadata_is_stale())
      std::erase_if(ends_, [&](const auto& entry) { return !prefixes.contains(entry.first); });
  }
}

Task<Result<void>> Keeper::visit(Place place) {
  const RemoteLog& remote = place.remote();
  if (place.awaits_search()) {
    if (!place.owned) co_return ok();
    co_return co_await search(std::move(place));
  }
  if (!place.row().used) {
    // Only a topic with a remote log gets a manifest.
    if (place.owned && !remote.active() && place.id.partition == PartitionId(0) &&
        context_.writer.may_publish())
      co_return co_await context_.record(place, remote);
    // A partition that was reset from the store has records before its first commit.
    if (!place.owned || remote.end == Offset(0)) co_return ok();
    NARAD_CO_TRY(const storage::Pin pin,
                 co_await context_.partitions.open(place.id, place.row().incarnation,
                                                   storage::OpenFor::commit));
    co_return ok();
  }
  NARAD_CO_TRY(const LocalLog local, co_await context_.logs.look(place));
  if (!remote.active()) {
    if (place.owned && place.topic().tiered()) co_return co_await activate(std::move(place), local);
    co_return ok();
  }
  if (place.owned && local.view->oldest() > remote.end)
    co_return co_await adopt(std::move(place), local);
  if (place.owned && local.view->hwm < remote.end)
    co_return co_await skip_forward(std::move(place));
  NARAD_CO_TRY(const ChainPtr chain, co_await context_.catalog.listed(place));
  context_.report("list", to_string(place.id), co_await context_.catalog.save(place));
  co_return co_await remove_uploaded(std::move(place), local, chain);
}

// The store already has objects of the log if a quorum recovery has lost their record.
Task<Result<void>> Keeper::activate(Place place, LocalLog local) {
  NARAD_CO_TRY(const auto listed, co_await context_.store.list_segments(place.prefix(), Offset(0)));
  Offset start = local.view->oldest();
  for (const RemoteSegment& segment : listed) {
    if (segment.log == local.view->log) start = std::min(start, segment.base);
  }
  co_return co_await context_.record(place, starting_at(place.remote(), {}, start));
}

// The lost owner may have uploaded more than the metadata shows, above all after a quorum recovery.
Task<Result<void>> Keeper::search(Place place) {
  NARAD_CO_TRY(const auto listed, co_await context_.store.list_segments(place.prefix(), Offset(0)));
  NARAD_CO_TRY(co_await context_.store.check_now());
  co_return co_await context_.record(place, with_unrecorded(place.remote(), listed));
}

// Extends the remote log towards the first local segment, with the objects that the store has.
Task<Result<void>> Keeper::adopt(Place place, LocalLog local) {
  NARAD_CO_TRY(const auto listed, co_await context_.store.list_segments(place.prefix(), Offset(0)));
  const Offset first_local = local.view->oldest();
  RemoteLog remote = place.remote();
  while (remote.end < first_local) {
    const RemoteSegment* next = successor_of(remote, local.view->log, listed);
    if (next == nullptr || (next->given_up() && next->end > first_local)) break;
    remote = with_segment(remote, *next);
  }
  if (remote == place.remote()) {
    OffsetSpan gap{remote.end, first_local};
    for (const RemoteSegment& segment : listed) {
      if (segment.base > gap.from) gap.to = std::min(gap.to, segment.base);
    }
    if (!remote.empty())
      co_return context_.store.loss_error(place.prefix(), gap, "an object is missing");
    NARAD_CO_TRY(co_await context_.store.check_now());
    // A segment leaves the disk only when it has expired or its object is recorded, and the store
    // has nothing from before the gap. So retention removed it just as the remote log began.
    remote = starting_at(remote, {}, gap.to);
  }
  NARAD_CO_TRY(co_await context_.record(place, remote));
  NARAD_LOG_INFO(context_.env.log, "the remote log was joined to the local segments",
                 {"partition", to_string(place.id)}, {"start", remote.start}, {"end", remote.end});
  co_return ok();
}

Task<Result<void>> Keeper::skip_forward(Place place) {
  NARAD_CO_TRY(
      const storage::Pin pin,
      co_await context_.partitions.open(place.id, place.row().incarnation, storage::OpenFor::read));
  NARAD_CO_TRY(const LocalLog local, co_await context_.logs.look(place));
  const OffsetSpan held{std::max(local.view->oldest(), place.remote().start), local.view->hwm};
  if (held.to >= place.remote().end) co_return ok();
  if (!held.empty()) {
    NARAD_CO_TRY(const ChainPtr chain, co_await context_.catalog.listed(place));
    NARAD_CO_TRY(co_await confirm(place, local, chain, held, false));
    NARAD_CO_TRY(co_await context_.store.check_now());
  }
  if (place.topic().ordering.deduplicates()) {
    // The objects' names tell the deduplicator that its window reaches into the store.
    NARAD_CO_TRY(co_await context_.catalog.listed(place));
    context_.report("list", to_string(place.id), co_await context_.catalog.save(place));
  }
  const std::optional<Place> now = context_.here(place.id);
  if (!now || !now->same_log(place) || now->row().freeze_armed || !pin->log->accepts_commits())
    co_return ok();
  storage::take_position_of_store(*pin.shared(), place.remote());
  // Proof: the store has every record of the local log, which has taken no commit since.
  NARAD_CO_TRY(co_await pin->log->skip_remote_records());
  pin->end_at_open = pin->log->view()->hwm;
  storage::take_position_of_store(*pin.shared(), place.remote());  // the log now reaches it
  if (pin->role) pin->role->call_followers();
  NARAD_LOG_INFO(context_.env.log, "the log continues after its records in the object store",
                 {"partition", to_string(place.id)}, {"from", held.to}, {"to", pin->log->hwm()});
  co_return ok();
}

Task<Result<void>> Keeper::remove_uploaded(Place place, LocalLog local, ChainPtr chain) {
  const std::string& node = context_.node_id();
  // A replica that is not in sync may hold other records than those that were uploaded.
  const bool in_sync = place.owned || place.row().is_in_sync({node, *place.row().disk_on(node)});
  const RaftIndex proven = context_.writer.removes_through();
  const Offset shared =
      ends_[place.prefix()].at(proven, place.remote().end, place.remote().version);
  if (!place.topic().tiered() || !in_sync || proven == RaftIndex(0)) co_return ok();
  // A new owner needs the segments of a deduplication window, even if the disk is full.
  const std::int64_t kept_ms = std::max(needs_space(place) ? 0 : place.topic().local_retention_ms,
                                        place.topic().ordering.window_ms);
  const std::optional<UnixMillis> now = place.topic().ordering.deduplicates()
                                            ? context_.clock.expiry_time(kept_ms)
                                            : context_.env.clock.wall_millis();
  if (!now) co_return ok();
  const UnixMillis cutoff(kept_ms == 0 ? INT64_MAX : now->value() - kept_ms);
  Offset end = local.view->oldest();
  Result<void> confirmed = ok();
  for (std::size_t n = 0; n < kRemovalsMax && confirmed; ++n) {
    const seglog::SegmentInfo* segment = local.sealed_at(end);
    if (segment == nullptr || segment->end > shared) break;
    // A copy that has just been made has new file times, so the object's time counts too.
    const RemoteSegment* object = chain->find(Offset(segment->end.value() - 1));
    if (std::min(segment->mtime,
                 object != nullptr && !object->given_up() ? object->written : segment->mtime) >=
        cutoff)
      break;
    NARAD_CO_TRY(const bool adoptable, co_await is_in_manifest(place));
    if (!adoptable) break;
    confirmed = co_await confirm(place, local, chain,
                                 {std::max(end, place.remote().start), segment->end}, true);
    if (confirmed) end = segment->end;
  }
  if (end > local.view->oldest()) {
    NARAD_CO_TRY(co_await context_.store.check_now());
    // Proof: the metastore records these segments' objects, which were read back after their
    // upload, and the cluster's store has just shown each of them with its size, and readable. It
    // also has the manifest that leads to them.
    NARAD_CO_TRY(co_await context_.remove_below(place, end));
  }
  co_return confirmed;
}

Task<Result<bool>> Keeper::is_in_manifest(Place place) {
  if (context_.env.clock.mono() - manifests_since_ >= context_.options.pulse / 2) {
    manifests_.clear();
    manifests_since_ = context_.env.clock.mono();
  }
  const Incarnation topic = place.row().incarnation;
  if (!manifests_.contains(topic)) {
    NARAD_CO_TRY(std::string text,
                 co_await read_manifest_text(context_.store, topic_prefix(place.store_id, topic)));
    auto job = [text = std::move(text)] { return decode_manifest(text); };
    const auto manifest =
        co_await blocking(context_.env, "tiering: read a manifest", std::move(job));
    manifests_[topic] = manifest ? manifest.value().logs : std::vector<RemoteLog>();
  }
  const std::vector<RemoteLog>& logs = manifests_[topic];
  const std::size_t partition = place.id.partition.value();
  co_return partition < logs.size() && logs[partition].series == place.remote().series;
}

bool Keeper::needs_space(const Place& place) const {
  const std::string_view fault =
      context_.partitions.health().fault(*place.row().disk_on(context_.node_id()));
  return fault == disk_fault::kFull || fault == disk_fault::kNearlyFull;
}

Task<Result<void>> Keeper::confirm(Place place, LocalLog local, ChainPtr chain, OffsetSpan offsets,
                                   bool lasting) {
  const std::string prefix = place.prefix();
  while (!offsets.empty()) {
    const RemoteSegment* segment = chain->find(offsets.from);
    if (segment == nullptr && chain->complete())
      co_return Error(Errc::conflict, "the records have expired");
    if (segment == nullptr)
      co_return context_.store.loss_error(prefix, chain->missing, "an object is missing");
    offsets.from = segment->end;
    if (segment->given_up()) continue;
    if (segment->log != local.view->log) {
      co_return Error(Errc::data_loss,
                      cat(place.directory, " holds another log than the object store"));
    }
    NARAD_CO_TRY(co_await context_.store.check());
    const std::string key = prefix + name_of(*segment);
    const auto head = co_await context_.store.examine(key, segment->written);
    if (head && lasting && expires_early(head.value(), *segment, place.topic()))
      co_return store_failure(
          cat("the local segment of ", key, " stays, because ", head.value().expiry->text()));
    if (head && head.value().bytes == segment->object_bytes()) {
      if (!lasting) continue;
      // Stores have many names for their archives, so only a read proves that it is in none.
      NARAD_CO_TRY(co_await context_.store.get(key, {0, 1}));
      continue;
    }
    if (!head && head.error().code() != Errc::not_found) co_return head.error();
    NARAD_CO_TRY(const bool restored, co_await upload_again(place, local, *segment));
    if (restored) continue;
    if (head && head.value().may_be_archived)
      co_return store_failure(
          cat("the local segment of ", key, " stays, because the object may be archived"));
    NARAD_CO_TRY(co_await context_.store.given_up(prefix, {segment->base, segment->end},
                                                  cat(key, " is missing or has the wrong size")));
  }
  co_return ok();
}

// Returns false if this node cannot make the same object.
Task<Result<bool>> Keeper::upload_again(Place place, LocalLog local, RemoteSegment segment) {
  const seglog::SegmentInfo* sealed = local.sealed_at(segment.base);
  if (!place.owned || !context_.writer.may_write() || sealed == nullptr ||
      sealed->end != segment.end)
    co_return false;
  NARAD_CO_TRY(BuiltObject object, co_await build_object(context_, place, segment.log, *sealed));
  const std::optional<Place> now = context_.here(place.id);
  if (!now || !now->same_log(place) || now->remote().start >= segment.end)
    co_return Error(Errc::conflict, "the records have expired");
  if (object.segment.sha256 != segment.sha256) co_return false;
  const std::string key = place.prefix() + name_of(segment);
  NARAD_CO_TRY(co_await write_object(context_, key, std::move(object.content)));
  // Operator: Nothing is lost, but something else removed or replaced the object. Check the
  // bucket's rules, and run `narad fsck --remote`.
  NARAD_LOG_WARN(context_.env.log, "an object had vanished from the store, and was uploaded again",
                 {"partition", to_string(place.id)}, {"key", key});
  co_return true;
}

}  // namespace narad::tiering
