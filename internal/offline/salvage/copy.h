#pragma once
// Describes any copy of a partition: live, stale, staged or quarantined, in place or copied
// elsewhere. Blocking and read-only.
//
// The *log* of a copy is what a node would serve after opening it. It includes whole frames above
// the stored high watermark, because that file lags behind commits. Every other file or tail that
// can hold frames is *detached*.
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "internal/offline/salvage/log_ends.h"
#include "internal/offline/salvage/record.h"
#include "pkg/env/fs.h"
#include "pkg/seglog/marker.h"

namespace narad::salvage {

// The consumer position stored with a copy.
struct Acks {
  Offset frontier{0};        // every offset below it is acked
  std::vector<Range> ahead;  // acked offsets above the frontier; ascending and disjoint
  bool contains(Offset offset) const;
};

struct Segment {
  std::string path;
  Offset base{0};
  std::uint64_t bytes = 0;  // that belong to the log; a detached tail is not counted
  bool partial = false;     // a move has copied only the beginning of it
};

// Bytes outside the log that may hold intact frames.
struct Detached {
  enum class Kind : std::uint8_t {
    tail,   // the end of the last segment, which recovery would cut off
    cut,    // a `.cut` file
    stray,  // a `.stray` file, or a `.log` file that is not a segment of this log
  };
  Kind kind = Kind::cut;
  std::string path;
  Range bytes;
  LogId log{0};  // of its own control frame if it has one, else of the copy
};

// A segment that was downloaded from the object store. It holds the offsets [base, end).
struct Download {
  std::string path;
  LogId log{0};
  Offset base{0};
  Offset end{0};
  std::uint64_t bytes = 0;  // of the segment, without its index
  bool end_known = true;    // if not, `end` is that of the last intact frame
};

struct Copy {
  std::string directory;  // or the file, if the copy is a single download
  LogId log{0};           // 0 if no file reveals it; no frame can be verified then
  Offset first{0};        // the base of the first segment
  // The high watermark that recovery would arrive at. Damaged offsets below it count.
  Offset end{0};
  // False if the last segment could not be read completely, so that `end` may be too low.
  bool end_known = true;
  // Segments that may be missing before `first`, and whether some are missing after `end`.
  std::optional<MissingStart> missing_start;
  bool missing_end = false;
  std::optional<Offset> stored_hwm;  // from a valid `hwm` file of this log
  Offset committed_end{0};           // as far as that file or the acks prove
  bool replicated = false;           // the log has epoch markers
  seglog::Markers markers;           // the latest, as far as the last segment shows them
  bool may_lack_markers = false;     // damage in that segment may hide one
  Offset settled_below{0};           // the mark of what it has freed; not above `first`
  Offset stand_ins_end{0};           // seglog::LogView::stand_ins_end
  bool has_stand_ins = true;         // false only if its files show that it has none
  // For an unfinished copy of a move (it has staging.json and no `hwm`), the highest high watermark
  // that the source reported.
  std::optional<Offset> source_hwm;
  // From the consumer files, or for an unfinished copy from the source's last listing. Nothing if
  // there is no usable position.
  std::optional<Acks> acks;
  // The lowest position of its fan-out cursors. A child may lack the records from here on.
  Offset uncopied_from{UINT64_MAX};
  // From `consumer.deliveries` and `consumer.leases`.
  std::map<Offset, NewDueTime> rescheduled;
  // From staging.json or move.marker, else from the names of the directory and its parents. A
  // relative path reveals only the names that it contains.
  std::string topic;  // empty if unknown
  std::optional<PartitionId> partition;
  std::optional<Incarnation> incarnation;

  std::vector<Segment> segments;   // ascending
  std::vector<Detached> detached;  // the tail first, then by name
  // Instead of both (downloads.h); ascending by base, and possibly with overlaps and gaps.
  std::vector<Download> downloads;
  // One sentence, beginning with a path, for each file that could not be used for this description.
  std::vector<std::string> remarks;

  // Whether the record is acked, and every child has it.
  bool has_finished(Offset offset) const {
    return acks && acks->contains(offset) && offset < uncopied_from;
  }
  Offset finished_below() const {
    return acks ? std::min(acks->frontier, uncopied_from) : Offset(0);
  }
  std::uint64_t bytes() const;  // of the segments
};

// Returns whether a directory with these entries is a copy of a partition: it has a segment, a
// `.cut` or `.stray` file, `hwm` or staging.json.
bool is_copy(const std::vector<std::string>& names);

// Reads the small files, the first frame of each segment, and the last segment. `log_hint` is tried
// if the copy's own files do not reveal its log id; pass the id of another copy of the partition.
// Fails with not_found if the directory does not exist, with invalid_argument if it is not a copy
// of a partition, and with the disk's error if it cannot be listed.
Result<Copy> describe_copy(FileSystem& fs, const std::string& directory, LogId log_hint = LogId(0));

}  // namespace narad::salvage
