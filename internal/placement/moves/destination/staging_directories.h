#pragma once
// Finds, inspects, removes and quarantines the staging directories of moves,
// `<disk>/.moves/<topic>-<p>/`. Blocking: call from a job.
#include <optional>
#include <string>
#include <vector>

#include "internal/storage/transfer/staging_rules.h"
#include "pkg/env/fs.h"

namespace narad::moves {

// The contents of a directory that may be the staging directory of any move.
struct StagingFound {
  bool present = false;
  std::optional<transfer::StagingRecord> record;  // nothing if it is unreadable or absent
  bool holds_records = false;                     // has an intact frame with records, or may have
  LogId log{0};                                   // of the segments; 0 if unknown
  Offset end{0};                                  // of the last intact frame, or the highest base
  std::uint64_t bytes = 0;                        // of segments
};
Result<StagingFound> inspect_staging(FileSystem& fs, const std::string& directory);

// Returns the staging path of a partition on a disk. It is on the same volume as the topic's
// directory, so that it can be renamed there (internal/storage/datadir/work_directories.h). With
// `left_behind`, an existing staging directory of the partition on any volume takes precedence.
Result<std::string> locate_staging(FileSystem& fs, const std::string& disk,
                                   const TopicPartition& partition, bool left_behind);

// find_staging() returns every staging directory of a disk, except quarantined ones. It fails only
// if a parent directory cannot be listed.
struct StagingPlace {
  std::string directory;
  Result<StagingFound> found;
};
Result<std::vector<StagingPlace>> find_staging(FileSystem& fs, const std::string& disk);

// Syncs the directory, renames it to `<directory>.quarantine[.N]` and returns the new path. Deletes
// nothing.
Result<std::string> quarantine_staging(FileSystem& fs, const std::string& directory);
// REQUIRES (proof): the current owner, queried after the move had ended, listed the same log with a
// high watermark at or above the end of the staged copy; or the directory holds no record; or this
// incarnation of the topic was deleted.
Result<void> remove_staging(FileSystem& fs, const std::string& directory);

}  // namespace narad::moves
