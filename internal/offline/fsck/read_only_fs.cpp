#include "internal/offline/fsck/read_only_fs.h"

#include <cerrno>

#include "pkg/base/text.h"

namespace narad::fsck {
namespace {

Error refused(std::string_view what) { return Error::system(EROFS, cat("check: ", what)); }

template <class T>
Result<T> noted(Result<T> result, std::optional<Error>& first) {
  if (!result && !first && result.error().code() != Errc::not_found) first = result.error();
  return result;
}

class ReadOnlyFile final : public File {
 public:
  ReadOnlyFile(std::unique_ptr<File> file, Counters& counters, std::optional<Error>& first_error)
      : file_(std::move(file)), counters_(counters), first_error_(first_error) {}

  Result<std::size_t> pread(std::span<std::byte> buffer, std::uint64_t offset) override {
    auto got = noted(file_->pread(buffer, offset), first_error_);
    if (got) counters_.bytes_read += got.value();
    return got;
  }
  Result<std::uint64_t> size() override { return noted(file_->size(), first_error_); }
  Result<bool> try_lock() override { return file_->try_lock(); }

  Result<std::size_t> pwrite(ByteView, std::uint64_t) override { return refused("write"); }
  Result<std::size_t> pwritev(std::span<const ByteView>, std::uint64_t) override {
    return refused("write");
  }
  Result<void> truncate(std::uint64_t) override { return refused("truncate"); }
  Result<void> allocate(std::uint64_t) override { return refused("allocate"); }
  Result<void> sync() override { return refused("sync"); }
  Result<void> datasync() override { return refused("sync"); }

 private:
  std::unique_ptr<File> file_;
  Counters& counters_;
  std::optional<Error>& first_error_;
};

}  // namespace

Result<std::unique_ptr<File>> ReadOnlyFs::open(const std::string& path, OpenMode mode) {
  if (mode != OpenMode::read) return refused(cat("open for writing ", path));
  NARAD_TRY(auto file, noted(fs_.open(path, OpenMode::read), first_error_));
  if (opened_.insert(path).second) ++counters_.files;
  return std::unique_ptr<File>(
      std::make_unique<ReadOnlyFile>(std::move(file), counters_, first_error_));
}

Result<std::vector<std::string>> ReadOnlyFs::list(const std::string& directory) {
  return noted(fs_.list(directory), first_error_);
}
Result<FileStat> ReadOnlyFs::stat(const std::string& path) {
  return noted(fs_.stat(path), first_error_);
}
Result<FileStat> ReadOnlyFs::stat_link(const std::string& path) {
  return noted(fs_.stat_link(path), first_error_);
}

Result<void> ReadOnlyFs::remove(const std::string& path) { return refused(cat("remove ", path)); }
Result<void> ReadOnlyFs::rename(const std::string& from, const std::string&) {
  return refused(cat("rename ", from));
}
Result<void> ReadOnlyFs::mkdir(const std::string& path) { return refused(cat("mkdir ", path)); }
Result<void> ReadOnlyFs::rmdir(const std::string& path) { return refused(cat("rmdir ", path)); }
Result<void> ReadOnlyFs::set_mtime(const std::string& path, UnixMillis) {
  return refused(cat("set the time of ", path));
}
Result<void> ReadOnlyFs::sync_dir(const std::string& path) { return refused(cat("sync ", path)); }

}  // namespace narad::fsck
