#include "internal/storage/datadir/disk_space.h"

#include <gtest/gtest.h>

#include "pkg/sim/sim_fs.h"

namespace narad::datadir {
namespace {

TEST(FreeSpace, DisksThatAreNotThere_AreLeftOut) {
  sim::SimFs fs(1);
  ASSERT_TRUE(fs.mkdir("/topics"));
  Disk there, missing;
  there.id = "d1";
  there.path = "/";
  missing.id = "d2";
  missing.path = "/e";
  missing.missing = "it is not mounted";
  const auto found = free_space(fs, {there, missing});
  ASSERT_EQ(found.size(), 1u);
  EXPECT_EQ(found[0].id, "d1");
  EXPECT_GT(found[0].space.available, 0u);
}

TEST(OtherVolumes, EachVolumeBesideThatOfTopics_IsListedOnce) {
  sim::SimFs fs(1);
  for (const char* path : {"/d/ingress", "/d/metastore", "/d/topics/t"}) {
    ASSERT_TRUE(make_directories(fs, path));
  }
  const auto paths = [&] {
    std::string all;
    for (const VolumeSpace& volume : other_volumes(fs, {{"d1", "/d", ""}}))
      all += volume.path + ' ';
    return all;
  };
  EXPECT_EQ(paths(), "");
  fs.make_mount_point("/d/topics");
  EXPECT_EQ(paths(), "/d/ingress ");
  fs.make_mount_point("/d/metastore");
  fs.make_mount_point("/d/topics/t");
  EXPECT_EQ(paths(), "/d/ingress /d/metastore /d/topics/t ");
}

}  // namespace
}  // namespace narad::datadir
