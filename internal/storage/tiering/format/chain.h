#pragma once
// A Chain is the list of a partition's remote segments, and the functions here decide how a
// RemoteLog changes. Pure.
//
// The metastore names only the last segment, and each segment names the one before it. So any set
// of names, from a listing or from a cached file, can be reduced to those that an owner has
// recorded.
#include <vector>

#include "internal/core/model/topics/remote_log.h"
#include "internal/storage/tiering/format/remote_segment.h"

namespace narad::tiering {

struct OffsetSpan {
  Offset from{0};
  Offset to{0};
  bool empty() const { return from >= to; }
  friend bool operator==(const OffsetSpan&, const OffsetSpan&) = default;
};

struct Chain {
  // Ascending and without a gap; the last one ends at RemoteLog::end. Two segments overlap if a new
  // owner has appended to a segment that its predecessor had sealed.
  std::vector<RemoteSegment> segments;
  // The last offsets for which no object is known. Empty if `segments` reaches RemoteLog::start.
  OffsetSpan missing;
  // The segments before missing ones, ascending. Nothing names the last of them, so it is taken
  // only if no other object ends where it does. They may be read, but are no proof for removing
  // anything.
  std::vector<RemoteSegment> detached = {};

  bool complete() const { return missing.empty(); }
  // Returns the first segment that holds the offset, or null.
  const RemoteSegment* find(Offset offset) const;
  const RemoteSegment* find_detached(Offset offset) const;
};

// Follows the recorded segments back from `remote.last`, as far as they are among `known`. Offsets
// that an operator has given up stand in for a missing segment.
Chain chain_of(const RemoteLog& remote, const std::vector<RemoteSegment>& known);

// Returns the object among `known` that continues the remote log, or null. Such an object exists
// after an upload that was not recorded, or whose record a quorum recovery has lost.
const RemoteSegment* successor_of(const RemoteLog& remote, LogId log,
                                  const std::vector<RemoteSegment>& known);

// REQUIRES: segment.base <= remote.end < segment.end.
RemoteLog with_segment(RemoteLog remote, const RemoteSegment& segment);
// Extends the remote log by all objects among `known` that continue its chain, whichever log they
// are of. An empty remote log may begin again at a later object. REQUIRES: `known` is a whole
// listing.
RemoteLog with_unrecorded(RemoteLog remote, const std::vector<RemoteSegment>& known);
// Lets the records below `start` expire. REQUIRES: `chain` has every segment that ends after
// `start`.
RemoteLog starting_at(RemoteLog remote, const Chain& chain, Offset start);

// Returns the offsets of the remote log for which `listed` has neither an object nor an operator's
// statement, ascending. REQUIRES: `listed` is a whole listing.
std::vector<OffsetSpan> missing_spans(const RemoteLog& remote,
                                      const std::vector<RemoteSegment>& listed);
// Returns the remote log that the objects of a lost cluster form. It ends with the one that was
// written last. `remote` gives the series and the fork.
RemoteLog remote_log_of(RemoteLog remote, const std::vector<RemoteSegment>& listed);
// Returns whether an operator has given up all of these offsets.
bool is_given_up(OffsetSpan offsets, const std::vector<RemoteSegment>& listed);
// Extends `offsets` over the missing objects that follow, up to `limit`.
OffsetSpan with_missing_after(OffsetSpan offsets, Offset limit,
                              const std::vector<RemoteSegment>& listed);

// Returns the end of the leading segments that were written before `cutoff`, or 0 if there are
// none. Offsets that were given up or are missing have no time of their own, and go with the next
// segment.
// A segment that is dated after `now` counts only if a later one does.
Offset end_of_older(const Chain& chain, UnixMillis cutoff, UnixMillis now = UnixMillis(INT64_MAX));

// Estimates the commit time of one of the segment's records, as if they had arrived at a steady
// rate.
// For the last record, the estimate is never too early.
UnixMillis estimate_commit(const RemoteSegment& segment, Offset offset);

}  // namespace narad::tiering
