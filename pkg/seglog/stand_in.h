#pragma once
// A stand-in stores an unchanged record again at the end of its log, so that the segment of the
// original can be removed. A frame of stand-ins begins with a table that says which records they
// stand for, and where the previous such frame is. The table has a checksum of its own, so the
// chain of frames can be followed without reading their records. No I/O of its own.
//
// Table: {u32 bytes of the whole table, u8 link, for link 1 the previous frame's position
// (control.h), for each record {varint first offset, i64 commit time in ms, varint ms by which that
// time is too late, varint record bytes}, u64 checksum of the preceding bytes}.
#include <cstdint>
#include <optional>
#include <vector>

#include "pkg/seglog/marker.h"
#include "pkg/seglog/scan.h"

namespace narad::seglog {

// The record that a stand-in stands for.
struct Original {
  Offset offset{0};
  UnixMillis commit_time{0};      // of the frame that first held it
  std::uint64_t too_late_ms = 0;  // by how much a fast clock is known to have misdated that frame
  std::uint64_t bytes = 0;        // RecordView::bytes()
  friend bool operator==(const Original&, const Original&) = default;
};
// The most that a table of one record takes.
inline constexpr std::size_t kStandInTableBytesMax = 4 + 1 + 24 + 3 * 10 + 8 + 8;

struct StandInTable {
  enum class Link : std::uint8_t {
    none,    // this is the first frame of the chain
    frame,   // `previous` is the frame before it
    search,  // the writer could not follow the chain, so only a scan finds the earlier frames
  };
  Link link = Link::none;
  Position previous = {};
  std::vector<Original> originals = {};  // one for each record of the frame
  friend bool operator==(const StandInTable&, const StandInTable&) = default;
};

Bytes encode_stand_in_table(const StandInTable& table, LogId log);
// `payload` is the beginning of the frame's stored payload. Returns nullopt if the table is
// damaged, or does not fit the header.
std::optional<StandInTable> decode_stand_in_table(const FrameHeader& header, ByteView payload,
                                                  LogId log);

struct StandInFrame {
  Position at;
  StandInTable table;

  Offset end() const { return at.offset.plus(table.originals.size()); }
};

// Returns the frame at that position of the segment in `source`, or nullopt if no intact header and
// table of stand-ins are there. Errors: those of the source.
Result<std::optional<StandInFrame>> read_stand_in_frame(ByteSource& source, LogId log, Position at);

struct StandInScan {
  std::vector<StandInFrame> frames;  // ascending
  std::optional<Offset> damage;      // the first offset at which damage may hide another
  // The last frame of stand-ins that was scanned, or that a control frame points to.
  std::optional<Position> last;
  bool knows_last = false;  // if not, `last` says nothing about the earlier part of the log
};
// Reads the headers and tables of consecutive frames, from the start of `source`. In the
// positions of the result, `options.expected` is the segment. Errors: those of SegmentScanner.
Result<StandInScan> scan_stand_ins(ByteSource& source, ScanOptions options);

}  // namespace narad::seglog
