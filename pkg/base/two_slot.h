#pragma once
// A file format for a small value that is updated in place and must survive a torn write. It is
// used for `hwm` files, the `checkpoint` file and fan-out cursors. This header only encodes and
// decodes; the caller does the I/O.
//
// The file has two 512-byte slots, which are written alternately. Each slot holds:
//
//   magic u32, version u32, sequence u64, length u32, value, zero padding, checksum u64
//
// A slot fills one sector, so a torn write damages at most the slot being written, and the other
// slot still holds the previous value.
//
// To load the value, decode() the file's contents. To store a new one, encode() it with the next
// sequence number, write it at slot_offset() of that number, and sync.
#include <array>
#include <cstdint>
#include <optional>

#include "pkg/base/bytes.h"

namespace narad::two_slot {

inline constexpr std::size_t kSlotBytes = 512;
inline constexpr std::size_t kFileBytes = 2 * kSlotBytes;
inline constexpr std::size_t kValueBytesMax = kSlotBytes - 4 - 4 - 8 - 4 - 8;

struct Slot {
  std::uint64_t sequence = 0;
  Bytes value;
};

// Returns the file offset of the slot for `sequence`: even numbers use the first, odd the second.
inline std::uint64_t slot_offset(std::uint64_t sequence) { return (sequence & 1) * kSlotBytes; }

// Encodes one slot. `seed` seeds the checksum, which binds the slot to its owner.
// REQUIRES: value.size() <= kValueBytesMax.
std::array<std::byte, kSlotBytes> encode(std::uint32_t magic, std::uint64_t seed,
                                         std::uint64_t sequence, ByteView value);

// Returns the valid slot with the highest sequence number, or nullopt if neither is valid. An
// incomplete slot is invalid. Bytes after the second slot are ignored.
std::optional<Slot> decode(ByteView file, std::uint32_t magic, std::uint64_t seed);

// Returns true if a slot has `magic` and a newer version than this release supports. The caller
// must then refuse the file and leave it unmodified.
bool unknown_version(ByteView file, std::uint32_t magic);

}  // namespace narad::two_slot
