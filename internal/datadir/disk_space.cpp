#include "internal/datadir/disk_space.h"

namespace narad::datadir {

std::vector<FreeDisk> free_space(FileSystem& fs, const std::vector<Disk>& disks) {
  std::vector<FreeDisk> out;
  for (const Disk& disk : disks) {
    if (!disk.missing.empty()) continue;
    const auto space =
        fs.space(join_path(disk.path, kTopicsName));  // it may be a volume of its own
    if (space) out.push_back({disk.id, space.value()});
  }
  return out;
}

}  // namespace narad::datadir
