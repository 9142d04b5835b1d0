#pragma once
// Functions that load a segment's block digests (digest.h) from its .sum file or compute them from
// its bytes. They block, so call them from a blocking job.
#include <optional>
#include <string>
#include <vector>

#include "pkg/env/fs.h"
#include "pkg/seglog/digest.h"
#include "pkg/seglog/view.h"

namespace narad::seglog {

struct SegmentDigests {
  std::vector<std::optional<std::uint64_t>> blocks;
  // The digester, positioned at the end of the segment. Set only if the segment's bytes were read
  // and all of them verify.
  std::optional<BlockDigester> digester;
};

// Returns one digest per 1 MiB block of the first `segment.bytes` bytes. Uses the .sum file if it
// is valid and matches that size; otherwise reads the segment. A block that overlaps damage then
// has no digest, because its original content is unknown. Neither has a block that is missing
// because the file is too short.
Result<SegmentDigests> read_digests(FileSystem& fs, const std::string& directory, LogId log,
                                    const SegmentInfo& segment);
// Like read_digests(), but ignores the .sum file and drops the page cache to read from the device.
Result<SegmentDigests> reread_digests(FileSystem& fs, const std::string& directory, LogId log,
                                      const SegmentInfo& segment);
// Like read_digests(), but returns only the blocks.
Result<std::vector<std::optional<std::uint64_t>>> block_digests(FileSystem& fs,
                                                                const std::string& directory,
                                                                LogId log,
                                                                const SegmentInfo& segment);

// Writes `<base>.sum` without syncing it. If a crash tears the file, the digests are recomputed.
Result<void> write_sum_file(FileSystem& fs, const std::string& directory, LogId log, Offset base,
                            const Sum& sum);

}  // namespace narad::seglog
