#pragma once
// Copies a log to another replica byte for byte, and cuts a replica that has diverged. The chunks
// that read_chunk() returns are appended by SegmentedLog::append_chunk(). These functions block.
#include <functional>
#include <string>

#include "pkg/env/fs.h"
#include "pkg/seglog/chunk.h"
#include "pkg/seglog/scan.h"
#include "pkg/seglog/view.h"

namespace narad::seglog {

// Returns about `bytes_max` bytes that follow `from`, and at least one frame. At the end of a
// sealed segment, they are the beginning of the next one. REQUIRES: view.start() <= from <
// view.end().
Result<Chunk> read_chunk(FileSystem& fs, const std::string& directory, const LogView& view,
                         Position from, std::uint64_t bytes_max);

// Creates a replica's log from the first chunk of a segment. Fails with invalid_argument if the
// chunk does not verify. REQUIRES: `directory` exists and holds no log.
Result<void> create_replica(FileSystem& fs, const std::string& directory, LogId log,
                            const Chunk& first);

// Whether a directory with these files holds only what a failed create_replica() leaves behind
// before it has stored a segment.
bool is_unfinished_replica(const std::vector<std::string>& names);

// Removes everything from `at` on from a closed log, and keeps those bytes in `.replica.cut` files.
// After a crash, the log ends at `at` or later. REQUIRES: at.byte > 0.
Result<void> cut_log(FileSystem& fs, const std::string& directory, Position at);

// Appends the bytes of a segment from `from` on to its `.cut` or `.replica.cut` file, up to the end
// of the file or to `until`.
Result<void> keep_cut(FileSystem& fs, const std::string& directory, Offset segment,
                      std::uint64_t from, bool replicated, std::uint64_t until = UINT64_MAX);

// Verifies that the chunk consists of whole frames of the log, and passes each intact one to
// `each`, which may be empty. Fails with invalid_argument.
Result<void> scan_chunk(const Chunk& chunk, LogId log,
                        const std::function<Result<void>(const ScanItem&)>& each = {});

}  // namespace narad::seglog
