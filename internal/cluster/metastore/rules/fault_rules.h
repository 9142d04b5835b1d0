#pragma once
// The rules that keep partitions off disks with a fault (internal/core/model/disks/disk_fault.h).
// Pure.
#include <string>
#include <string_view>
#include <vector>

#include "internal/cluster/metastore/state.h"

namespace narad::metastore {

// Returns whether the node owns a used partition on a disk that is not one of `disks`.
bool owns_data_outside(const State& state, std::string_view node,
                       const std::vector<std::string>& disks);

// Returns "disk /mnt/b (0123456789abcdef) of node n1 is read-only" if a fault makes the disk refuse
// partitions, and otherwise an empty string. If `disk` is empty, it stands for any disk, and the
// text is not empty only if Member::faulty().
std::string why_faulty(const Member& member, std::string_view disk);

// Returns whether the partition may start anew on this disk after a reset. Its owner qualifies even
// if it lacks data, because the reset is how an operator confirms that this data is lost.
bool receives_reset(const Member& member, std::string_view disk, const Assignment& partition);

// A member that can receive new partitions, and the disks that can.
struct NewHome {
  const Member* member = nullptr;
  std::vector<std::string> disks;  // never empty
};
// Returns them in id order. Disks that are nearly full are included only if there are no others.
std::vector<NewHome> new_homes(const State& state);
// Leaves out the members that lack the object store, unless all do.
std::vector<NewHome> with_store(std::vector<NewHome> homes);

}  // namespace narad::metastore
