// Tests of what the process learns from its host: the cgroup's limits and systemd's variables.
#include <gtest/gtest.h>
#include <sched.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <map>

#include "pkg/env/net.h"
#include "pkg/env/real/cgroup.h"
#include "pkg/env/real/service_manager.h"

namespace narad {
namespace {

std::optional<std::uint64_t> limit_with(const std::string& cgroup,
                                        const std::map<std::string, std::string>& files,
                                        decltype(&cgroup_memory_limit) find = cgroup_memory_limit) {
  const auto root = std::filesystem::temp_directory_path() / cat("narad-cgroup-", ::getpid());
  std::filesystem::create_directories(root / "proc/self");
  std::ofstream(root / "proc/self/cgroup") << cgroup;
  for (const auto& [name, content] : files) {
    const auto path = name.starts_with('/') ? root / name.substr(1) : root / "sys/fs/cgroup" / name;
    std::filesystem::create_directories(path.parent_path());
    std::ofstream(path) << content << "\n";
  }
  const auto limit = find(root);
  std::filesystem::remove_all(root);
  return limit;
}

TEST(MemoryLimit, Version2_IsTheLowestOfTheGroupAndItsAncestors) {
  EXPECT_EQ(limit_with("0::/a/b\n", {{"a/b/memory.max", "max"}, {"a/memory.max", "900"}}), 900U);
  EXPECT_EQ(limit_with("0::/a/b\n", {{"a/b/memory.high", "800"}, {"a/memory.max", "900"}}), 800U);
  EXPECT_EQ(limit_with("0::/\n", {{"memory.max", "700"}}), 700U);
  EXPECT_EQ(limit_with("0::/a\n", {{"a/memory.max", "max"}}), std::nullopt);
}

TEST(MemoryLimit, UsableMemory_IsTheLesserOfTheMachinesAndTheGroups) {
  const std::pair<const std::string, std::string> machine{"/proc/meminfo", "MemTotal:    2 kB"};
  EXPECT_EQ(limit_with("0::/\n", {machine}, usable_memory), 2048U);
  EXPECT_EQ(limit_with("0::/\n", {machine, {"memory.max", "700"}}, usable_memory), 700U);
  EXPECT_EQ(limit_with("0::/\n", {}, usable_memory), std::nullopt);
}

TEST(MemoryLimit, Version1_IsFoundInAContainerToo) {
  const std::string groups = "5:cpu,cpuacct:/x\n4:memory:/docker/1\n0::/\n";
  EXPECT_EQ(limit_with(groups, {{"memory/memory.limit_in_bytes", "600"}}), 600U);
  EXPECT_EQ(limit_with(groups, {{"memory/docker/1/memory.limit_in_bytes", "9223372036854771712"}}),
            std::nullopt);
  EXPECT_EQ(limit_with("nonsense\n", {}), std::nullopt);
}

TEST(MemoryLimit, GroupBelowTheTopOfAMount_IsFoundWhereverThatIsMounted) {
  const std::string mounts =
      "40 36 0:36 /docker/1 /sys/fs/cgroup/memory rw shared:7 - cgroup cgroup rw,memory\n"
      "41 36 0:37 / /groups rw - cgroup2 cgroup2 rw\n"
      "42 36 0:37 /other /elsewhere rw - cgroup2 cgroup2 rw";
  const std::map<std::string, std::string> files{{"/proc/self/mountinfo", mounts},
                                                 {"memory/memory.limit_in_bytes", "600"},
                                                 {"memory/unit/memory.limit_in_bytes", "500"},
                                                 {"/groups/a/memory.max", "400"},
                                                 {"/elsewhere/memory.max", "300"}};
  EXPECT_EQ(limit_with("4:memory:/docker/1/unit\n", files), 500U);
  EXPECT_EQ(limit_with("0::/a/b\n", files), 400U);
}

TEST(MemoryLimit, Version1_IncludesAncestorsOutsideTheContainer) {
  EXPECT_EQ(limit_with("4:memory:/pod/1\n",
                       {{"memory/memory.limit_in_bytes", "9223372036854771712"},
                        {"memory/memory.stat", "cache 1\nhierarchical_memory_limit 700"}}),
            700U);
}

std::optional<std::uint64_t> cores_with(const std::string& cgroup,
                                        const std::map<std::string, std::string>& files) {
  return limit_with(cgroup, files, cgroup_cpu_limit);
}

TEST(CpuLimit, Version2_IsTheLowestQuotaRoundedUp) {
  EXPECT_EQ(cores_with("0::/\n", {{"cpu.max", "400000 100000"}}), 4U);
  EXPECT_EQ(cores_with("0::/\n", {{"cpu.max", "250000 100000"}}), 3U);
  EXPECT_EQ(cores_with("0::/\n", {{"cpu.max", "1000 100000"}}), 1U);
  EXPECT_EQ(cores_with("0::/a/b\n", {{"a/b/cpu.max", "max 100000"},
                                     {"a/cpu.max", "100000 50000"},
                                     {"cpu.max", "800000 100000"}}),
            2U);
}

TEST(CpuLimit, Version1_IsFoundAmongSeveralControllers) {
  const std::map<std::string, std::string> files{{"cpu/cpu.cfs_quota_us", "150000"},
                                                 {"cpu/cpu.cfs_period_us", "100000"}};
  EXPECT_EQ(cores_with("5:cpuacct,cpu:/docker/1\n0::/\n", files), 2U);
  EXPECT_EQ(cores_with("5:cpuset:/docker/1\n4:cpuacct:/docker/1\n", files), std::nullopt);
}

TEST(CpuLimit, UnlimitedOrMalformedQuota_IsNoLimit) {
  for (const char* quota : {"max 100000", "100000", "100000 0", "many 100000", ""}) {
    EXPECT_EQ(cores_with("0::/\n", {{"cpu.max", quota}}), std::nullopt) << quota;
  }
  EXPECT_EQ(cores_with("5:cpu:/\n",
                       {{"cpu/cpu.cfs_quota_us", "-1"}, {"cpu/cpu.cfs_period_us", "100000"}}),
            std::nullopt);
}

TEST(UsableCores, AffinityToOneCore_IsOne) {
  cpu_set_t before, one;
  ASSERT_EQ(::sched_getaffinity(0, sizeof before, &before), 0);
  CPU_ZERO(&one);
  CPU_SET(::sched_getcpu(), &one);
  ASSERT_EQ(::sched_setaffinity(0, sizeof one, &one), 0);
  EXPECT_EQ(usable_cores(), 1U);
  ASSERT_EQ(::sched_setaffinity(0, sizeof before, &before), 0);
}

TEST(ServiceManager, Watchdog_AppliesOnlyToTheNamedProcess) {
  EXPECT_EQ(ServiceManager({"/s", "4000000", cat(::getpid())}).watchdog_interval(),
            std::chrono::seconds(1));
  EXPECT_EQ(ServiceManager({"/s", "4000000", cat(::getpid() + 1)}).watchdog_interval(),
            std::nullopt);
  EXPECT_EQ(ServiceManager({"/s", "soon", ""}).watchdog_interval(), std::nullopt);
}

TEST(ServiceManager, SocketThatIsNoUnixAddress_IsAnError) {
  EXPECT_TRUE(ServiceManager({}).notify("READY=1"));
  EXPECT_EQ(ServiceManager({"relative", "", ""}).notify("READY=1").error().code(),
            Errc::invalid_argument);
  EXPECT_EQ(ServiceManager({std::string(200, '/'), "", ""}).notify("READY=1").error().code(),
            Errc::invalid_argument);
}

TEST(Endpoint, NameThatStartsLikeALoopbackAddress_IsNotLoopback) {
  EXPECT_TRUE(is_loopback({"127.0.0.2", 1}));
  EXPECT_FALSE(is_loopback({"127.example.com", 1}));
}

}  // namespace
}  // namespace narad
