#pragma once
// The rules for a member's disks: how an operator names one, what is assigned to each, and when one
// may be drained. Pure.
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "internal/cluster/metastore/state.h"
#include "pkg/base/result.h"

namespace narad::metastore {

// Returns the path without empty and "." components, so without a trailing slash. ".." stays,
// because only the node could resolve it: the component before it may be a symbolic link.
std::string normal_disk_path(std::string_view path);

// Returns the form in which a member reports the path of a disk: the normal path, or an empty
// string if that is too long to store or is not UTF-8. Such a disk can be named only by its id.
std::string reported_disk_path(std::string_view path);

// Returns the id of the disk that `name` stands for. `name` is the id or the path of one of
// Member::disks; an id wins over a path. Errors: not_found, with a text that lists the disks.
Result<std::string> find_disk(const Member& member, std::string_view name);

// Returns the path that the member reported for the disk, or an empty string if it is not known.
std::string_view disk_path(const Member& member, std::string_view id);

// Returns "/mnt/b (0123456789abcdef)" for messages, or only the id if the path is not known.
std::string describe_disk(const Member& member, std::string_view id);

// What the assignments place on one disk.
struct DiskLoad {
  std::uint64_t partitions = 0;  // that are served or followed there, including `outbound`
  std::uint64_t outbound = 0;    // moves from it
  std::uint64_t inbound = 0;     // moves to it
  friend bool operator==(const DiskLoad&, const DiskLoad&) = default;
};
using DiskLoads = std::map<std::string, std::map<std::string, DiskLoad>>;  // by node, by disk id
// Includes disks that an assignment names although their member no longer reports them.
DiskLoads disk_loads(const State& state);

// Returns why the disk cannot be drained, or nothing if it can. A member keeps at least one disk
// that is not draining.
std::optional<std::string> why_not_drainable(const State& state, const Member& member,
                                             std::string_view id);

inline bool has_disk(const Member& member, const std::string& disk) {
  return std::ranges::find(member.disks, disk) != member.disks.end();
}

}  // namespace narad::metastore
