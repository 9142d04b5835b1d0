#pragma once
// A read-only FileSystem wrapper that every check reads through. A call that would change something
// is a bug in the check, and fails with EROFS without reaching the disk. It also counts the files
// and bytes read. Use it, and the files that it opens, on one thread.
#include <optional>
#include <set>
#include <string>

#include "internal/offline/fsck/report.h"
#include "pkg/env/fs.h"

namespace narad::fsck {

class ReadOnlyFs final : public FileSystem {
 public:
  // Both references must outlive this object.
  ReadOnlyFs(FileSystem& fs, Counters& counters) : fs_(fs), counters_(counters) {}

  // Accepts only OpenMode::read. The returned file can be locked.
  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override;
  Result<std::vector<std::string>> list(const std::string& directory) override;
  Result<FileStat> stat(const std::string& path) override;
  Result<FileStat> stat_link(const std::string& path) override;
  Result<DiskSpace> space(const std::string& path) override { return fs_.space(path); }

  Result<void> remove(const std::string& path) override;
  Result<void> rename(const std::string& from, const std::string& to) override;
  Result<void> mkdir(const std::string& path) override;
  Result<void> rmdir(const std::string& path) override;
  Result<void> set_mtime(const std::string& path, UnixMillis mtime) override;
  Result<void> sync_dir(const std::string& directory) override;

  // Returns the first error of a read, other than not_found.
  const std::optional<Error>& first_error() const { return first_error_; }

 private:
  FileSystem& fs_;
  Counters& counters_;
  std::set<std::string> opened_;
  std::optional<Error> first_error_;
};

}  // namespace narad::fsck
