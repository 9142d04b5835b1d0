#include "internal/storage/datadir/disk_space.h"

#include <set>

#include "internal/storage/datadir/work_directories.h"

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

std::vector<VolumeSpace> other_volumes(FileSystem& fs, const std::vector<Disk>& disks) {
  std::set<std::uint64_t> seen;
  const auto is_new = [&](const std::string& path) {
    const auto stat = fs.stat(path);
    return stat && seen.insert(stat.value().volume).second;
  };
  const std::string& root = disks.front().path;
  std::vector<std::string> paths{join_path(root, kIngressName), join_path(root, kMetastoreName)};
  for (const Disk& disk : disks) {
    if (!disk.missing.empty()) continue;
    (void)is_new(join_path(disk.path, kTopicsName));
    const auto places = work_directories(fs, disk.path, WorkKind::reserve);
    if (!places) continue;
    for (const std::string& place : places.value()) {
      if (place != join_path(disk.path, kReserveName)) paths.push_back(parent_path(place));
    }
  }
  std::vector<VolumeSpace> out;
  for (const std::string& path : paths) {
    if (!is_new(path)) continue;
    if (const auto space = fs.space(path)) out.push_back({path, space.value()});
  }
  return out;
}

}  // namespace narad::datadir
