#pragma once
// Constants of the on-disk layout of a partition log (see docs/internals/partition-log.md). All
// integers are little-endian; every checksum is XXH3-64 seeded with the log id.
//
// A segment is a sequence of frames. Zeros may follow the last frame of a
// log that has not been closed cleanly. Frame header, 64 bytes:
//    0  u32 magic "NRDF"        4  u8  version      5  u8 codec        6  u16 flags
//    8  u64 base offset        16  u32 records     20  u32 stored payload bytes
//   24  u32 raw payload bytes  28  u32 header checksum (low half, over the header with 0 here)
//   32  i64 commit time, ms    40  u64 origin      48  u64 last origin sequence
//   56  u64 payload checksum (over the stored payload)
// Payload before the codec: per record {varint length, record}; a record is {u8 1, varint key
// length, key, u8 0, payload}, or {u8 2, varint key length, key, 16 bytes of id, varint attributes
// length, attributes, payload}. Future versions must not change the magic, the
// position of the version, the header's size and checksum, or the log id as the first field of a
// control frame's payload.
#include <cstdint>

namespace narad::seglog {

inline constexpr std::uint32_t kFrameMagic = 0x4644524e;  // "NRDF"
inline constexpr std::uint8_t kFrameVersion = 1;
inline constexpr std::uint8_t kRecordVersion = 1;
inline constexpr std::uint8_t kRecordVersionWithId = 2;
inline constexpr std::size_t kRecordIdBytes = 16;
inline constexpr std::size_t kHeaderBytes = 64;
// Limit on a frame (header plus stored payload) and on a raw payload. A larger length is damage.
inline constexpr std::size_t kFrameBytesMax = 16u << 20;
// Length, version, key length and attribute count: one byte each.
inline constexpr std::size_t kRecordBytesMin = 4;

enum class Codec : std::uint8_t { none = 0, zstd = 1 };

// The records do not update the origin table, because they were meant for another partition or came
// from a mirror.
inline constexpr std::uint16_t kFlagRerouted = 1u << 0;
// The frame has no records. Its payload is described in control.h.
inline constexpr std::uint16_t kFlagControl = 1u << 1;
// Every earlier byte of the segment had been synced when this frame was written.
inline constexpr std::uint16_t kFlagSyncHead = 1u << 2;
// The control frame lists epoch markers, so the log is replicated.
inline constexpr std::uint16_t kFlagMarkers = 1u << 3;
// The records are stand-ins for earlier ones. A table (stand_in.h) precedes them in the payload.
inline constexpr std::uint16_t kFlagStandIns = 1u << 4;
// The control frame points to the last frame of stand-ins before it.
inline constexpr std::uint16_t kFlagLinked = 1u << 5;
inline constexpr std::uint16_t kFlagsKnown =
    kFlagRerouted | kFlagControl | kFlagSyncHead | kFlagMarkers | kFlagStandIns | kFlagLinked;

inline constexpr std::uint32_t kHwmMagic = 0x4844524e;  // "NRDH", file `hwm`
inline constexpr std::uint32_t kSumMagic = 0x5344524e;  // "NRDS", files `<base>.sum`
inline constexpr std::uint32_t kSumVersion = 1;
inline constexpr std::uint64_t kBlockBytes = 1u << 20;  // bytes covered by one digest of a .sum

// Limits on the number and age of entries in the origin table (origin_table.h).
inline constexpr std::size_t kOriginsMax = 1024;
inline constexpr std::int64_t kOriginMillisMax = std::int64_t{7} * 24 * 3600 * 1000;

}  // namespace narad::seglog
