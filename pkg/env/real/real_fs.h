#pragma once
// RealFs implements FileSystem (pkg/env/fs.h) with Linux system calls. It needs no loop, so offline
// tools create one and call it directly. New files have mode 0640 and new directories 0750, before
// the umask is applied.
#include "pkg/env/fs.h"

namespace narad {

class RealFs final : public FileSystem {
 public:
  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override;
  Result<void> remove(const std::string& path) override;
  Result<void> rename(const std::string& from, const std::string& to) override;
  Result<void> mkdir(const std::string& path) override;
  Result<void> rmdir(const std::string& path) override;
  Result<std::vector<std::string>> list(const std::string& directory) override;
  Result<FileStat> stat(const std::string& path) override;
  Result<FileStat> stat_link(const std::string& path) override;
  Result<void> set_mtime(const std::string& path, UnixMillis mtime) override;
  Result<void> sync_dir(const std::string& directory) override;
  Result<DiskSpace> space(const std::string& path) override;
};

}  // namespace narad
