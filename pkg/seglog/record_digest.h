#pragma once
// Compares histories. A log is only appended to, so two histories that differ at some offset also
// differ at the last one that both have: at least in its commit time.
#include <optional>
#include <string_view>

#include "pkg/base/bytes.h"
#include "pkg/seglog/view.h"

namespace narad::seglog {

std::uint64_t record_digest(UnixMillis committed, std::string_view key, std::string_view payload);
// Returns the digest of the record at `offset` of frames that hold the offsets of `range`, or
// nullopt if it is damaged. Takes time.
std::optional<std::uint64_t> digest_in_frames(ByteView bytes, LogId log, const SegmentInfo& range,
                                              Offset offset);

}  // namespace narad::seglog
