#pragma once
// A reserve of disk space that lets a node free space when its disk is full. Deleting a topic,
// lowering retention, acking and restarting all write a little before they release anything.
//
// The reserve is a directory of allocated files on each volume. DiskReserve wraps the node's file
// system: when a write fails with ENOSPC it deletes one of those files and tries again at once, so
// that another program has no time to take the space. Message data (WAL and log segments, staged
// copies) draws on the reserve only through lend(), and segments leave its released files' space to
// other writes. The markers of a replicated log are no message data. Thread-safe, like every
// FileSystem. Calls block.
#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

#include "pkg/env/fs.h"

namespace narad::datadir {

class DiskReserve final : public FileSystem {
 public:
  // `disks` lists the data directory and the additional disks. A volume's reserve is `bytes`, but
  // at most 1/32 of its size. `inner` must outlive this object, which must outlive the files that
  // it opens.
  DiskReserve(FileSystem& inner, std::vector<std::string> disks, std::uint64_t bytes);

  struct Level {
    std::uint64_t held = 0;
    std::uint64_t wanted = 0;
  };
  // Refills the reserve of each volume of these disks, but always leaves as much space free as a
  // full reserve takes. Directories that share a volume share the reserve of the first of them, and
  // any other reserve there is removed. A volume that returns an error is left out of the result.
  // REQUIRES: the node holds the lock of its data directory; one call at a time.
  Level refill(const std::vector<std::string>& disks);
  // Returns the bytes that the reserves of one disk hold now. Changes nothing.
  Result<std::uint64_t> held(const std::string& disk);
  // Makes room for records of that size in a segment in `directory`. Returns false, and releases
  // nothing, if less than half of the volume's reserve would be left.
  bool lend(const std::string& directory, std::uint64_t bytes);

  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override;
  Result<void> rename(const std::string& from, const std::string& to) override;
  Result<void> mkdir(const std::string& path) override;

  Result<void> remove(const std::string& path) override { return inner_.remove(path); }
  Result<void> rmdir(const std::string& path) override { return inner_.rmdir(path); }
  Result<std::vector<std::string>> list(const std::string& path) override {
    return inner_.list(path);
  }
  Result<FileStat> stat(const std::string& path) override { return inner_.stat(path); }
  Result<FileStat> stat_link(const std::string& path) override { return inner_.stat_link(path); }
  Result<void> set_mtime(const std::string& path, UnixMillis mtime) override {
    return inner_.set_mtime(path, mtime);
  }
  Result<void> sync_dir(const std::string& path) override { return inner_.sync_dir(path); }
  Result<DiskSpace> space(const std::string& path) override { return inner_.space(path); }

 private:
  class ReservedFile;
  class SegmentFile;
  std::uint64_t piece_bytes(const DiskSpace& space) const;
  // Fails with ENOSPC if records of that size could take space that the reserve has released.
  Result<void> check_room_for_records(const std::string& path, std::uint64_t bytes);
  // Repeats `call` while it fails with a full disk and part of the reserve can be released.
  template <class F>
  auto with_reserve(const std::string& path, F call) -> decltype(call());
  // Returns the paths of the pieces on the volume of `directory`.
  std::vector<std::string> pieces_for(const std::string& directory);
  bool release(const std::string& piece);
  bool release_for(const std::string& path);
  Result<Level> refill_directory(const std::string& directory);

  FileSystem& inner_;
  const std::vector<std::string> disks_;
  const std::uint64_t bytes_;
  std::atomic<bool> in_use_{false};  // the reserve of some volume is incomplete
};

}  // namespace narad::datadir
