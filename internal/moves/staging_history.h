#pragma once
// Whether an owner still has the history that is staged. A disk that was set back to an older state
// (a snapshot of a machine) and written on since may list as much as before, or more: its log has
// the same name, and other records at the same offsets. What is staged may then be the only copy of
// what was there. So it is held against the owner again whenever another opening of the log
// answers.
//
// Two histories part where the owner shows bytes that it can vouch for (they fit its own digest),
// and what is staged has an intact frame that reads otherwise. What is damaged on one of the two
// sides proves nothing.
#include <optional>
#include <string>
#include <vector>

#include "internal/moves/staging_rules.h"
#include "pkg/env/fs.h"
#include "pkg/seglog/recovery.h"

namespace narad::moves {

// Where the histories part within a block, as text; empty if they do not, or it cannot be told.
// `read`: what the owner has there. Reads the staged file. Blocks.
Result<std::string> parting(FileSystem& fs, const std::string& directory, LogId log,
                            const BlockInDoubt& block, const std::string& read);

// For a block that the owner calls damaged, and for which it has sent `read`: the offsets that may
// be intact only in `directory`. Nothing if both have the same damage. Blocks.
Result<std::optional<seglog::LostRange>> intact_only_here(FileSystem& fs,
                                                          const std::string& directory, LogId log,
                                                          const BlockInDoubt& block,
                                                          const std::string& read);

// The segments that lie in a staging directory, as inspect_staging() finds it: read, not changed.
// Blocks.
Result<std::vector<StagedSegment>> read_staged(FileSystem& fs, const std::string& directory,
                                               LogId log);

}  // namespace narad::moves
