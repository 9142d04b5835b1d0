#include "internal/storage/tiering/upkeep.h"

#include <algorithm>

#include "internal/storage/partitions/upload_lag.h"
#include "pkg/metrics/registry.h"

namespace narad::tiering {
namespace {

metrics::LabelValues labels_of(const TopicPartition& id) { return {id.topic, cat(id.partition)}; }

// Returns the end of the consecutive segments that were written before `cutoff`, or 0. Blocks.
Result<Offset> end_of_older_files(FileSystem& fs, const std::string& directory,
                                  const std::vector<seglog::SegmentInfo>& segments, UnixMillis now,
                                  UnixMillis cutoff) {
  Offset end{0};
  for (const seglog::SegmentInfo& segment : segments) {
    NARAD_TRY(const seglog::SegmentTimes times, seglog::times_of(fs, directory, segment));
    if (seglog::written_at(times, now) >= cutoff) break;
    end = segment.end;
  }
  return end;
}

}  // namespace

Task<void> Upkeep::run() {
  for (;;) {
    co_await sleep_for(context_.env, context_.options.check);
    context_.cache.drop_idle();
    context_.registry.gauge("narad_tiering_cache_bytes")
        .set(static_cast<double>(context_.cache.bytes()));

    const std::vector<TopicPartition> ids = context_.tiered_here();
    context_.catalog.keep_only(ids);
    context_.logs.keep_only(ids);
    context_.reconciler.forget_gone();
    std::erase_if(states_, [&](const auto& entry) {
      const bool gone = !std::ranges::binary_search(ids, entry.first);
      if (gone) unpublish(entry.first);
      return gone;
    });
    for (const TopicPartition& id : ids) {
      std::optional<Place> place = context_.here(id);
      if (!place || !place->row().used) continue;
      context_.report("upkeep", to_string(id), co_await visit(std::move(*place), states_[id]));
    }
  }
}

Task<Result<void>> Upkeep::visit(Place place, State& state) {
  NARAD_CO_TRY(const LocalLog local, co_await context_.logs.look(place));
  const RemoteLog& remote = place.remote();
  if (place.owned) publish(place, local);
  if (std::exchange(state.published, place.owned) && !place.owned) unpublish(place.id);
  if (!remote.active()) co_return ok();
  const seglog::SegmentInfo* oldest = local.sealed_at(local.view->oldest());
  if (state.start != remote.start || (oldest != nullptr && oldest->end <= remote.start)) {
    // Proof: the metastore says that the records below `start` have expired.
    context_.report("upkeep", to_string(place.id),
                    co_await context_.remove_below(place, remote.start));
    state.start = remote.start;
  }
  if (!place.owned) co_return ok();
  if (place.awaits_search()) co_return ok();  // any record would end the search
  if (place.topic().tiered()) {
    if (local.sealed_at(remote.end) != nullptr && is_worth_uploading(place, local))
      uploader_.request(place.id);
    context_.report("roll", to_string(place.id), co_await roll(place, local, state));
  }
  co_return co_await expire(std::move(place), local);
}

// A short retention seals small segments often. They would expire before their upload is due.
bool Upkeep::is_worth_uploading(const Place& place, const LocalLog& local) const {
  constexpr std::uint64_t kBytesMin = 1u << 20;
  const std::int64_t retention_ms = place.topic().retention_ms;
  if (retention_ms == 0 ||
      retention_ms >= context_.options.roll_after / std::chrono::milliseconds(1))
    return true;
  return local.sealed_at(place.remote().end)->bytes >= kBytesMin ||
         local.view->sealed->back().bytes >= kBytesMin;
}

Task<Result<void>> Upkeep::expire(Place place, LocalLog local) {
  const std::int64_t retention_ms = place.topic().kept_ms();
  if (retention_ms == 0) co_return ok();
  const ChainPtr chain = co_await context_.catalog.stored(place);
  const std::optional<UnixMillis> trusted_time = context_.clock.expiry_time(retention_ms);
  if (!trusted_time) co_return ok();
  const RemoteLog& remote = place.remote();
  const UnixMillis now = *trusted_time, latest = context_.clock.latest_time();
  const UnixMillis cutoff(now.value() - retention_ms);
  Offset start = end_of_older(*chain, cutoff, latest);

  // A segment that could not be uploaded expires all the same, unless an earlier one is kept.
  const auto is_kept = [&](const RemoteSegment& s) { return !s.given_up() && s.written >= cutoff; };
  std::vector<seglog::SegmentInfo> old;
  for (const seglog::SegmentInfo& segment : *local.view->sealed) {
    if (segment.end <= remote.end) continue;
    // A file that was dated in the future has got another time since.
    if (segment.end > local.committed || (segment.mtime >= cutoff && segment.mtime <= latest))
      break;
    old.push_back(segment);
  }
  if (!old.empty() && std::ranges::none_of(chain->segments, is_kept)) {
    auto job = [&fs = context_.env.fs, directory = place.directory, old, now, cutoff] {
      return end_of_older_files(fs, directory, old, now, cutoff);
    };
    NARAD_CO_TRY(const Offset end,
                 co_await blocking(context_.env, "tiering: segment ages", std::move(job)));
    start = std::max(start, end);
  }
  if (start <= remote.start) co_return ok();
  NARAD_CO_TRY(co_await context_.record(place, starting_at(remote, *chain, start)));
  NARAD_LOG_INFO(context_.env.log, "tiered records expired", {"partition", to_string(place.id)},
                 {"oldest", start});
  co_return ok();
}

Task<Result<void>> Upkeep::roll(Place place, LocalLog local, State& state) {
  const seglog::LogView& view = *local.view;
  // After a crash, only opening the partition shows what is committed.
  const bool in_doubt = !local.exact || (local.committed < view.active.base &&
                                         !context_.partitions.find_open(place.id));
  if (view.hwm == view.active.base && !in_doubt) co_return ok();
  const Nanos now = context_.env.clock.mono();
  if (std::exchange(state.active, view.active.base) != view.active.base) state.seen = now;
  const std::chrono::milliseconds idle(context_.env.clock.wall_millis().value() -
                                       local.last_write.value());
  const auto limit =
      std::chrono::duration_cast<std::chrono::milliseconds>(context_.options.roll_after);
  // The destination of a move expects no new segment after the freeze.
  if ((now - state.seen < limit && idle < limit) || !place.row().target_node.empty())
    co_return ok();
  NARAD_CO_TRY(
      const storage::Pin pin,
      co_await context_.partitions.open(place.id, place.row().incarnation, storage::OpenFor::read));
  const std::optional<Place> current = context_.here(place.id);
  if (!current || !current->row().target_node.empty() || !pin->log->accepts_commits())
    co_return ok();
  if (pin->log->view()->active.base != view.active.base) co_return ok();
  NARAD_CO_TRY(co_await pin->log->seal());
  if (pin->role) pin->role->call_followers();
  co_return ok();
}

void Upkeep::publish(const Place& place, const LocalLog& local) {
  const storage::UploadLag lag = storage::upload_lag(place.topic(), place.remote(), *local.view,
                                                     context_.env.clock.wall_millis());
  const metrics::LabelValues labels = labels_of(place.id);
  metrics::Registry& registry = context_.registry;
  registry.gauge("narad_tiering_remote_bytes", labels)
      .set(static_cast<double>(place.remote().bytes));
  registry.gauge("narad_tiering_upload_lag_bytes", labels).set(static_cast<double>(lag.bytes));
  registry.gauge("narad_tiering_upload_lag_seconds", labels)
      .set(static_cast<double>(lag.ms) / 1000);
}

void Upkeep::unpublish(const TopicPartition& id) {
  for (const char* gauge : {"narad_tiering_remote_bytes", "narad_tiering_upload_lag_bytes",
                            "narad_tiering_upload_lag_seconds"}) {
    context_.registry.remove(gauge, labels_of(id));
  }
}

}  // namespace narad::tiering
