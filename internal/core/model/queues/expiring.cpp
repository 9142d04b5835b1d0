#include "internal/core/model/queues/expiring.h"

#include <algorithm>

namespace narad {

ExpiringCount count_expiring(const UnsettledRecords& records,
                             const std::vector<DatedSegment>& segments, UnixMillis now,
                             std::int64_t retention_ms) {
  ExpiringCount count;
  Offset expired_below = records.all.begin;
  std::int64_t age_ms = INT64_MAX;  // of the youngest segment so far
  auto waiting = records.waiting.begin();
  for (const DatedSegment& segment : segments) {
    if (segment.end <= records.all.begin) continue;
    age_ms =
        std::min(age_ms, now.value() - std::clamp(segment.written, UnixMillis(0), now).value());
    const bool expired = age_ms > retention_ms;
    if (expired) expired_below = std::min(segment.end, records.all.end);
    for (; waiting != records.waiting.end() && waiting->offset < segment.end; ++waiting) {
      if (!expired && waiting->offset >= records.all.begin &&
          waiting->wait_ms > static_cast<std::uint64_t>(retention_ms - age_ms))
        ++count.delayed;
    }
  }
  const auto expired_in = [&](UnsettledRecords::Run run) {
    const Offset begin = std::max(run.begin, records.all.begin);
    return std::max(begin, std::min(run.end, expired_below)).minus(begin);
  };
  count.overdue = expired_in(records.all);
  for (const UnsettledRecords::Run& run : records.acked) count.overdue -= expired_in(run);
  return count;
}

}  // namespace narad
