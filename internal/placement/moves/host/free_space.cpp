#include "internal/placement/moves/host/free_space.h"

namespace narad::moves::host {

wire::MemberCapacity capacity_of(const std::vector<datadir::FreeDisk>& disks,
                                 const std::vector<Promise>& promises,
                                 std::uint32_t max_disk_percent) {
  wire::MemberCapacity capacity;
  for (const datadir::FreeDisk& disk : disks) {
    std::uint64_t taken = spare_at_admission(disk.space, max_disk_percent);
    for (const Promise& p : promises) {
      if (p.disk == disk.id) taken += p.bytes;
    }
    const std::uint64_t free = disk.space.available;
    capacity.disks.push_back({disk.id, disk.space.total, free > taken ? free - taken : 0});
  }
  for (const Promise& p : promises) capacity.moves.push_back(p.move_id);
  return capacity;
}

Task<void> capacity_loop(Env& env, const Config& config, const storage::Partitions& partitions,
                         const Runner& runner, wire::MemberCapacity& capacity) {
  for (;;) {
    auto job = [&fs = env.fs, disks = partitions.data().disks()] {
      return datadir::free_space(fs, disks);
    };
    std::vector<datadir::FreeDisk> disks = co_await blocking(env, "room on disks", std::move(job));
    for (datadir::FreeDisk& disk : disks)
      disk.space.available += partitions.health().freeable(disk.id);
    capacity = capacity_of(disks, runner.promises(), config.moves.max_disk_percent);
    co_await sleep_for(env, config.timing.heartbeat);
  }
}

}  // namespace narad::moves::host
