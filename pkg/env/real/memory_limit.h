#pragma once
// Finds the memory limit that a container or a systemd unit has set for this process.
#include <cstdint>
#include <optional>
#include <string>

namespace narad {

// Returns the lowest limit of the process's cgroup (version 1 or 2) and its ancestors, or nullopt
// if there is none. `root` is a prefix for /proc and /sys. Blocks.
std::optional<std::uint64_t> cgroup_memory_limit(const std::string& root = {});

}  // namespace narad
