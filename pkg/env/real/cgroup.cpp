#include "pkg/env/real/cgroup.h"

#include <sched.h>

#include <algorithm>
#include <fstream>
#include <iterator>
#include <sstream>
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

bool lists(std::string_view commas, std::string_view name) {
  return cat(",", commas, ",").find(cat(",", name, ",")) != std::string::npos;
}

// A mounted hierarchy. A container may see only its own group, and the groups below it.
struct CgroupMount {
  std::string directory;
  std::string top;  // the path of the group in `directory`; empty for the root group
};

// Returns the mounts of version 2, or those of version 1 that have `controller`. The usual place is
// always among them, because /proc/self/mountinfo may be unreadable.
std::vector<CgroupMount> mounts_of(const std::string& root, std::string_view controller,
                                   bool version_2) {
  std::vector<CgroupMount> found{
      {cat("/sys/fs/cgroup", version_2 ? "" : cat("/", controller)), ""}};
  std::ifstream mounts(root + "/proc/self/mountinfo");
  // Each line is "id parent device top directory ... - type source options"; see proc(5).
  for (std::string line; std::getline(mounts, line);) {
    std::istringstream in(line);
    const std::vector<std::string> words{std::istream_iterator<std::string>(in), {}};
    if (words.size() < 10) continue;
    const std::string& type = words[words.size() - 3];
    if (version_2 ? type == "cgroup2" : type == "cgroup" && lists(words.back(), controller)) {
      found.push_back({words[4], words[3] == "/" ? "" : words[3]});
    }
  }
  return found;
}

// Returns the process's groups for `controller`, and their ancestors. Some of their directories may
// not exist.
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
    if (!version_2 && !lists(controllers, controller)) continue;
    const std::string own = line.substr(second + 1);
    for (const CgroupMount& mount : mounts_of(root, controller, version_2)) {
      if (!cat(own, "/").starts_with(mount.top + "/")) continue;
      for (std::string path = own.substr(mount.top.size());;) {
        found.push_back({cat(root, mount.directory, path), version_2});
        const std::size_t slash = path.rfind('/');
        if (slash == std::string::npos) break;
        path.resize(slash);
      }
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

// Returns the lowest memory limit of a group of version 1 and its ancestors, including those that a
// container cannot see.
std::uint64_t inherited_memory_limit(const Group& group) {
  std::ifstream in(group.directory + "/memory.stat");
  for (std::string name, value; in >> name >> value;) {
    if (name != "hierarchical_memory_limit") continue;
    return parse_number<std::uint64_t>(value).value_or(kUnlimited);
  }
  return kUnlimited;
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
      limit = std::min(
          {limit, number_in(group, "memory.limit_in_bytes"), inherited_memory_limit(group)});
    }
  }
  return if_limited(limit);
}

std::optional<std::uint64_t> usable_memory(const std::string& root) {
  std::uint64_t limit = cgroup_memory_limit(root).value_or(kUnlimited);
  std::ifstream in(root + "/proc/meminfo");
  std::string name;
  std::uint64_t kib = 0;
  if (in >> name >> kib && name == "MemTotal:" && kib > 0) limit = std::min(limit, kib << 10U);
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
