#include "internal/storage/datadir/new_partition.h"

#include <gtest/gtest.h>

#include "pkg/sim/sim_fs.h"

namespace narad::datadir {
namespace {

class NewPartition : public testing::Test {
 protected:
  NewPartition() { use_new_disk(1); }

  void use_new_disk(std::uint64_t seed) {
    fs = std::make_unique<sim::SimFs>(seed);
    for (const char* directory : {"/data/topics", "/data/.deleted"})
      ASSERT_TRUE(make_directories(*fs, directory));
  }
  Result<void> create(std::uint32_t partition, Incarnation incarnation = Incarnation(7)) {
    return create_partition_directory(*fs, disk, {"t", PartitionId(partition)}, incarnation, files);
  }
  // Expects that the partition's directory is absent or complete, and returns which.
  bool is_there(std::uint32_t partition) {
    const std::string directory = partition_path(disk, {"t", PartitionId(partition)});
    if (!exists(*fs, directory).value()) return false;
    EXPECT_EQ(read_topic_incarnation(*fs, "/data/topics/t").value(), Incarnation(7));
    EXPECT_EQ(fs->list(directory).value().size(), files.size());
    for (const seglog::NewFile& file : files)
      EXPECT_EQ(fs->seen_bytes(join_path(directory, file.name)), file.content);
    return true;
  }

  const Disk disk{"", "/data", ""};
  const std::vector<seglog::NewFile> files = seglog::files_of_new_log(LogId(3));
  std::unique_ptr<sim::SimFs> fs;
};

TEST_F(NewPartition, PowerCutAtAnyCall_LeavesAllOrNothing) {
  for (const std::uint32_t partition : {0U, 1U}) {
    bool was_cut = true;
    for (std::uint64_t call = 2; was_cut; ++call) {
      SCOPED_TRACE(call);
      use_new_disk(call);
      ASSERT_TRUE(partition == 0 || create(0));
      fs->cut_power_at(fs->ops() + call / 2, {},
                       call % 2 == 0 ? sim::SimFs::Cut::during_call : sim::SimFs::Cut::before_call);
      const bool has_succeeded = create(partition).has_value();
      was_cut = fs->frozen();
      fs->power_cycle();
      ASSERT_TRUE(finish_deletes(*fs, disk));
      EXPECT_TRUE(fs->list("/data/.deleted").value().empty());
      EXPECT_TRUE(is_there(partition) || (!has_succeeded && create(partition)));
      EXPECT_TRUE(is_there(0));
    }
  }
}

TEST_F(NewPartition, ErrorAtAnyCall_DoesNotKeepALaterPartitionFromBeingDurable) {
  for (std::uint64_t call = 1;; ++call) {
    SCOPED_TRACE(call);
    use_new_disk(call);
    fs->fail_call(sim::FsCall::any, call);
    const bool has_succeeded = create(0).has_value();
    fs->clear_failures();
    ASSERT_TRUE(is_there(0) || create(0));
    ASSERT_TRUE(create(1));
    fs->power_cycle();
    EXPECT_TRUE(is_there(1));
    if (has_succeeded) break;
  }
}

TEST_F(NewPartition, TopicOnItsOwnVolume_IsBuiltThere) {
  ASSERT_TRUE(make_directories(*fs, "/data/topics/t"));
  fs->make_mount_point("/data/topics/t");
  ASSERT_TRUE(create(0));
  fs->power_cycle();
  EXPECT_TRUE(is_there(0));
}

TEST_F(NewPartition, DirectoryOfAnotherIncarnation_IsRefused) {
  ASSERT_TRUE(create(0));
  EXPECT_EQ(create(1, Incarnation(8)).error().code(), Errc::conflict);
  EXPECT_FALSE(is_there(1));
}

}  // namespace
}  // namespace narad::datadir
