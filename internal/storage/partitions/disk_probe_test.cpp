#include "internal/storage/partitions/disk_probe.h"

#include <gtest/gtest.h>

#include <cerrno>

#include "internal/core/model/disks/disk_fault.h"
#include "pkg/sim/sim_fs.h"

namespace narad::storage {
namespace {

TEST(FaultOfSpace, AroundTheLimit_TheFaultEndsOnlyOnePercentBelowIt) {
  EXPECT_EQ(fault_of_space({1000, 100}, 90, ""), "");
  EXPECT_EQ(fault_of_space({1000, 99}, 90, ""), disk_fault::kNearlyFull);
  EXPECT_EQ(fault_of_space({1000, 109}, 90, disk_fault::kNearlyFull), disk_fault::kNearlyFull);
  EXPECT_EQ(fault_of_space({1000, 110}, 90, disk_fault::kNearlyFull), "");
}

TEST(FaultOfSpace, AlmostNothingFree_IsFullWhateverTheLimit) {
  EXPECT_EQ(fault_of_space({1000, 10}, 100, ""), "");
  EXPECT_EQ(fault_of_space({1000, 9}, 100, ""), disk_fault::kFull);
  EXPECT_EQ(fault_of_space({1000, 19}, 100, disk_fault::kFull), disk_fault::kFull);
  EXPECT_EQ(fault_of_space({std::uint64_t{1} << 40, 65u << 20}, 100, ""), "");
}

TEST(ProbeDisk, OneFailedWrite_IsNoFaultAndLeavesNoFile) {
  sim::SimFs fs(1);
  ASSERT_TRUE(make_directories(fs, "/d/topics"));
  ASSERT_TRUE(replace_file(fs, "/d/disk.id", as_bytes("0123456789abcdef\n")));
  const DiskProbe probe{{"0123456789abcdef", "/d", ""}, {}, "", true};
  fs.fail_call(sim::FsCall::sync, 1);
  EXPECT_EQ(probe_disk(fs, probe).fault, "");
  fs.fail_call(sim::FsCall::sync, 1, true);
  EXPECT_EQ(probe_disk(fs, probe).fault, disk_fault::kFailing);
  EXPECT_TRUE(fs.list("/d/topics").value().empty());
}

TEST(ProbeDisk, NoNewFileDespiteFreeSpace_NamesTheInodes) {
  sim::SimFs fs(1);
  ASSERT_TRUE(make_directories(fs, "/d/topics"));
  ASSERT_TRUE(replace_file(fs, "/d/disk.id", as_bytes("0123456789abcdef\n")));
  const DiskProbe probe{{"0123456789abcdef", "/d", ""}, {}, "", true};
  for (const sim::FsCall call : {sim::FsCall::pwrite, sim::FsCall::open}) {
    fs.fail_call(call, 1, true, ENOSPC, "/d/topics/");
    const DiskFinding found = probe_disk(fs, probe);
    EXPECT_EQ(found.fault, disk_fault::kFull);
    EXPECT_EQ(found.error.find("inodes") != std::string::npos, call == sim::FsCall::open);
    EXPECT_TRUE(fs.list("/d/topics").value().empty());
  }
}

}  // namespace
}  // namespace narad::storage
