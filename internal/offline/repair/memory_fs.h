#pragma once
// MemoryFs is a file system that exists only in memory. A repair opens and rebuilds a copy of the
// metastore in it, so that planning runs the node's own code and writes nothing to the disk.
//
// It has no real directories: every path without a file counts as an empty directory for list(),
// mkdir() and sync_dir(). Not thread-safe.
#include <map>
#include <memory>
#include <string>

#include "pkg/env/fs.h"

namespace narad::repair {

class MemoryFs final : public FileSystem {
 public:
  void put(const std::string& path, Bytes content);
  // Returns the content of a file, or null.
  const Bytes* find(const std::string& path) const;

  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override;
  Result<void> remove(const std::string& path) override;
  Result<void> rename(const std::string& from, const std::string& to) override;
  Result<std::vector<std::string>> list(const std::string& directory) override;
  Result<FileStat> stat(const std::string& path) override;
  Result<FileStat> stat_link(const std::string& path) override { return stat(path); }
  Result<void> mkdir(const std::string&) override { return ok(); }
  Result<void> rmdir(const std::string&) override { return ok(); }
  Result<void> set_mtime(const std::string&, UnixMillis) override { return ok(); }
  Result<void> sync_dir(const std::string&) override { return ok(); }
  Result<DiskSpace> space(const std::string&) override { return DiskSpace{UINT64_MAX, UINT64_MAX}; }

 private:
  std::map<std::string, std::shared_ptr<Bytes>> files_;
};

}  // namespace narad::repair
