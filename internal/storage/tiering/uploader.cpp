#include "internal/storage/tiering/uploader.h"

#include <algorithm>

#include "internal/core/model/disks/store_errors.h"
#include "internal/storage/tiering/upload.h"

namespace narad::tiering {
namespace {

constexpr int kRecordAttempts = 3;

}  // namespace

void Uploader::request(const TopicPartition& id) {
  if (context_.is_backing_off("upload", to_string(id)) || !taken_.insert(id).second) return;
  queue_.push_back(id);
  queued_.notify_all();
}

Task<void> Uploader::work() {
  for (;;) {
    while (queue_.empty()) co_await queued_.wait();
    const TopicPartition id = queue_.front();
    queue_.pop_front();
    const std::string subject = to_string(id);
    if (context_.is_backing_off("upload", subject)) {
      taken_.erase(id);
      continue;
    }
    const Result<bool> uploaded = co_await upload_next(id);
    context_.report_attempt("upload", subject, uploaded ? ok() : Result<void>(uploaded.error()));
    // Each attempt reads a whole segment, so a failing disk must not cause many either.
    if (!uploaded && !is_store_error(uploaded.error()))
      co_await sleep_for(context_.env, 2 * context_.options.check);
    taken_.erase(id);
    if (uploaded && uploaded.value()) request(id);
  }
}

Task<void> Uploader::throttle(std::uint64_t bytes) {
  const std::uint64_t rate = context_.options.upload_bytes_per_second;
  if (rate == 0) co_return;
  const Nanos now = context_.env.clock.mono();
  const Nanos start = std::max(now, throttled_until_);
  throttled_until_ = start + Nanos(static_cast<std::int64_t>(bytes * 1'000'000'000 / rate));
  co_await sleep_for(context_.env, start - now);
}

Task<Result<bool>> Uploader::upload_next(TopicPartition id) {
  const std::optional<Place> place = context_.here(id);
  if (!place || !place->owned || !place->topic().tiered() || !place->remote().active() ||
      !context_.writer.may_write() || !context_.reconciler.is_done(*place))
    co_return false;
  NARAD_CO_TRY(const LocalLog local, co_await context_.logs.look(*place));
  const seglog::SegmentInfo* next = local.sealed_at(place->remote().end);
  if (next == nullptr) co_return false;
  co_await throttle(next->bytes);
  NARAD_CO_TRY(co_await context_.store.check());
  NARAD_CO_TRY(BuiltObject object, co_await build_object(context_, *place, local.view->log, *next));
  // The removal of a deleted topic's objects allows only for uploads that have already begun.
  if (const std::optional<Place> now = context_.here(id);
      !now || !now->owned || !now->same_log(*place))
    co_return false;
  object.segment.previous = place->remote().last;
  NARAD_CO_TRY(co_await write_object(context_, place->prefix() + name_of(object.segment),
                                     std::move(object.content)));
  NARAD_CO_TRY(co_await record(*place, object.segment));
  if (object.lost_records > 0) {
    // Operator: Consumers skip `lost_records`, which no replica has. Check the disk.
    NARAD_LOG_WARN(context_.env.log, "a segment was uploaded with damage that cannot be repaired",
                   {"partition", to_string(id)}, {"segment", next->base},
                   {"lost_records", object.lost_records});
  }
  co_return true;
}

// Records may expire meanwhile, which changes the RemoteLog but leaves the upload valid.
Task<Result<void>> Uploader::record(Place planned, RemoteSegment segment) {
  Result<void> recorded = Error(Errc::conflict, "the partition has changed during the upload");
  for (int attempt = 0; attempt < kRecordAttempts; ++attempt) {
    const std::optional<Place> now = context_.here(planned.id);
    if (!now || !now->same_log(planned) ||
        metastore::ownership_of(now->row()) != metastore::ownership_of(planned.row()))
      break;
    const RemoteLog& remote = now->remote();
    if (remote.end >= segment.end || (!remote.empty() && remote.last != segment.previous)) break;
    context_.catalog.add(*now, segment);
    recorded = co_await context_.record(*now, with_segment(remote, segment));
    if (recorded || recorded.error().code() != Errc::conflict) break;
  }
  co_return recorded;
}

}  // namespace narad::tiering
