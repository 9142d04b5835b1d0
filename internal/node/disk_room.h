#pragma once
// What partitions may still take of this node's disks, as its heartbeats tell the leader
// (internal/cluster/rooms.h): free space, less what moves leave free and what they have yet to
// write.
#include <string>
#include <vector>

#include "internal/moves/runner.h"
#include "internal/node/data_dir.h"
#include "internal/wire/member_messages.h"

namespace narad::node {

struct FreeDisk {
  std::string id;
  DiskSpace space;
};
// Of the disks that are there, and answer. Blocks.
std::vector<FreeDisk> free_space(FileSystem& fs, const std::vector<Disk>& disks);

wire::MemberRoom room_of(const std::vector<FreeDisk>& disks,
                         const std::vector<moves::Promise>& promises,
                         std::uint32_t max_disk_percent);

}  // namespace narad::node
