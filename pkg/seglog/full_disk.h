#pragma once
// What a replicated log needs to get out of a full disk. See docs/internals/replication.md.
#include <string>

#include "pkg/base/bytes.h"
#include "pkg/base/result.h"
#include "pkg/seglog/marker.h"

namespace narad {
class FileSystem;
}

namespace narad::seglog {

class SegmentedLog;

// Whether the bytes are whole control frames, such as markers, and nothing else. Pure. It verifies
// no checksum.
bool are_control_frames(ByteView bytes);

// Closes the log, and removes everything from `at` on. Unlike cut_log(), it copies nothing. Nor
// does the next opening, if `at` is the high watermark. After a crash, the log ends at `at` or
// later. Blocks. REQUIRES (proof): the records from `at` on were never committed. Errors: conflict
// (`at` is below the high watermark, or no marker precedes it), and the disk's.
Result<void> withdraw_tail(FileSystem& fs, const std::string& directory, SegmentedLog& log,
                           Position at);

}  // namespace narad::seglog
