// Intact disks that are mounted at the wrong place. Each test follows the advice that it gets.
#include <gmock/gmock.h>

#include "internal/storage/datadir/data_dir.h"
#include "pkg/base/text.h"
#include "pkg/sim/sim_fs.h"

namespace narad::datadir {
namespace {

using testing::HasSubstr;

// Node n1 has the data directory /a and the disks /b and /c. Node n2 has /other.
class MisplacedDisks : public testing::Test {
 protected:
  void SetUp() override {
    ids = start("/a", {"/b", "/c"}).value()->identity().disk_ids;
    ASSERT_TRUE(start("/other", {}, "n2"));
    ASSERT_TRUE(fs.mkdir("/b/topics/t"));
    ASSERT_TRUE(fs.mkdir("/a/metastore/file"));
  }
  Result<std::unique_ptr<DataDir>> start(std::string data_dir, std::vector<std::string> more,
                                         std::string node = "n1") {
    DataDirOptions options;
    options.data_dir = std::move(data_dir);
    options.more_dirs = std::move(more);
    options.node_id = std::move(node);
    return DataDir::open(fs, random, UnixMillis(1), options);
  }
  std::string refusal(const std::string& data_dir, std::vector<std::string> more) {
    const auto dir = start(data_dir, std::move(more));
    return dir ? "it starts" : dir.error().text();
  }
  void expect_whole_node(const std::string& data_dir, std::vector<std::string> more) {
    const auto dir = start(data_dir, std::move(more));
    ASSERT_TRUE(dir) << dir.error().text();
    EXPECT_EQ(dir.value()->disks_missing(), 0u);
    EXPECT_EQ(dir.value()->identity().disk_ids, ids);
  }

  sim::SimFs fs{1};
  sim::Rng random{1};
  std::vector<std::string> ids;
};

TEST_F(MisplacedDisks, FirstDiskAmongTheOthers_NamesTheSettingsThatWork) {
  EXPECT_THAT(refusal("/b", {"/a", "/c"}),
              HasSubstr("set storage.data_dir to /a and storage.data_dirs to /b,/c."));
  EXPECT_THAT(refusal("/c", {"/b", "/a"}), HasSubstr("the disks are swapped"));
  expect_whole_node("/a", {"/b", "/c"});
}

TEST_F(MisplacedDisks, EmptyDirectoryBeforeTheFirstDisk_DoesNotBecomeANewNode) {
  EXPECT_THAT(refusal("/new", {"/a", "/b", "/c"}), HasSubstr("set storage.data_dir to /a"));
  EXPECT_FALSE(fs.stat("/new/node.json"));
  EXPECT_EQ(start("/a", {"/new", "/b", "/c"}).value()->disks_missing(), 0u);
}

TEST_F(MisplacedDisks, AnotherNodesDirectoryBeforeTheFirstDisk_NamesTheFirstDisk) {
  EXPECT_THAT(refusal("/other", {"/a"}), HasSubstr("data directory of this node is at /a"));
  EXPECT_THAT(refusal("/other", {"/b"}), HasSubstr("to the directory of node \"n1\""));
}

TEST_F(MisplacedDisks, AdditionalDiskAsTheOnlyOne_IsNotTakenForDamage) {
  for (const char* disk : {"/b", "/c"}) {
    EXPECT_THAT(refusal(disk, {}), HasSubstr("which is an additional disk"));
  }
  expect_whole_node("/a", {"/b", "/c"});
}

TEST_F(MisplacedDisks, AllRenamedAndReordered_Starts) {
  for (const char* disk : {"/a", "/b", "/c"}) ASSERT_TRUE(fs.rename(disk, cat(disk, "2")));
  expect_whole_node("/a2", {"/c2", "/b2"});
}

TEST_F(MisplacedDisks, DataDirectoryAsAnAdditionalDisk_IsNeverTakenBack) {
  const auto dir = start("/new", {"/other"}).value();
  EXPECT_THAT(dir->disks()[1].missing, HasSubstr("a data directory of node n2"));
  EXPECT_FALSE(DataDir::take_back(fs, "/new", dir->identity(), dir->disks()[1], "").value());
}

TEST_F(MisplacedDisks, TwoDirectoriesWithOneUnlistedId_NeitherIsOffered) {
  ASSERT_TRUE(replace_file(fs, "/c/disk.id", as_bytes(ids[1])));
  EXPECT_TRUE(start("/new", {"/b", "/c"}).value()->unlisted_disks().empty());
}

TEST_F(MisplacedDisks, DiskIsTakenBackInPlaceOfAnAbsentOne_ThatOneStaysMissing) {
  ASSERT_TRUE(start("/new", {"/bare"}));
  const auto dir = start("/new", {"/b"}).value();
  const Disk disk = dir->unlisted_disks().at(0);
  dir->use(*DataDir::take_back(fs, "/new", dir->identity(), disk, "me").value());
  EXPECT_EQ(dir->disk(ids[1])->missing, "");
  EXPECT_EQ(dir->disks_missing(), 1u);
  EXPECT_THAT(lock_disk(fs, "/b", "").error().text(), HasSubstr("in use by me"));
}

TEST_F(MisplacedDisks, MemberWithoutMetastoreOrPeers_IsToldToNameItsPeers) {
  const Identity identity = start("/a", {"/b", "/c"}).value()->identity();
  ASSERT_TRUE(DataDir::adopt_cluster(fs, "/a", identity, {7, true, {}}));
  ASSERT_TRUE(fs.rmdir("/a/metastore/file"));
  EXPECT_THAT(refusal("/a", {"/b", "/c"}), HasSubstr("list the other members in cluster.peers"));
}

}  // namespace
}  // namespace narad::datadir
