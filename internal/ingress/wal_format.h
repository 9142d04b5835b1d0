#pragma once
// The bytes of the ingress WAL (storage.md, "Ingress WAL"; decisions.md, "Formats"). Pure.
//
// A segment file `<20-digit first sequence>.wal` is a header and frames, then zeros (space reserved
// ahead) or the end of the file. Integers are little-endian.
//
//   header, 64 bytes
//    0  u32  magic "NRDW"
//    4  u32  version: 1 as appended, 2 compacted
//    8  u64  origin
//   16  u64  first sequence
//   24  u64  version 2: one past the last sequence that it stands for; else 0
//   32  u64  version 2: bytes of header and frames; else 0
//   40       zeros
//   56  u64  checksum: XXH3-64 over bytes 0 to 55, seeded with the origin
//
//   frame
//    0  u32  length of the payload
//    4  u32  checksum: low half of XXH3-64 over all behind this field, seeded with the origin
//    8  u64  sequence
//   16  u64  synced: highest sequence known durable when this frame was written (0: none)
//   24       payload: u64 incarnation, string topic, varint partition, string key, i64 accept time
//            (Unix ms), varint attribute count (0), string body; a string is varint length, bytes
//
// Sequences are dense as appended. A compacted segment (compaction.h) leaves out settled records;
// its size says that no other is missing.
#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "internal/model/message.h"
#include "pkg/base/bytes.h"
#include "pkg/base/result.h"

namespace narad::ingress {

inline constexpr std::uint32_t kSegmentMagic = 0x5744524e;  // "NRDW"
inline constexpr std::uint32_t kSegmentVersion = 1;
inline constexpr std::uint32_t kCompactedVersion = 2;
inline constexpr std::size_t kSegmentHeaderBytes = 64;
inline constexpr std::size_t kFrameHeaderBytes = 24;
// A longer payload is damage; accept() refuses messages that would make one. It stays below what a
// frame of a partition log holds (16 MiB), so that whatever is accepted can be handed over: a
// record takes fewer bytes there than here.
inline constexpr std::size_t kFramePayloadBytesMax = (16u << 20) - (4u << 10);
// u64, four one-byte varints, i64, empty strings: no payload is shorter.
inline constexpr std::size_t kFramePayloadBytesMin = 8 + 1 + 1 + 1 + 8 + 1 + 1;
static_assert(kFramePayloadBytesMin < kFramePayloadBytesMax);
// Of a frame, all but topic, key and body, with every varint at its longest.
inline constexpr std::size_t kFrameOverheadBytesMax = kFrameHeaderBytes + 8 + 2 + 5 + 4 + 8 + 1 + 4;

struct SegmentHeader {
  struct Compacted {
    Sequence end{0};
    std::uint64_t bytes = 0;
  };
  OriginId origin{0};
  Sequence first{0};
  std::optional<Compacted> compacted = std::nullopt;

  // Whether a frame of that sequence may come where all below `due` have been.
  bool admits(Sequence sequence, Sequence due) const {
    return compacted ? due <= sequence && sequence < compacted->end : sequence == due;
  }
  // Whether all frames lie before that byte. Known of compacted segments only.
  bool ends_at(std::uint64_t at) const { return compacted && at == compacted->bytes; }
};
std::array<std::byte, kSegmentHeaderBytes> encode_header(const SegmentHeader& header);

enum class HeaderState : std::uint8_t { good, damaged, unknown_version };
struct HeaderReading {
  HeaderState state = HeaderState::damaged;
  SegmentHeader header;  // meaningful if good
};
// Of the first bytes of a segment; too few are damaged.
HeaderReading decode_header(ByteView segment);

// ---- frames ---------------------------------------------------------------------------------

// The whole size of the message's frame; too_large if its payload is over the limit.
Result<std::size_t> frame_bytes(const Message& message);
// Writes the frame but for checksum, sequence and synced, which seal_frames() adds once they are
// known. REQUIRES: `size` is frame_bytes(message) and as much room at `to`.
void encode_frame(std::byte* to, std::size_t size, const Message& message);
// Completes `count` frames that lie back to back and fill `frames` exactly.
void seal_frames(std::span<std::byte> frames, std::uint64_t count, OriginId origin, Sequence first,
                 Sequence synced);

// The parts of a payload, pointing into it.
struct MessageView {
  Incarnation incarnation{0};
  std::string_view topic;
  PartitionId partition{0};
  std::string_view key;
  UnixMillis accepted_at{0};
  std::string_view payload;
};
MessagePtr to_message(const MessageView& view);

struct Frame {
  Sequence sequence{0};
  Sequence synced{0};
  MessageView message;
  std::size_t bytes = 0;  // header and payload
};
// The intact frame at the start of `bytes`, or nothing: too short, a length out of bounds, a wrong
// checksum, `synced` not below the sequence, or a payload that is not a message.
std::optional<Frame> decode_frame(ByteView bytes, OriginId origin);

// ---- segments -------------------------------------------------------------------------------

// A segment that stands for the sequences [first, end), `bytes` on disk.
struct SegmentInfo {
  OriginId origin{0};
  Sequence first{0};
  Sequence end{0};
  std::uint64_t bytes = 0;
};

// What a walk over a whole segment found.
struct SegmentScan {
  HeaderReading header;
  Sequence end{0};           // nothing below it is damaged or missing
  std::uint64_t end_at = 0;  // where those frames end; 0 if the header is not good
  std::uint64_t frames = 0;
  bool zeros_behind = true;  // nothing but zeros follows them
};
// `visit`, if given, sees each of those frames, and its bytes.
SegmentScan scan_segment(ByteView segment,
                         const std::function<void(const Frame&, ByteView)>& visit = {});

// An intact frame that says that `lost` was durable when it was written.
struct Witness {
  std::uint64_t at = 0;
  Sequence sequence{0};
  Sequence synced{0};
  bool certain = true;  // false: too many possible frames to check them all; count it as one
};
// Looks for one at any byte from `from` on.
std::optional<Witness> find_witness(ByteView segment, std::uint64_t from, OriginId origin,
                                    Sequence lost);

// "00000000000000000001.wal", and back (nothing for any other name).
std::string segment_name(Sequence first);
std::optional<Sequence> parse_segment_name(std::string_view name);

// ---- checkpoint -----------------------------------------------------------------------------

// The value in the two-slot file `checkpoint` (pkg/base/two_slot.h).
struct Checkpoint {
  Sequence lowest{1};     // not yet handed over; everything below is
  Sequence clean_end{0};  // 0, or: closed cleanly, everything below this is durable
  // 0, or: everything below this was durable, and more may have come since. It tells a WAL that has
  // lost its end from one that never had more. Stored only if it is above `lowest`.
  Sequence durable_end{0};
};
inline constexpr std::uint32_t kCheckpointMagic = 0x4344524e;         // "NRDC"
inline constexpr std::uint64_t kCheckpointSeed = 0x6e61726164636b70;  // the file stands alone
Bytes encode_checkpoint(const Checkpoint& checkpoint);
// Nothing if it is not exactly one.
std::optional<Checkpoint> decode_checkpoint(ByteView value);

}  // namespace narad::ingress
