#pragma once
// Lists every copy of a partition that is on a disk, whatever the metastore says about it. This is
// the evidence that a drained disk is empty. Blocking: call it from a job.
#include <cstdint>
#include <vector>

#include "internal/storage/datadir/data_dir.h"

namespace narad::datadir {

struct DiskContents {
  std::vector<TopicPartition> partitions;  // directories under topics/, of any incarnation
  std::uint64_t staged = 0;                // staging directories
  std::uint64_t quarantined = 0;
};

// A copy that is renamed during the scan may be counted twice, but is not missed.
Result<DiskContents> read_disk_contents(FileSystem& fs, const Disk& disk);

}  // namespace narad::datadir
