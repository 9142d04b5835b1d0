#include "internal/storage/delivery/journal/due_times.h"

#include <algorithm>

namespace narad::delivery {

bool is_outdated(const StoredDue& due, const DeliveryCount& known) {
  return known.deliveries + known.uncounted > due.count.deliveries + due.count.uncounted;
}

std::uint64_t wait_ms_at(const StoredDue& due, UnixMillis now) {
  const auto passed = static_cast<std::uint64_t>(std::max(now, due.since).minus(due.since));
  return due.count.wait_ms - std::min(due.count.wait_ms, passed);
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
      merged.back().wait_ms += static_cast<std::uint64_t>(due.since.minus(written_at));
  }
  merged.insert(merged.end(), next, history.counts.end());
  history.counts = std::move(merged);
}

}  // namespace narad::delivery
