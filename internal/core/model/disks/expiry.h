#pragma once
// The rules by which the active segment of a log expires. Pure. See
// docs/internals/partition-log.md.
#include <algorithm>
#include <cstdint>
#include <optional>

#include "pkg/base/ids.h"

namespace narad {

// A segment expires with its last record, so it takes records only for this long. That is less than
// a tenth of the retention, which leaves time for the deletion. After a crash, a padded segment
// counts as up to a minute younger than it is, so the span is another 50 s shorter.
constexpr std::int64_t segment_span_ms(std::int64_t retention_ms) {
  return retention_ms / 12 - std::min<std::int64_t>(retention_ms / 72, 50'000);
}

// A commit time before the topic's creation came from a slow clock.
constexpr UnixMillis not_before_creation(UnixMillis committed, std::int64_t created_at_s) {
  return std::max(committed, UnixMillis(created_at_s * 1000));
}

// Releases up to 0.12.0 never let the active segment expire. Returns until when a record in it is
// kept if its retention had already ended at `since` (State::expiry_since), and otherwise nullopt.
constexpr std::optional<UnixMillis> overdue_kept_until(UnixMillis committed,
                                                       std::int64_t retention_ms,
                                                       UnixMillis since) {
  constexpr std::int64_t kDayMs = std::int64_t{24} * 3600 * 1000;
  if (retention_ms <= 0 || since.value() - committed.value() <= retention_ms) return std::nullopt;
  return UnixMillis(since.value() + std::max(retention_ms, kDayMs));
}

}  // namespace narad
