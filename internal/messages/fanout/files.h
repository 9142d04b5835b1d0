#pragma once
// Reads the offsets of a closed log, and writes cursor files
// (internal/storage/fanout_cursors/cursor_file.h). Blocking: call from a job.
#include <optional>
#include <string>

#include "internal/cluster/metastore/children.h"
#include "internal/storage/fanout_cursors/cursor_file.h"
#include "pkg/env/fs.h"

namespace narad::fanout {

// Whether the closed log may have unsettled messages below its first segment, which only an open
// log can find.
bool may_have_stragglers(FileSystem& fs, const std::string& directory, Incarnation incarnation,
                         Offset first_segment, bool is_tiered);

// Returns the range of the log in `directory` if it was closed cleanly. Returns nothing if only
// opening the log can tell, or if it is not the log `expected` (0 accepts any log).
std::optional<metastore::OffsetRange> read_closed_range(FileSystem& fs,
                                                        const std::string& directory,
                                                        LogId expected);

// Overwrites the older slot of an open cursor file, and syncs it. This needs no free space.
// REQUIRES: cursor.sequence is one more than that of the file's newest slot.
Result<void> write_cursor_slot(File& file, const FanoutCursor& cursor, Incarnation parent);

// The two steps that replace the cursor file at `path`. The first writes and syncs a temporary
// file. The second renames it and syncs the directory.
Result<void> write_temporary_cursor(FileSystem& fs, const std::string& path,
                                    const FanoutCursor& cursor, Incarnation parent);
Result<void> install_temporary_cursor(FileSystem& fs, const std::string& path);

}  // namespace narad::fanout
