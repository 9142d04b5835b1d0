#pragma once
// Reads the disks of a stopped node into a Survey. Every call blocks and changes nothing. Only
// headers are read from partition logs; the WAL and the metastore are read in full.
#include <string>
#include <vector>

#include "internal/offline/repair/survey.h"
#include "pkg/env/fs.h"
#include "pkg/env/random.h"

namespace narad::repair {

// `disks` begins with the data directory. Damage is recorded in the result. Fails only if the file
// system does, because a file that cannot be read cannot be saved either.
Result<Survey> read_disks(FileSystem& fs, Random& random, const std::vector<std::string>& disks);

// ---- the parts of read_disks() ------------------------------------------------------------------

// Both fill one member of the survey. REQUIRES: its identity and disks are filled.
Result<void> read_wal(FileSystem& fs, Survey& survey);
Result<void> read_metastore(FileSystem& fs, Random& random, Survey& survey);

// Lists a directory. One that does not exist is empty.
Result<std::vector<std::string>> list_if_present(FileSystem& fs, const std::string& directory);
// Returns nothing if the file is absent, and no bytes if it has more than `limit`.
Result<std::optional<Bytes>> read_if_present(FileSystem& fs, const std::string& path,
                                             std::uint64_t limit);
// Returns a two-slot file with the current version in each slot that verifies with that version.
Bytes correct_slot_versions(Bytes file, bool (*verifies)(ByteView slot));

inline constexpr std::uint64_t kSmallFileBytesMax = 64 * 1024;

}  // namespace narad::repair
