#include "internal/offline/salvage/mirror_scan.h"

#include <algorithm>

#include "internal/replication/mirror/format.h"

namespace narad::salvage {
namespace {

constexpr std::uint64_t kSectorBytes = 512;
// The search for a flipped bit takes time that is quadratic in the size of the range.
constexpr std::uint64_t kFlipSearchBytesMax = 2048;
// At the edge of a write or a sector, a crash can garble so few bytes that only one bit changes.
constexpr std::uint64_t kEdgeBytes = 4;

// Returns a position before which every byte was synced. If the file ends with padding, a small
// write added it, and that write began only after all earlier ones were synced.
std::uint64_t synced_bytes_min(ByteView file) {
  const bool padded = file.size() > mirror::kZeroStep && file.size() % mirror::kZeroStep == 0 &&
                      file.back() == std::byte{0};
  return padded ? file.size() - mirror::kZeroStep - mirror::kZeroedWriteMax : 0;
}

// Returns the size of the header or record at the start of `bytes`, or 0 if it does not verify.
std::uint64_t intact_bytes(OriginId origin, ByteView bytes, bool header) {
  if (header) {
    const auto decoded = mirror::decode_file_header(origin, bytes);
    return decoded ? decoded.value().bytes : 0;
  }
  ByteReader in(bytes);
  if (in.u64() != origin.value() || !in.ok()) return 0;
  const auto frame = ingress::decode_frame(bytes.subspan(in.position()), origin);
  return frame ? in.position() + frame->bytes : 0;
}

// Returns whether the header or record at the start of `range` verifies once one bit is flipped.
bool has_flipped_bit(OriginId origin, ByteView file, Range range) {
  // The item may end with zeros, which the range of a tail does not include.
  const ByteView stored =
      file.subspan(range.from, std::min(kFlipSearchBytesMax, file.size() - range.from));
  Bytes bytes(stored.begin(), stored.end());
  for (std::uint64_t at = kEdgeBytes; at < std::min(range.count(), bytes.size()); ++at) {
    const bool at_sector_edge = (range.from + at + kEdgeBytes) % kSectorBytes < 2 * kEdgeBytes;
    // A lost sector reads as zeros, and may have held a single bit.
    if (at_sector_edge || stored[at] == std::byte{0}) continue;
    for (int bit = 0; bit < 8; ++bit) {
      bytes[at] = stored[at] ^ (std::byte{1} << bit);
      if (const std::uint64_t size = intact_bytes(origin, bytes, range.from == 0); size != 0) {
        return at + kEdgeBytes < size;
      }
    }
    bytes[at] = stored[at];
  }
  return false;
}

}  // namespace

Result<MirrorScan> scan_mirror_file(OriginId origin, ByteView file) {
  NARAD_TRY(const mirror::FileHeader header, mirror::decode_file_header(origin, file));
  const std::uint64_t synced = synced_bytes_min(file);
  MirrorScan scan;
  std::uint64_t end = header.bytes;  // of the last intact item
  const auto add_bad = [&](BadRange::Place place, std::uint64_t to) {
    const Range bytes{end, to};
    scan.bad.push_back({end == 0 ? BadRange::Place::header : place, bytes,
                        end < synced || has_flipped_bit(origin, file, bytes)});
  };
  mirror::scan_records(origin, file.subspan(header.bytes),
                       [&](const ingress::Frame& frame, ByteView record) {
                         const auto at = static_cast<std::uint64_t>(record.data() - file.data());
                         if (at > end) add_bad(BadRange::Place::between, at);
                         scan.frames.push_back(frame);
                         end = at + record.size();
                       });
  std::uint64_t used = file.size();
  while (used > std::max(end, synced) && file[used - 1] == std::byte{0}) --used;
  if (used > end) add_bad(BadRange::Place::tail, used);
  return scan;
}

}  // namespace narad::salvage
