// The part of LocalBroker that counts the unsettled messages that a shorter retention would delete.
#include "internal/messages/broker/local_broker.h"
#include "internal/storage/partition_log/stand_in_index.h"
#include "pkg/env/blocking.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/retention.h"

namespace narad::broker {
namespace {

UnsettledRecords unsettled_records_of(const storage::Pin& pin) {
  const delivery::ConsumerPositions positions = pin->delivery->settled();
  UnsettledRecords records;
  records.all = {std::max(positions.frontier, pin->log->oldest()), pin->log->hwm()};
  for (const delivery::OffsetRun& run : positions.acked_ahead)
    records.acked.push_back({run.begin, run.end});
  const delivery::DeliveryHistory history = pin->delivery->history(delivery::HistoryScope::full);
  for (const delivery::DeliveryCount& count : history.counts) {
    if (count.wait_ms > 0) records.waiting.push_back({count.offset, count.wait_ms});
  }
  return records;
}

// Dates the segments that end above `from`, as retention does. After the first that was written at
// or after `cutoff`, it takes the times of the sealed ones from the view.
Task<Result<std::vector<DatedSegment>>> date_files(Env& env, storage::OpenPartition& open,
                                                   Offset from, UnixMillis cutoff) {
  auto job = [&fs = env.fs, directory = open.directory, view = open.log->view(),
              last_commit = open.log->stats().log.last_commit, now = env.clock.wall_millis(), from,
              cutoff]() -> Result<std::vector<DatedSegment>> {
    std::vector<DatedSegment> dated;
    bool young = false;
    for (const seglog::SegmentInfo& segment : *view->sealed) {
      if (segment.end <= from) continue;
      Result<seglog::SegmentTimes> times = seglog::SegmentTimes{segment.mtime};
      if (!young) times = seglog::times_of(fs, directory, segment);
      // It has been freed or uploaded since the view was taken.
      if (!times && times.error().code() == Errc::not_found) continue;
      if (!times) return times.error();
      dated.push_back({segment.end, seglog::written_at(times.value(), now)});
      young = young || dated.back().written >= cutoff;
    }
    if (view->hwm <= std::max(from, view->active.base)) return dated;
    NARAD_TRY(const FileStat active,
              fs.stat(join_path(directory, seglog::segment_name(view->active.base))));
    dated.push_back({view->hwm, seglog::written_at({active.mtime, last_commit}, now)});
    return dated;
  };
  co_return co_await blocking(env, "dates of segments", std::move(job));
}

}  // namespace

Task<Result<ExpiringCount>> LocalBroker::expiring(wire::ExpiringCall call) {
  NARAD_CO_TRY(const Queue queue,
               co_await open_queue(call.partition, call.incarnation, Watermark::current));
  const auto& [topic, pin] = queue;
  if (!pin) co_return ExpiringCount();
  std::vector<DatedSegment> segments;
  if (object_dates_) {
    const std::vector<seglog::SegmentInfo> objects = co_await object_dates_(call.partition);
    for (const seglog::SegmentInfo& object : objects)
      segments.push_back({object.end, object.mtime});
  }
  NARAD_CO_TRY(co_await (*pin)->log->await_stragglers(Deadline::after(env_, kStoreWaitMax)));
  NARAD_CO_TRY(check(storage::Purpose::inspect, *topic, *pin));
  const UnsettledRecords records = unsettled_records_of(*pin);
  std::vector<DatedSegment> stragglers;
  const StandInIndex& index = (*pin)->log->stand_ins();
  for (const auto* next = index.at_or_after(records.all.begin);
       next != nullptr && next->first < (*pin)->log->first_segment().base;
       next = index.at_or_after(next->first.next()))
    stragglers.push_back({next->first.next(), next->committed()});
  const UnixMillis now = env_.clock.wall_millis();
  // An object's time counts instead of its file's.
  const Offset from =
      std::max(records.all.begin, segments.empty() ? Offset(0) : segments.back().end);
  NARAD_CO_TRY(const std::vector<DatedSegment> files,
               co_await date_files(env_, *pin->shared(), from, now.plus(-call.retention_ms)));
  segments.insert(segments.end(), files.begin(), files.end());
  segments.insert(segments.begin(), stragglers.begin(), stragglers.end());
  co_return count_expiring(records, segments, now, call.retention_ms);
}

}  // namespace narad::broker
