#include "pkg/env/real/cgroup.h"

#include <sched.h>

#include <algorithm>
#include <fstream>
#include <thread>
#include <vector>

#include "pkg/base/text.h"

namespace narad {
namespace {

// Version 1 reports "no limit" on memory as a number close to 2^63.
constexpr std::uint64_t kUnlimited = std::uint64_t{1} << 62U;

struct Group {
  std::string directory;
  bool version_2 = false;
};

// Returns the process's groups for `controller`, and their ancestors. In a container, a group's
// directory may be missing, and the top of the mount is then the container's own group.
std::vector<Group> groups_of(const std::string& root, std::string_view controller) {
  std::vector<Group> found;
  std::ifstream groups(root + "/proc/self/cgroup");
  // Each line is "id:controllers:path". Version 2 has no controllers there.
  for (std::string line; std::getline(groups, line);) {
    const std::size_t first = line.find(':');
    const std::size_t second = line.find(':', first + 1);
    if (second == std::string::npos) continue;
    const std::string controllers = line.substr(first + 1, second - first - 1);
    const bool version_2 = controllers.empty();
    const bool named =
        cat(",", controllers, ",").find(cat(",", controller, ",")) != std::string::npos;
    if (!version_2 && !named) continue;
    const std::string mount = cat(root, "/sys/fs/cgroup", version_2 ? "" : cat("/", controller));
    for (std::string path = line.substr(second + 1);;) {
      found.push_back({mount + path, version_2});
      const std::size_t slash = path.rfind('/');
      if (slash == std::string::npos) break;
      path.resize(slash);
    }
  }
  return found;
}

// Returns word number `index` of a group's file as a number, or kUnlimited if it is not one.
std::uint64_t number_in(const Group& group, std::string_view file, int index = 0) {
  std::ifstream in(cat(group.directory, "/", file));
  std::string word;
  for (int i = 0; i <= index; ++i) {
    if (!(in >> word)) return kUnlimited;
  }
  return std::min(parse_number<std::uint64_t>(word).value_or(kUnlimited), kUnlimited);
}

std::optional<std::uint64_t> if_limited(std::uint64_t limit) {
  return limit < kUnlimited ? std::optional(limit) : std::nullopt;
}

}  // namespace

std::optional<std::uint64_t> cgroup_memory_limit(const std::string& root) {
  std::uint64_t limit = kUnlimited;
  for (const Group& group : groups_of(root, "memory")) {
    if (group.version_2) {
      limit = std::min({limit, number_in(group, "memory.max"), number_in(group, "memory.high")});
    } else {
      limit = std::min(limit, number_in(group, "memory.limit_in_bytes"));
    }
  }
  return if_limited(limit);
}

std::optional<std::uint64_t> cgroup_cpu_limit(const std::string& root) {
  std::uint64_t limit = kUnlimited;
  for (const Group& group : groups_of(root, "cpu")) {
    const std::uint64_t quota = number_in(group, group.version_2 ? "cpu.max" : "cpu.cfs_quota_us");
    const std::uint64_t period =
        group.version_2 ? number_in(group, "cpu.max", 1) : number_in(group, "cpu.cfs_period_us");
    if (quota == kUnlimited || period == kUnlimited || period == 0) continue;
    limit = std::min(limit, (quota + period - 1) / period);
  }
  return if_limited(limit);
}

unsigned usable_cores() {
  std::uint64_t cores = std::thread::hardware_concurrency();
  cpu_set_t allowed;
  if (::sched_getaffinity(0, sizeof allowed, &allowed) == 0) {
    cores = static_cast<std::uint64_t>(CPU_COUNT(&allowed));
  }
  cores = std::min(cores, cgroup_cpu_limit().value_or(cores));
  return static_cast<unsigned>(std::max<std::uint64_t>(cores, 1));
}

}  // namespace narad
