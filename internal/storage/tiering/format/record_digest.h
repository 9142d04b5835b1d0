#pragma once
// Compares histories. A log is only appended to, so two histories that differ at some offset also
// differ at the last one that both have: at least in its commit time. Pure.
#include <optional>
#include <string_view>

#include "internal/storage/tiering/format/object_index.h"

namespace narad::tiering {

std::uint64_t record_digest(UnixMillis committed, std::string_view key, std::string_view payload);
// Returns the digest of the record at `offset` of a chunk, or nullopt if it is damaged. Takes time.
std::optional<std::uint64_t> digest_in_chunk(ByteView bytes, LogId log, const Chunk& chunk,
                                             Offset offset);

}  // namespace narad::tiering
