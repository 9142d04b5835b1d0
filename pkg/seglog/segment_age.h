#pragma once
// The timestamp from which retention computes a segment's age. No I/O.
//
// Age is based on the file's modification time, which a move preserves across clocks. But a restore
// or a copy tool can set that time to anything, so it is checked against the commit time that is
// stored, under a checksum, in the segment's frames.
#include <cstdint>

#include "pkg/base/ids.h"

namespace narad::seglog {

// Times that differ by no more than this may both come from correct clocks.
inline constexpr std::int64_t kClockToleranceMs = 5'000;
inline constexpr std::int64_t kFileTimeToleranceMs = std::int64_t{24} * 3600 * 1000;
// After a power failure, the time of a padded segment may be this much earlier than its last write,
// because fdatasync does not store the time of an overwrite.
inline constexpr std::int64_t kPaddedTimeLagMs = 60'000;

struct SegmentTimes {
  UnixMillis modified{0};
  UnixMillis last_commit{0};  // 0: unknown
};

struct ActiveFile {
  UnixMillis modified{0};
  std::uint64_t bytes = 0;
  std::uint64_t frame_bytes = 0;  // that are known to be intact frames
};

// Returns the latest time at which an active segment may have been written. Any bytes other than
// frames may be padding, or a torn write that has covered it.
constexpr UnixMillis latest_write_to(ActiveFile file) {
  return file.frame_bytes < file.bytes ? file.modified.plus(kPaddedTimeLagMs) : file.modified;
}

// Returns the file time, or the last commit time if the file time is more than a day earlier. A
// commit time more than a day in the future came from a wrong clock and is ignored. Trusting it
// would stop retention of the partition until that day.
constexpr UnixMillis written_at(SegmentTimes times, UnixMillis now) {
  const std::int64_t earliest = times.last_commit.value() - kFileTimeToleranceMs;
  const bool contradicted = times.modified.value() < earliest && earliest <= now.value();
  return contradicted ? times.last_commit : times.modified;
}

}  // namespace narad::seglog
