#pragma once
// The on-disk format of the ingress WAL, with its encoders and decoders. No I/O.
//
// A segment file `<20-digit first sequence>.wal` is a header and frames, then zeros (space
// allocated ahead) or the end of the file. Integers are little-endian.
//
//   header, 64 bytes
//    0  u32  magic "NRDW"
//    4  u32  version: 1 as appended, 2 compacted
//    8  u64  origin
//   16  u64  first sequence
//   24  u64  version 2: one past the last sequence that the segment covers; else 0
//   32  u64  version 2: bytes of header and frames; else 0
//   40       zeros
//   56  u64  checksum: XXH3-64 over bytes 0 to 55, seeded with the origin
//
//   frame
//    0  u32  length of the payload
//    4  u32  checksum: low half of XXH3-64 over the rest of the frame, seeded with the origin
//    8  u64  sequence
//   16  u64  synced: highest sequence known durable when this frame was written (0: none)
//   24       payload: u64 incarnation, string topic, varint partition, string key, i64 accept time
//            (Unix ms), u8 0 or {u8 1, 16 bytes of id, string attributes}, string body; a string
//            is varint length, bytes
//
// Sequences are consecutive in an appended segment. A compacted segment (compaction.h) omits
// dispatched records, so its header stores its size to prove that no other record is missing.
#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "internal/core/model/messages/message.h"
#include "pkg/base/bytes.h"
#include "pkg/base/result.h"

namespace narad::ingress {

inline constexpr std::uint32_t kSegmentMagic = 0x5744524e;  // "NRDW"
inline constexpr std::uint32_t kSegmentVersion = 1;
inline constexpr std::uint32_t kCompactedVersion = 2;
inline constexpr std::size_t kSegmentHeaderBytes = 64;
inline constexpr std::size_t kFrameHeaderBytes = 24;
// A longer payload is damage, and accept() refuses messages that would need one. The limit is below
// the frame limit of a partition log (16 MiB), where a record also takes fewer bytes than here, so
// every accepted message can be dispatched.
inline constexpr std::size_t kFramePayloadBytesMax = (16u << 20) - (4u << 10);
// u64, four one-byte varints, i64, empty strings: no payload is shorter.
inline constexpr std::size_t kFramePayloadBytesMin = 8 + 1 + 1 + 1 + 8 + 1 + 1;
static_assert(kFramePayloadBytesMin < kFramePayloadBytesMax);
// The most bytes that a frame needs besides its strings (every varint at its longest).
inline constexpr std::size_t kFrameOverheadBytesMax =
    kFrameHeaderBytes + 8 + 2 + 5 + 4 + 8 + 1 + MessageId::kBytes + 4 + 4;

struct SegmentHeader {
  struct Compacted {
    Sequence end{0};
    std::uint64_t bytes = 0;
  };
  OriginId origin{0};
  Sequence first{0};
  std::optional<Compacted> compacted = std::nullopt;

  // Returns whether a frame with `sequence` may follow once all sequences below `due` are accounted
  // for.
  bool admits(Sequence sequence, Sequence due) const {
    return compacted ? due <= sequence && sequence < compacted->end : sequence == due;
  }
  // Returns whether the frames end at byte `at`. Always false unless the segment is compacted.
  bool ends_at(std::uint64_t at) const { return compacted && at == compacted->bytes; }
};
std::array<std::byte, kSegmentHeaderBytes> encode_header(const SegmentHeader& header);

enum class HeaderState : std::uint8_t { good, damaged, unknown_version };
struct HeaderReading {
  HeaderState state = HeaderState::damaged;
  SegmentHeader header;  // meaningful if good
};
// Decodes the header from the first bytes of a segment. Too few bytes count as damage.
HeaderReading decode_header(ByteView segment);

// ---- frames ---------------------------------------------------------------------------------

// Returns the size of the message's frame. Fails with too_large if the payload exceeds the limit.
Result<std::size_t> frame_bytes(const Message& message);
// Writes the frame except for checksum, sequence and synced, which seal_frames() adds once they are
// known. REQUIRES: `size` is frame_bytes(message), and `to` has that much space.
void encode_frame(std::byte* to, std::size_t size, const Message& message);
// Completes `count` frames that lie back to back and fill `frames` exactly.
void seal_frames(std::span<std::byte> frames, std::uint64_t count, OriginId origin, Sequence first,
                 Sequence synced);

// The fields of a payload, as views into it.
struct MessageView {
  Incarnation incarnation{0};
  std::string_view topic;
  PartitionId partition{0};
  std::string_view key;
  UnixMillis accepted_at{0};  // negated if the clock was not confirmed
  std::string_view payload;
  MessageId id = {};
  std::string_view attributes = {};

  Message copy() const;
};
MessagePtr to_message(const MessageView& view);

struct Frame {
  Sequence sequence{0};
  Sequence synced{0};
  MessageView message;
  std::size_t bytes = 0;  // header and payload
};
// Decodes the frame at the start of `bytes`. Returns nullopt if it is truncated, its length is out
// of bounds, its checksum is wrong, `synced` is not below its sequence, or its payload is
// malformed.
std::optional<Frame> decode_frame(ByteView bytes, OriginId origin);

// ---- segments -------------------------------------------------------------------------------

// A segment that covers the sequences [first, end) and takes `bytes` on disk.
struct SegmentInfo {
  OriginId origin{0};
  Sequence first{0};
  Sequence end{0};
  std::uint64_t bytes = 0;
};

// The result of scanning a whole segment.
struct SegmentScan {
  HeaderReading header;
  Sequence end{0};           // nothing below it is damaged or missing
  std::uint64_t end_at = 0;  // byte at which the intact frames end; 0 if the header is not good
  std::uint64_t frames = 0;
  bool zeros_behind = true;  // only zeros follow the intact frames
};
// Scans up to the first damage. `visit`, if set, receives each intact frame and its bytes.
SegmentScan scan_segment(ByteView segment,
                         const std::function<void(const Frame&, ByteView)>& visit = {});

// An intact frame whose `synced` field proves that an earlier, damaged record had been durable.
struct Witness {
  std::uint64_t at = 0;
  Sequence sequence{0};
  Sequence synced{0};
  bool certain = true;  // false: too many candidates to check; treat it as a witness anyway
};
// Searches every byte position from `from` onwards for a witness of record `lost`.
std::optional<Witness> find_witness(ByteView segment, std::uint64_t from, OriginId origin,
                                    Sequence lost);

// Convert between a first sequence and a name such as "00000000000000000001.wal". Parsing returns
// nullopt for any other name.
std::string segment_name(Sequence first);
std::optional<Sequence> parse_segment_name(std::string_view name);

// ---- checkpoint -----------------------------------------------------------------------------

// The value in the two-slot file `checkpoint` (pkg/base/two_slot.h).
struct Checkpoint {
  Sequence lowest{1};     // the lowest undispatched sequence
  Sequence clean_end{0};  // after a clean close, every record below it is durable; otherwise 0
  // If not 0, every record below it was durable, and more may have been added since. It
  // distinguishes a WAL that lost its end from one that never had more. Stored only if it is above
  // `lowest`.
  Sequence durable_end{0};
};
inline constexpr std::uint32_t kCheckpointMagic = 0x4344524e;         // "NRDC"
inline constexpr std::uint64_t kCheckpointSeed = 0x6e61726164636b70;  // independent of any origin
Bytes encode_checkpoint(const Checkpoint& checkpoint);
// Returns nullopt unless `value` is exactly one valid checkpoint.
std::optional<Checkpoint> decode_checkpoint(ByteView value);

}  // namespace narad::ingress
