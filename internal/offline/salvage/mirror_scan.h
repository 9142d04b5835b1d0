#pragma once
// Divides a mirror file (internal/replication/mirror/format.h) into intact records and bad ranges,
// and decides which of those ranges a crash cannot explain. Pure: does no I/O.
//
// The file does not store how much of it was synced. Its last write may hold the header and any
// number of records, and a crash may lose or garble any sectors of that write. A node never appends
// to such a file again, so intact records after a bad range prove nothing, and neither do newer
// files. Only two things show damage:
//
// - The range begins before the last write did. The zeros at the end of a file can show that.
// - One flipped bit explains the range, whereas a crash loses runs of bytes.
#include <string>
#include <vector>

#include "internal/messages/ingress/wal_format.h"
#include "internal/offline/salvage/record.h"

namespace narad::salvage {

struct BadRange {
  enum class Place : std::uint8_t {
    header,   // from byte 0 to the first intact record; it may include records
    between,  // an intact record follows
    tail,     // no intact record follows
  };
  Place place = Place::between;
  Range bytes;
  bool damaged = false;  // false: it is either damage or an incomplete write
};

struct MirrorScan {
  std::vector<ingress::Frame> frames;  // in the order of the file; they point into it
  std::vector<BadRange> bad;           // ascending; without the zeros that a node writes ahead
};

// A larger file is not a mirror file.
inline constexpr std::uint64_t kMirrorFileBytesMax = 1u << 30;

// Fails with invalid_argument if a later release wrote the file.
Result<MirrorScan> scan_mirror_file(OriginId origin, ByteView file);

}  // namespace narad::salvage
