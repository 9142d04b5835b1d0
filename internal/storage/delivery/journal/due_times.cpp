#include "internal/storage/delivery/journal/due_times.h"

#include <algorithm>

#include "internal/core/model/clock_tolerance.h"
#include "internal/core/model/messages/attributes.h"

namespace narad::delivery {

bool is_outdated(const StoredDue& due, const DeliveryCount& known) {
  return known.deliveries + known.uncounted > due.count.deliveries + due.count.uncounted;
}

bool is_outdated(const StoredLease& lease, const DeliveryCount& known) {
  return known.deliveries + known.uncounted >= lease.deliveries + lease.uncounted;
}

std::uint64_t millis_between(UnixMillis from, UnixMillis to) {
  return static_cast<std::uint64_t>(std::max(from, to).value()) -
         static_cast<std::uint64_t>(from.value());
}

UnixMillis start_of_wait(UnixMillis since, UnixMillis now) {
  return since <= now.plus(2 * kNodeClockTolerance.count()) ? since : now;
}

std::uint64_t wait_ms_at(std::uint64_t wait_ms, UnixMillis since, UnixMillis now) {
  const UnixMillis start = start_of_wait(since, now);
  if (start <= now || wait_ms == 0) return wait_ms - std::min(wait_ms, millis_between(start, now));
  // A file with a longer wait would count as damaged.
  return std::min<std::uint64_t>(wait_ms + millis_between(now, start), kMessageDelayMax.count());
}

std::uint64_t wait_ms_at(const StoredDue& due, UnixMillis now) {
  return wait_ms_at(due.count.wait_ms, due.since, now);
}

void add_due_times(DeliveryHistory& history, UnixMillis& written_at,
                   const std::vector<StoredDue>& dues, UnixMillis now) {
  if (dues.empty()) return;
  if (history.counts.empty()) written_at = std::ranges::min(dues, {}, &StoredDue::since).since;
  std::vector<DeliveryCount> merged;
  auto next = history.counts.begin();
  for (const StoredDue& due : dues) {
    while (next != history.counts.end() && next->offset <= due.count.offset)
      merged.push_back(*next++);
    if (merged.empty() || merged.back().offset != due.count.offset) merged.push_back(due.count);
    if (is_outdated(due, merged.back())) continue;
    merged.back() = due.count;
    merged.back().wait_ms = wait_ms_at(due, std::max(now, written_at));
    // The clock is slow. Its correction will subtract all the time since `written_at`.
    if (now < written_at && written_at < due.since)
      merged.back().wait_ms =
          due.count.wait_ms + static_cast<std::uint64_t>(due.since.minus(written_at));
  }
  merged.insert(merged.end(), next, history.counts.end());
  history.counts = std::move(merged);
}

}  // namespace narad::delivery
