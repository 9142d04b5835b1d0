#pragma once
// Reads the segment files of a replica: to find damage in them, to find the intact frames that
// another replica asks for, and to compute digests. These functions block, and change nothing.
#include <optional>
#include <string>
#include <vector>

#include "internal/replication/scrub/digests.h"
#include "internal/replication/scrub/fetch.h"
#include "pkg/env/fs.h"

namespace narad::scrub {

struct Checked {
  seglog::Position next;           // everything before it is intact
  bool finished = false;           // `next` is the end of the segment
  std::optional<LogRange> damage;  // begins at `next`
};
// Verifies about `bytes_max` bytes of the view's segment `from.segment`, and stops at the first
// damage. Offsets that no file holds count as damage, and so does a sector that cannot be read.
// REQUIRES: view.start() <= from.
Result<Checked> check_segment(FileSystem& fs, const std::string& directory,
                              const seglog::LogView& view, seglog::Position from,
                              std::uint64_t bytes_max);

// Returns the first consecutive intact frames that the offer covers, of about `bytes_max` bytes.
Result<Fetched> read_intact(FileSystem& fs, const std::string& directory,
                            const seglog::LogView& view, const Offer& offered,
                            std::uint64_t bytes_max);

// Verifies and hashes about `bytes_max` bytes of `frames`, within one segment. Frames that the log
// lacks count as damage. A sealed segment is read from the device, not from the page cache.
// REQUIRES: view.start() <= frames.from, and `frames` is not empty.
Result<StepDigest> digest_frames(FileSystem& fs, const std::string& directory,
                                 const seglog::LogView& view, const Remaining& frames,
                                 std::uint64_t bytes_max);

// Describes a log by its files, without opening it. The view ends at the stored high watermark, and
// has no markers. Fails with not_found or data_loss if the files do not describe a log.
Result<seglog::LogView> view_of_files(FileSystem& fs, const std::string& directory);

}  // namespace narad::scrub
