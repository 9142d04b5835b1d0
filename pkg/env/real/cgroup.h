#pragma once
// Finds the memory and CPU limits that a container or a systemd unit has set for this process. Both
// cgroup versions are supported, and the lowest limit of the process's group and its ancestors
// applies. `root` is a prefix for /proc and /sys. All functions block.
#include <cstdint>
#include <optional>
#include <string>

namespace narad {

// Returns the memory limit in bytes, or nullopt if there is none.
std::optional<std::uint64_t> cgroup_memory_limit(const std::string& root = {});
// Returns the lesser of that and the machine's memory, or nullopt if neither is known.
std::optional<std::uint64_t> usable_memory(const std::string& root = {});
// Returns the CPU quota in cores, rounded up, or nullopt if there is none.
std::optional<std::uint64_t> cgroup_cpu_limit(const std::string& root = {});
// Returns the number of cores that the process can use, given its CPU affinity and its quota.
unsigned usable_cores();

}  // namespace narad
