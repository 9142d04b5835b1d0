#include "pkg/env/real/real_fs.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>

#include "pkg/env/fs_conformance.h"

namespace narad {
namespace {

class TempDir {
 public:
  TempDir() {
    std::string pattern = ::testing::TempDir() + "narad-fs-XXXXXX";
    if (::mkdtemp(pattern.data()) == nullptr) std::abort();
    path_ = pattern;
  }
  ~TempDir() {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }
  const std::string& path() const { return path_; }

 private:
  std::string path_;
};

struct RealWorld {
  FileSystem& fs() { return real; }
  std::string root() { return dir.path(); }
  RealFs real;
  TempDir dir;
};

}  // namespace

INSTANTIATE_TYPED_TEST_SUITE_P(Real, FsConformance, RealWorld);

TEST(RealFs, NewFile_IsClosedOnExecAndNotForOthers) {
  RealWorld world;
  const std::string path = join_path(world.root(), "f");
  const int next_fd = ::open("/dev/null", O_RDONLY);
  ::close(next_fd);
  auto file = world.fs().open(path, OpenMode::create_new);
  ASSERT_TRUE(file);
  EXPECT_EQ(::fcntl(next_fd, F_GETFD) & FD_CLOEXEC, FD_CLOEXEC);
  struct stat st;
  ASSERT_EQ(::stat(path.c_str(), &st), 0);
  EXPECT_EQ(st.st_mode & 0777 & ~0640u, 0u);
}

TEST(RealFs, FullDevice_SaysNoSpaceWithVerbAndPath) {
  RealFs fs;
  auto file = fs.open("/dev/full", OpenMode::read_write);
  ASSERT_TRUE(file);
  auto r = file.value()->pwrite(as_bytes("x"), 0);
  ASSERT_FALSE(r);
  EXPECT_EQ(r.error().os_errno(), ENOSPC);
  EXPECT_EQ(r.error().code(), Errc::unavailable);
  EXPECT_EQ(r.error().text(), "write /dev/full: No space left on device");
}

TEST(RealFs, MtimeBeforeTheEpoch_IsKept) {
  RealWorld world;
  const std::string path = join_path(world.root(), "f");
  ASSERT_TRUE(world.fs().open(path, OpenMode::create_new));
  ASSERT_TRUE(world.fs().set_mtime(path, UnixMillis(-1)));
  EXPECT_EQ(world.fs().stat(path).value().mtime, UnixMillis(-1));
}

TEST(RealFs, SymlinkedDirectory_IsFollowed) {
  RealWorld world;
  ASSERT_TRUE(world.fs().mkdir(join_path(world.root(), "d")));
  const std::string link = join_path(world.root(), "link");
  ASSERT_EQ(::symlink("d", link.c_str()), 0);
  EXPECT_TRUE(world.fs().stat(link).value().is_directory);
  EXPECT_TRUE(world.fs().sync_dir(link));
}

TEST(RealFs, RemoveTree_RemovesLinksAndNotWhatTheyPointTo) {
  RealWorld world;
  const std::string tree = join_path(world.root(), "tree");
  const std::string outside = join_path(world.root(), "outside");
  ASSERT_TRUE(world.fs().mkdir(tree) && world.fs().mkdir(outside));
  ASSERT_TRUE(replace_file(world.fs(), join_path(outside, "file"), as_bytes("keep")));
  ASSERT_EQ(::symlink("../outside", join_path(tree, "link").c_str()), 0);
  ASSERT_EQ(::symlink("../nowhere", join_path(tree, "dangling").c_str()), 0);
  ASSERT_EQ(::symlink("outside", join_path(world.root(), "top").c_str()), 0);
  for (const char* name : {"tree", "top"}) {
    ASSERT_TRUE(remove_tree(world.fs(), join_path(world.root(), name)));
    EXPECT_FALSE(world.fs().stat_link(join_path(world.root(), name)));
    EXPECT_TRUE(world.fs().stat(join_path(outside, "file")));
  }
}

}  // namespace narad
