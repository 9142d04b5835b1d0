#include "internal/node/disk_room.h"

namespace narad::node {

std::vector<FreeDisk> free_space(FileSystem& fs, const std::vector<Disk>& disks) {
  std::vector<FreeDisk> out;
  for (const Disk& disk : disks) {
    if (!disk.missing.empty()) continue;
    const auto space = fs.space(join_path(disk.path, "topics"));  // it may be a volume of its own
    if (space) out.push_back({disk.id, space.value()});
  }
  return out;
}

wire::MemberRoom room_of(const std::vector<FreeDisk>& disks,
                         const std::vector<moves::Promise>& promises,
                         std::uint32_t max_disk_percent) {
  wire::MemberRoom room;
  for (const FreeDisk& disk : disks) {
    std::uint64_t taken = moves::spare_at_admission(disk.space, max_disk_percent);
    for (const moves::Promise& p : promises) {
      if (p.disk == disk.id) taken += p.bytes;
    }
    const std::uint64_t free = disk.space.available;
    room.disks.push_back({disk.id, disk.space.total, free > taken ? free - taken : 0});
  }
  for (const moves::Promise& p : promises) room.moves.push_back(p.move_id);
  return room;
}

}  // namespace narad::node
