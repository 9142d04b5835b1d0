#pragma once
// Computes the free space that this node reports in its heartbeats: each disk's available bytes,
// plus the finished work that can be freed, minus a reserve, minus the bytes that incoming moves
// have yet to write. The leader's planner uses it to avoid sending a partition to a full disk
// (internal/placement/planner/capacity.h).
#include <string>
#include <vector>

#include "internal/core/config/config.h"
#include "internal/core/wire/member_messages.h"
#include "internal/placement/moves/destination/runner.h"
#include "internal/storage/datadir/data_dir.h"
#include "internal/storage/datadir/disk_space.h"
#include "internal/storage/partitions/partitions.h"

namespace narad::moves::host {

wire::MemberCapacity capacity_of(const std::vector<datadir::FreeDisk>& disks,
                                 const std::vector<Promise>& promises,
                                 std::uint32_t max_disk_percent);

// Updates `capacity` once per heartbeat interval, until it is cancelled. The referenced objects
// must outlive the task.
Task<void> capacity_loop(Env& env, const Config& config, const storage::Partitions& partitions,
                         const Runner& runner, wire::MemberCapacity& capacity);

}  // namespace narad::moves::host
