#pragma once
// Counts the unsettled messages of a partition that a retention would delete. Pure.
#include <cstdint>
#include <vector>

#include "pkg/base/ids.h"

namespace narad {

struct ExpiringCount {
  std::uint64_t overdue = 0;  // in the segments that are older than the retention
  std::uint64_t delayed = 0;  // others, whose segments expire before they are due
  std::uint64_t total() const { return overdue + delayed; }
  friend bool operator==(const ExpiringCount&, const ExpiringCount&) = default;
};

// A segment, on a disk or in the object store, with the time from which retention counts its age.
struct DatedSegment {
  Offset end{0};
  UnixMillis written{0};
};

struct UnsettledRecords {
  struct Run {
    Offset begin{0};
    Offset end{0};
  };
  struct Waiting {
    Offset offset{0};
    std::uint64_t wait_ms = 0;
  };
  Run all;                       // from the oldest unsettled record to the high watermark
  std::vector<Run> acked;        // the exceptions, which do not overlap
  std::vector<Waiting> waiting;  // for a delay or a backoff; ascending
};

// Segments expire oldest first, so a young one keeps all that follow it.
// REQUIRES: `segments` ascend, and `retention_ms` is positive.
ExpiringCount count_expiring(const UnsettledRecords& records,
                             const std::vector<DatedSegment>& segments, UnixMillis now,
                             std::int64_t retention_ms);

}  // namespace narad
