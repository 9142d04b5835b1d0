#pragma once
// SteadyAges knows how long the segments of a replica have been committed at the least, by the
// steady clock. That proves an age while the wall clock is in doubt. The records that it finds at
// its first look count from then. Pure.
#include <map>
#include <vector>

#include "pkg/base/ids.h"
#include "pkg/base/text.h"
#include "pkg/seglog/view.h"

namespace narad::freeing {

class SteadyAges {
 public:
  // Notes that the records below `committed` are committed at `now`. It keeps a time for the end of
  // each segment, and for the first record of the last one.
  void note(const std::vector<seglog::SegmentInfo>& segments, Offset committed, Nanos now);
  // Returns an offset below which all records were committed at least `age` ago.
  Offset older_than(Nanos age, Nanos now) const;

 private:
  std::map<Offset, Nanos> committed_by_;  // for the records below the key; the times ascend too
};

}  // namespace narad::freeing
