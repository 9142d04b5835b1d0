#pragma once
// The rules for compacting the ingress WAL: when to do it, which segments to merge, and what the
// result holds. No I/O.
//
// The checkpoint never passes an undispatched record, so one record for an unreachable partition
// would keep every later segment on disk. Compaction rewrites sealed segments with only their
// undispatched records. Those keep their origin, sequence and bytes, so partitions still recognise
// duplicates.
#include <cstdint>
#include <deque>
#include <vector>

#include "internal/core/model/messages/backlog.h"
#include "internal/messages/ingress/wal_format.h"

namespace narad::ingress {

// Upper bounds on the WAL bytes that a backlog occupies: in total, and for stalled partitions.
struct BacklogBytes {
  std::uint64_t all = 0;
  std::uint64_t stalled = 0;
};
BacklogBytes bytes_in_wal(const Backlog& backlog);

// Returns whether a pass over `sealed` would free at least `gain_bytes_min` and a fifth of the
// bytes that it reads. After a pass it returns false until more records are dispatched.
bool worth_compacting(const std::deque<SegmentInfo>& sealed, const Backlog& backlog,
                      std::uint64_t gain_bytes_min);

// Returns the next segments to merge in a pass that has reached `from`. They are adjacent, have one
// origin, are covered by `backlog`, and total about `bytes_max`. Empty when the pass is complete.
std::vector<SegmentInfo> next_run(const std::deque<SegmentInfo>& sealed, const Backlog& backlog,
                                  Sequence from, std::uint64_t bytes_max);

// Builds one compacted segment from the segments of a run.
class Compactor {
 public:
  // `backlog` must outlive the compactor.
  explicit Compactor(const Backlog& backlog) : backlog_(backlog) {}
  // Adds the undispatched records of the next segment. Returns false, adding nothing, if `file` is
  // damaged or does not match `segment`.
  bool add(const SegmentInfo& segment, ByteView file);

  std::size_t added() const { return added_; }
  // Returns whether file() is worth writing: it replaces several files, or is an eighth smaller.
  bool gains() const;
  // Describes the replacement for the segments added so far. REQUIRES: added() > 0.
  const SegmentInfo& segment() const { return segment_; }
  ByteView file() const { return file_; }

 private:
  const Backlog& backlog_;
  SegmentInfo segment_;
  Bytes file_ = Bytes(kSegmentHeaderBytes);
  std::size_t added_ = 0;
  std::uint64_t added_bytes_ = 0;
};

}  // namespace narad::ingress
