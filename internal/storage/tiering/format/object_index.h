#pragma once
// An object is a segment's unchanged bytes, followed by an index that divides them into chunks of
// whole frames. A reader fetches and verifies one chunk at a time. Pure.
//
//   entry   u32 bytes, u64 end offset, u64 XXH3 of the chunk with the log id as its seed
//   footer  u64 segment bytes, u64 log id, u64 base offset, u32 entries, u32 version,
//           u64 XXH3 of the index up to here, "NARADIDX"
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "internal/storage/tiering/format/remote_segment.h"
#include "pkg/base/bytes.h"
#include "pkg/base/result.h"

namespace narad::tiering {

inline constexpr std::size_t kFooterBytes = 48;

struct Chunk {
  std::uint64_t at = 0;
  std::uint64_t bytes = 0;
  Offset base{0};
  Offset end{0};
  std::uint64_t checksum = 0;
  friend bool operator==(const Chunk&, const Chunk&) = default;
};

struct ObjectIndex {
  LogId log{0};
  std::vector<Chunk> chunks;  // at least one; consecutive in bytes and in offsets

  // REQUIRES: the segment holds the offset.
  std::size_t chunk_of(Offset offset) const;

  friend bool operator==(const ObjectIndex&, const ObjectIndex&) = default;
};

bool verifies(LogId log, const Chunk& chunk, ByteView bytes);

struct IndexedSegment {
  ObjectIndex index;
  UnixMillis first_commit{0};  // 0 if no record is intact
  UnixMillis last_commit{0};
  bool damaged = false;
  std::uint64_t lost_records = 0;
};

// Verifies every frame of a sealed segment, and cuts it into chunks of about `chunk_bytes`. Uses
// the base, end and log of `segment`. Fails with unavailable if a newer release wrote a frame.
Result<IndexedSegment> index_segment(ByteView bytes, const RemoteSegment& segment,
                                     std::size_t chunk_bytes);

std::string encode_index(const ObjectIndex& index);
// Errors: data_loss; unavailable if a newer release wrote it.
Result<ObjectIndex> decode_index(ByteView bytes);
// Like decode_index(), and also checks that the index is that of `segment`.
Result<ObjectIndex> decode_index_of(const RemoteSegment& segment, ByteView bytes);

struct Footer {
  std::uint64_t segment_bytes = 0;
  std::uint64_t index_bytes = 0;
};
// Reads the last kFooterBytes of a file without verifying them. Returns nullopt if it is no object.
std::optional<Footer> peek_footer(ByteView last_bytes);

}  // namespace narad::tiering
