#pragma once
// Compares the files of a local copy with blocks from the owner, to detect diverged histories. If
// the owner's disk was restored to an older state (such as a machine snapshot) and then written to,
// its log has the same id and may be as long as before, but has different records at the same
// offsets. The staged copy may then hold the only copy of the original records. It is therefore
// compared with the owner again whenever the owner has reopened its log.
//
// Two histories diverge where the owner's bytes match its own digest and the local copy has an
// intact frame with different bytes. Damage on either side proves nothing. All functions here
// block; histories.h makes the calls to the owner.
#include <optional>
#include <string>
#include <vector>

#include "internal/storage/transfer/staging_rules.h"
#include "pkg/env/fs.h"
#include "pkg/seglog/recovery.h"

namespace narad::transfer {

// Returns a description of where the histories diverge within a block, or an empty string if they
// do not or it cannot be determined. `read` holds the owner's bytes of the block.
Result<std::string> find_divergence(FileSystem& fs, const std::string& directory, LogId log,
                                    const BlockInDoubt& block, const std::string& read);

// For a block that the owner reports as damaged and has sent as `read`, returns the offsets that
// may be intact only in `directory`. Returns nothing if both have the same damage.
Result<std::optional<seglog::LostRange>> intact_only_here(FileSystem& fs,
                                                          const std::string& directory, LogId log,
                                                          const BlockInDoubt& block,
                                                          const std::string& read);

// Returns one segment with its block digests. Changes nothing.
Result<StagedSegment> read_staged_segment(FileSystem& fs, const std::string& directory, LogId log,
                                          Offset base);
// The same for all segments in the directory, oldest first.
Result<std::vector<StagedSegment>> read_staged(FileSystem& fs, const std::string& directory,
                                               LogId log);

// Returns whether `read` is the block for which the owner has given its digest.
bool matches_digest(LogId log, const BlockInDoubt& block, const std::string& read);

}  // namespace narad::transfer
