#pragma once
// Examines one disk of a running node for a fault (internal/core/model/disks/disk_fault.h).
// Blocking: call it from a job.
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "internal/storage/datadir/data_dir.h"

namespace narad::storage {

struct DiskProbe {
  datadir::Disk disk;
  std::vector<std::string> topics;       // that have a used partition on the disk
  std::string_view fault_before;         // what the previous probe found
  bool writes = false;                   // try a write even if nothing suggests a fault
  std::uint32_t max_disk_percent = 100;  // moves.max_disk_percent
  std::uint64_t freeable = 0;            // DiskHealth::freeable()
};

struct DiskFinding {
  std::string_view fault;  // one of the constants in disk_fault.h, or empty
  std::string error = {};  // of the call that showed the fault, if there was one
  // The volume of the disk's own directory is read-only. `topics/` may be on another one.
  bool top_is_read_only = false;
};

// A write creates, syncs and removes the file `topics/@probe`. It is made only after disk.id has
// shown that the disk is mounted.
DiskFinding probe_disk(FileSystem& fs, const DiskProbe& probe);

// Returns `full`, `nearly_full` or an empty string. A disk keeps either fault until it is a little
// below the threshold, so that the fault does not come and go with every write. `freeable`
// bytes keep a disk from being nearly full.
std::string_view fault_of_space(const DiskSpace& space, std::uint32_t max_disk_percent,
                                std::string_view fault_before, std::uint64_t freeable = 0);

}  // namespace narad::storage
