#pragma once
// The format of the control frame, which is the first frame of every segment. It carries the log
// id, which seeds the checksums of this and every other frame, and the origin table as of the start
// of the segment. No I/O.
//
// Payload: {u64 log id, u32 n, n x {u64 origin, u64 last sequence, i64 last commit ms}} by
// ascending origin; codec none; record count 0; base = the next offset.
//
// In a replicated log, a control frame also begins each epoch, as its marker. From the first marker
// on, control frames have kFlagMarkers, and their payload continues with {u32 n, n x {u64 epoch,
// u64 segment, u64 byte, u64 offset}}. A marker lists itself last.
//
// From the first frame of stand-ins on, control frames have kFlagLinked. Their payload then has the
// list of markers even if it is empty, and ends with the position of the last such frame: {u64
// segment, u64 byte, u64 offset}.
#include <optional>
#include <vector>

#include "pkg/seglog/frame.h"
#include "pkg/seglog/marker.h"

namespace narad::seglog {

struct OriginEntry {
  OriginId origin{0};
  Sequence last_sequence{0};
  UnixMillis last_commit{0};
  friend bool operator==(const OriginEntry&, const OriginEntry&) = default;
};

struct Control {
  LogId log{0};
  Offset base{0};
  UnixMillis commit_time{0};  // the newest commit time before it
  bool sync_head = false;
  std::vector<OriginEntry> origins;  // by ascending origin, without duplicates
  Markers markers = {};
  std::optional<Position> last_stand_ins = {};
  friend bool operator==(const Control&, const Control&) = default;
};

// Appends the whole frame. REQUIRES: origins ascending, at most kOriginsMax.
void append_control_frame(Bytes& out, const Control& control);

// The encoding of a position, with fixed widths.
void put_position(ByteWriter& out, const Position& position);
Position take_position(ByteReader& in);
// The encoding of a list of markers. read_markers() fails `in` if the list is malformed.
void write_markers(ByteWriter& out, const Markers& markers);
Markers read_markers(ByteReader& in);

struct ControlCheck {
  HeaderStatus status = HeaderStatus::damaged;
  Control control;                // meaningful if good
  std::uint64_t frame_bytes = 0;  // meaningful if good
  bool replicated = false;        // the frame lists a marker, or a marker follows it
};
// Decodes the frame at the start of `bytes`, verifying it with the log id that it carries.
ControlCheck decode_control_frame(ByteView bytes);
// Decodes the payload of an already verified frame. Fails with data_loss if it is malformed.
// The two pointers may be null.
Result<std::vector<OriginEntry>> decode_control_payload(
    ByteView raw, LogId log, Markers* markers = nullptr,
    std::optional<Position>* last_stand_ins = nullptr);

}  // namespace narad::seglog
