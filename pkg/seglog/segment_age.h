#pragma once
// The time by which a segment's age is judged. Pure.
//
// Age goes by the file's modification time, which a move preserves across clocks. But a restore or
// a copy tool can set that time to anything, so it is checked against the commit time that is
// stored, under a checksum, in the segment's frames.
#include <cstdint>

#include "pkg/base/ids.h"

namespace narad::seglog {

inline constexpr std::int64_t kFileTimeToleranceMs = std::int64_t{24} * 3600 * 1000;

struct SegmentTimes {
  UnixMillis modified{0};
  UnixMillis last_commit{0};  // 0: unknown
};

// The file time, unless it lies more than a day before the last commit: then the commit time. A
// commit time more than a day in the future came from a wrong clock and is ignored. Commit times
// never decrease, so believing it would stop retention of the partition until that day.
constexpr UnixMillis written_at(SegmentTimes times, UnixMillis now) {
  const std::int64_t earliest = times.last_commit.value() - kFileTimeToleranceMs;
  const bool contradicted = times.modified.value() < earliest && earliest <= now.value();
  return contradicted ? times.last_commit : times.modified;
}

}  // namespace narad::seglog
