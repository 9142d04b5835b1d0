#pragma once
// Reads the total and available bytes of a node's disks. Blocking: call it from a job.
#include <string>
#include <vector>

#include "internal/storage/datadir/data_dir.h"

namespace narad::datadir {

struct FreeDisk {
  std::string id;
  DiskSpace space;
};

// Omits disks that are missing or whose file system returns an error.
std::vector<FreeDisk> free_space(FileSystem& fs, const std::vector<Disk>& disks);

struct VolumeSpace {
  std::string path;
  DiskSpace space;
};

// Returns the volumes that free_space() leaves out, each once: those of the ingress WAL, the
// metastore and single topics, if they are not the volume of a disk's `topics/`.
// REQUIRES: the first of `disks` is the data directory.
std::vector<VolumeSpace> other_volumes(FileSystem& fs, const std::vector<Disk>& disks);

}  // namespace narad::datadir
