#include "internal/storage/tiering/local_logs.h"

#include <algorithm>

#include "pkg/seglog/closed_log.h"

namespace narad::tiering {
namespace {

Result<LocalLog> of_this_log(const Place& place, LocalLog log) {
  const LogId expected = place.row().log;
  if (log.view->log != LogId(0) && (expected == LogId(0) || log.view->log == expected)) return log;
  return Error(Errc::not_found, cat(place.directory, " does not hold the partition's log"));
}

}  // namespace

const seglog::SegmentInfo* LocalLog::sealed_at(Offset offset) const {
  const auto at = std::ranges::upper_bound(*view->sealed, offset, {}, &seglog::SegmentInfo::end);
  return at != view->sealed->end() && at->base <= offset && at->end <= committed ? &*at : nullptr;
}

Task<Result<LocalLog>> LocalLogs::look(Place place) {
  if (const auto open = partitions_.find_replica(place.id)) {
    if (open->incarnation != place.row().incarnation || open->directory != place.directory) {
      co_return Error(Errc::not_found, "the partition is about to be closed");
    }
    const Partition& log = *open->log;
    co_return of_this_log(place, {log.view(), log.hwm(), log.stats().log.last_commit});
  }
  const Nanos now = env_.clock.mono();
  std::shared_ptr<Closed>& slot = closed_[place.id];
  if (slot && slot->log && slot->row_changed_at == place.row().changed_at &&
      now - slot->read_at < valid_for_) {
    co_return of_this_log(place, *slot->log);
  }
  // If changed() is called during the job, the result is not kept.
  const std::shared_ptr<Closed> closed = slot =
      std::make_shared<Closed>(Closed{place.row().changed_at, now});
  auto job = [&fs = env_.fs, directory = place.directory] {
    return seglog::view_closed(fs, directory);
  };
  NARAD_CO_TRY(const seglog::ClosedLog read,
               co_await blocking(env_, "tiering: closed log", std::move(job)));
  // Without replicas, a segment is sealed only after its records are committed.
  const Offset committed = place.row().replicated() ? read.committed : read.view.hwm;
  closed->log = LocalLog{std::make_shared<const seglog::LogView>(read.view), committed,
                         read.view.active.mtime, read.clean};
  co_return of_this_log(place, *closed->log);
}

void LocalLogs::keep_only(const std::vector<TopicPartition>& ids) {
  std::erase_if(closed_,
                [&](const auto& entry) { return !std::ranges::binary_search(ids, entry.first); });
}

}  // namespace narad::tiering
