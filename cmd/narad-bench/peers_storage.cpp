#include "cmd/narad-bench/peers_storage.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <filesystem>
#include <stdexcept>
#include <thread>

#include "cmd/narad-bench/disks/volume.h"
#include "pkg/base/text.h"

namespace narad::e2e::peers {
namespace {

constexpr std::uintmax_t kKeptBytesMax = std::uintmax_t{4} << 30;

void with_cloud_volumes(std::size_t servers, const Scratch::Use& use) {
  const TempDir root;
  std::deque<CloudVolume> volumes;
  Storage storage;
  for (std::size_t i = 0; i < servers; ++i) {
    const std::string path = root / cat("n", i);
    volumes.emplace_back(path);
    std::filesystem::create_directory(storage.directories.emplace_back(path + "/data"));
  }
  storage.writes = [&volumes] {
    std::uint64_t sum = 0;
    for (const CloudVolume& volume : volumes) sum += volume.writes();
    return sum;
  };
  use(storage);
}

}  // namespace

Scratch::Scratch(Disks disks) : disks_(disks) {
  struct statfs disk{};
  if (disks == Disks::local &&
      ::statfs(std::filesystem::temp_directory_path().c_str(), &disk) == 0 &&
      disk.f_type == TMPFS_MAGIC) {
    throw std::runtime_error(
        "the temporary directory is in memory, where a sync does nothing. Set TMPDIR to a "
        "directory on a disk.");
  }
}

void Scratch::with_storage(std::size_t servers, const Use& use) {
  disks_ == Disks::cloud ? with_cloud_volumes(servers, use) : with_local_disk(servers, use);
}

void Scratch::with_local_disk(std::size_t servers, const Use& use) {
  if (kept_bytes_ > kKeptBytesMax) {
    kept_.clear();
    kept_bytes_ = 0;
    ::sync();
    std::this_thread::sleep_for(std::chrono::seconds(5));
  }
  const TempDir& root = kept_.emplace_back();
  Storage storage;
  for (std::size_t i = 0; i < servers; ++i)
    std::filesystem::create_directory(storage.directories.emplace_back(root / cat("n", i)));
  use(storage);
  // Writes out the run's files, and drops them from the page cache.
  ::sync();
  for (const auto& entry : std::filesystem::recursive_directory_iterator(root.path())) {
    if (!entry.is_regular_file()) continue;
    kept_bytes_ += entry.file_size();
    const int fd = ::open(entry.path().c_str(), O_RDONLY | O_CLOEXEC);
    ::posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    ::close(fd);
  }
}

}  // namespace narad::e2e::peers
