#pragma once
// Functions that read a log's records by offset. They keep no state: each call opens the files that
// it needs from the given view, so any number of calls may run concurrently with each other and
// with the writer. They block, so call them from a blocking job.
//
// Records are returned in offset order. Damage never stops a reader: each affected offset is
// reported exactly once, in a lost range.
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "pkg/env/fs.h"
#include "pkg/seglog/recovery.h"
#include "pkg/seglog/view.h"

namespace narad::seglog {

// A sparse index of the frame positions in one segment, with an anchor about every 32 KiB. It is
// immutable once built, and valid only for that generation of the segment's file.
struct SegmentIndex {
  struct Anchor {
    std::uint64_t at;
    Offset base;
  };
  Offset segment{0};
  std::uint32_t generation = 0;
  std::uint64_t covered_bytes = 0;  // of the segment; an active one grows past it
  Offset covered_end{0};
  std::vector<Anchor> anchors;  // ascending

  std::size_t memory_bytes() const { return sizeof *this + anchors.capacity() * sizeof(Anchor); }
};
using SegmentIndexPtr = std::shared_ptr<const SegmentIndex>;

// A position to resume reading from: the frame that holds, or follows, `offset`.
struct ReadPosition {
  Offset offset{0};  // the next offset to read
  Offset segment{0};
  std::uint32_t generation = 0;
  std::uint64_t at = 0;  // a frame boundary
  Offset expected{0};    // the base offset of the frame there
};

struct ReadRequest {
  Offset from{0};
  // The read stops at the first frame boundary after either limit is reached. It returns at least
  // one record or lost range if `from` is below the high watermark.
  std::size_t records_soft_max = 1024;
  std::size_t bytes_soft_max = 256u << 10;
  std::optional<ReadPosition> position;  // used if its offset is `from` and it is still valid
  SegmentIndexPtr index;                 // used if it indexes the segment that holds `from`
  // Whether the sink also gets stand-ins, at their own offsets and with their originals' times.
  bool with_stand_ins = false;
};

// Receives (offset, commit time, record). The record's views are valid only during the call.
using RecordSink = std::function<void(Offset, UnixMillis, const RecordView&)>;

struct ReadOutcome {
  Offset next{0};  // each offset in [from, next) went to the sink, is lost, or has a stand-in
  std::vector<LostRange> lost;
  std::vector<LostRange> stand_ins;      // their own offsets
  std::optional<ReadPosition> position;  // for the next read, from `next`
  SegmentIndexPtr index;                 // built or extended by this read, or null
};

// Passes the records from request.from onwards to `sink`. Fails with gone if `from` is below the
// view's oldest offset; with not_found if a file of the view has vanished (retry with a newer view;
// if that still lists the file, the disk lost it); or with the file system's error.
Result<ReadOutcome> read_records(FileSystem& fs, const std::string& directory, const LogView& view,
                                 const ReadRequest& request, const RecordSink& sink);

// Like read_records(), for consecutive frames in memory that hold the offsets of `range`. Does not
// block, but takes time. REQUIRES: request.from is in `range`.
Result<ReadOutcome> read_frames(ByteView frames, LogId log, const SegmentInfo& range,
                                const ReadRequest& request, const RecordSink& sink);

// Returns the segment that holds `offset`, with its end and size as of the view.
// REQUIRES: view.oldest() <= offset.
const SegmentInfo& segment_of(const LogView& view, Offset offset);

}  // namespace narad::seglog
