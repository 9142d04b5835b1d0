#pragma once
// Takes back the additional disks that node.json has forgotten, because the node's first disk was
// replaced or restored. Runs on the node's event loop.
#include <vector>

#include "internal/storage/partitions/partitions.h"

namespace narad::storage {

// Makes every unlisted disk usable that `view` shows to be this node's, and returns those disks.
// A failure is logged, and the disk stays missing until the next start.
// REQUIRES: nothing else writes node.json meanwhile, and `data` outlives the task.
Task<std::vector<datadir::Disk>> take_back_disks(Env& env, datadir::DataDir& data,
                                                 metastore::ViewPtr view);

}  // namespace narad::storage
