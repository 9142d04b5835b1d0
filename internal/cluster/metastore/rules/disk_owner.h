#pragma once
// Decides from the metadata whether a disk belongs to a node. Pure.
#include <string>

#include "internal/cluster/metastore/state.h"

namespace narad::metastore {

// Returns true if a member's record, an assignment or the move history places the disk on `node`.
// Disk ids are random, and the id of a removed node is never used again. So any committed state is
// proof, however old it is.
bool is_disk_of(const State& state, const std::string& node, const std::string& disk);

}  // namespace narad::metastore
