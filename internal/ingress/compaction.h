#pragma once
// When the ingress WAL is compacted, which segments together, and what a compacted one holds. Pure.
//
// The checkpoint never passes an unsettled record, so one record whose partition is out of reach
// would keep every later segment on the disk. Compaction rewrites sealed segments to the records
// that are not settled. These keep origin, sequence and bytes: owners recognise them as before.
#include <cstdint>
#include <deque>
#include <vector>

#include "internal/ingress/wal_format.h"
#include "internal/model/backlog.h"

namespace narad::ingress {

// What a backlog takes in segments, at most.
struct BacklogBytes {
  std::uint64_t all = 0;
  std::uint64_t stalled = 0;
};
BacklogBytes bytes_in_wal(const Backlog& backlog);

// Whether a pass over `sealed` pays: it frees at least `gain_bytes_min`, and a fifth of what it
// reads. False after a pass, until more is settled.
bool worth_compacting(const std::deque<SegmentInfo>& sealed, const Backlog& backlog,
                      std::uint64_t gain_bytes_min);

// The next segments of a pass that has come to `from`: neighbours of one origin, all known to
// `backlog`, of about `bytes_max` together. None: the pass is over.
std::vector<SegmentInfo> next_run(const std::deque<SegmentInfo>& sealed, const Backlog& backlog,
                                  Sequence from, std::uint64_t bytes_max);

// Makes one compacted segment of the segments of a run.
class Compactor {
 public:
  // `backlog` outlives this.
  explicit Compactor(const Backlog& backlog) : backlog_(backlog) {}
  // Takes the unsettled records of the next segment. False, and nothing is taken, unless `file` is
  // whole and what `segment` says.
  bool add(const SegmentInfo& segment, ByteView file);

  std::size_t added() const { return added_; }
  // Whether file() is worth writing: fewer files, or an eighth less.
  bool gains() const;
  // What takes the place of the segments added so far. REQUIRES: added() > 0.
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
