#pragma once
// The state with which a check that was stopped continues: the segments that it has found intact.
// Nothing else is remembered. Small files and segments with findings are read again by each run, so
// the last run reports everything. Pure.
//
// The encoding is {u32 magic "NRDK", u32 version, u8 payloads, i64 start time, u64 count, the
// segments, u64 checksum}.
#include <compare>
#include <cstdint>
#include <map>
#include <vector>

#include "pkg/base/bytes.h"
#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad::fsck {

inline constexpr std::uint64_t kResumeStateBytesMax = 1u << 30;

// Identifies a segment file and its version. A file that was changed or replaced is read again.
struct SegmentKey {
  LogId log{0};
  Offset base{0};
  Offset next_base{0};  // seglog::kNoOffset if the segment's end was not known
  std::uint64_t file_id = 0;
  std::uint64_t bytes = 0;
  UnixMillis mtime{0};
  friend auto operator<=>(const SegmentKey&, const SegmentKey&) = default;
};

// What the rest of a partition's check needs to know about an intact segment.
struct IntactSegment {
  Offset end{0};
  UnixMillis first_commit{0};
  UnixMillis last_commit{0};
  std::vector<std::uint64_t> digests;  // of the blocks that a move's receipt covers
  friend bool operator==(const IntactSegment&, const IntactSegment&) = default;
};

using IntactSegments = std::map<SegmentKey, IntactSegment>;

struct ResumeState {
  bool payloads = false;     // CheckOptions::payloads of the runs so far
  UnixMillis started_at{0};  // of the first run
  IntactSegments segments;
  friend bool operator==(const ResumeState&, const ResumeState&) = default;
};

Bytes encode_resume_state(const ResumeState& state);
// Fails with data_loss if the bytes are not a valid state of this version.
Result<ResumeState> decode_resume_state(ByteView file);

}  // namespace narad::fsck
