#pragma once
// Finds a quarantined copy by the path under which the node lists it, and the partition directories
// that it consists of. Blocking and read-only.
#include <optional>
#include <string>
#include <vector>

#include "internal/storage/datadir/data_dir.h"
#include "internal/storage/datadir/quarantine_salvage.h"

namespace narad::quarantine {

// A partition directory of a copy, or another entry that may hold records.
struct CopyPart {
  std::string name;  // inside the copy; empty if it is the copy itself
  PartitionId partition{0};
  std::string problem;  // why it is not read; empty for a partition directory
};

struct FoundCopy {
  QuarantinedCopy listed;
  datadir::Disk disk;
  bool is_directory = false;               // false for a symbolic link
  std::uint64_t file_id = 0;               // FileStat::id
  std::uint64_t contents = 0;              // as in datadir::SalvageRecord
  std::optional<Incarnation> incarnation;  // of its topic; nothing if no intact file names it
  std::vector<CopyPart> parts;
  std::optional<datadir::SalvageRecord> record;

  std::string path_of(const CopyPart& part) const;
};

// Errors: not_found if `path` is not exactly the path of a quarantined copy on these disks;
// conflict if it has more than kCopyPartsMax parts; unavailable if a disk fails.
Result<FoundCopy> find_copy(FileSystem& fs, const std::vector<datadir::Disk>& disks,
                            const std::string& path);

// Returns a disk's error as `unavailable`, so that it is not mistaken for an answer about the copy.
Error as_unavailable(const Error& error);

}  // namespace narad::quarantine
