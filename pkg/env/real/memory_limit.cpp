#include "pkg/env/real/memory_limit.h"

#include <algorithm>
#include <fstream>

#include "pkg/base/text.h"

namespace narad {
namespace {

// Version 1 reports "no limit" as a number close to 2^63.
constexpr std::uint64_t kUnlimited = std::uint64_t{1} << 62U;

// Returns the lowest number in the file `name` of `group` and its ancestors. In a container, the
// group's directory may be missing, and the top of the mount is then the container's own group.
std::uint64_t lowest(const std::string& mount, std::string group, std::string_view name) {
  std::uint64_t limit = kUnlimited;
  for (;;) {
    std::string text;
    std::ifstream(cat(mount, group, "/", name)) >> text;
    limit = std::min(limit, parse_number<std::uint64_t>(text).value_or(kUnlimited));
    const std::size_t slash = group.rfind('/');
    if (slash == std::string::npos) return limit;
    group.resize(slash);
  }
}

}  // namespace

std::optional<std::uint64_t> cgroup_memory_limit(const std::string& root) {
  const std::string mount = root + "/sys/fs/cgroup";
  std::uint64_t limit = kUnlimited;
  std::ifstream groups(root + "/proc/self/cgroup");
  // Each line is "id:controllers:path". Version 2 has no controllers there.
  for (std::string line; std::getline(groups, line);) {
    const std::size_t first = line.find(':');
    const std::size_t second = line.find(':', first + 1);
    if (second == std::string::npos) continue;
    const std::string controllers = line.substr(first + 1, second - first - 1);
    const std::string group = line.substr(second + 1);
    if (controllers.empty()) {
      limit = std::min(
          {limit, lowest(mount, group, "memory.max"), lowest(mount, group, "memory.high")});
    } else if (cat(",", controllers, ",").find(",memory,") != std::string::npos) {
      limit = std::min(limit, lowest(mount + "/memory", group, "memory.limit_in_bytes"));
    }
  }
  return limit < kUnlimited ? std::optional(limit) : std::nullopt;
}

}  // namespace narad
