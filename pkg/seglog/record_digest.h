#pragma once
// Compares histories. A log is only appended to, so two histories that differ at some offset also
// differ at the last one that both have: at least in its commit time.
#include <optional>
#include <string>

#include "pkg/base/bytes.h"
#include "pkg/base/result.h"
#include "pkg/env/fs.h"
#include "pkg/seglog/view.h"

namespace narad::seglog {

// Returns the digest of the record at `offset` of frames that hold the offsets of `range`, or
// nullopt if it is damaged. Takes time.
std::optional<std::uint64_t> digest_in_frames(ByteView bytes, LogId log, const SegmentInfo& range,
                                              Offset offset);
// The same for a log on the disk. Blocks. Errors: those of read_records().
Result<std::optional<std::uint64_t>> digest_on_disk(FileSystem& fs, const std::string& directory,
                                                    const LogView& view, Offset offset);

}  // namespace narad::seglog
