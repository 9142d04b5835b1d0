#include "cmd/narad/common/file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>

#include "pkg/base/text.h"

namespace narad::cli {
namespace {

class Descriptor {
 public:
  explicit Descriptor(int fd) : fd_(fd) {}
  Descriptor(const Descriptor&) = delete;
  ~Descriptor() {
    if (fd_ >= 0) ::close(fd_);
  }
  int get() const { return fd_; }

 private:
  int fd_;
};

Result<void> write_new_file(const std::string& path, std::string_view content, FileAccess access) {
  const Descriptor file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (file.get() < 0) return Error::system(errno, cat("write ", path));
  const FileAccess usual;
  const bool other_owner = access.owner != usual.owner || access.group != usual.group;
  if ((other_owner && ::fchown(file.get(), access.owner, access.group) != 0) ||
      (access.mode != usual.mode && ::fchmod(file.get(), access.mode) != 0)) {
    return Error::system(errno, cat("set the owner and mode of ", path));
  }
  while (!content.empty()) {
    const ssize_t n = ::write(file.get(), content.data(), content.size());
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return Error::system(errno, cat("write ", path));
    content.remove_prefix(static_cast<std::size_t>(n));
  }
  if (::fsync(file.get()) != 0) return Error::system(errno, cat("sync ", path));
  return ok();
}

}  // namespace

Result<std::string> read_whole(const std::string& path, std::size_t limit) {
  Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.get() < 0) return Error::system(errno, cat("read ", path));
  std::string text;
  char buffer[64 * 1024];
  for (;;) {
    ssize_t n = ::read(file.get(), buffer, sizeof buffer);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return Error::system(errno, cat("read ", path));
    if (n == 0) return text;
    text.append(buffer, static_cast<std::size_t>(n));
    if (text.size() > limit) {
      return Error(Errc::too_large, cat(path, " is larger than ", limit, " bytes"));
    }
  }
}

Result<void> create_file(const std::string& path, std::string_view content, FileAccess access) {
  NARAD_TRY(write_new_file(path, content, access));
  return sync_parent_directory(path);
}

Result<void> replace_file(const std::string& path, std::string_view content, FileAccess access) {
  const std::string fresh = cat(path, ".tmp");
  // A file that a crash left may have another mode.
  ::unlink(fresh.c_str());
  NARAD_TRY(write_new_file(fresh, content, access));
  if (std::rename(fresh.c_str(), path.c_str()) != 0) {
    return Error::system(errno, cat("rename ", fresh, " to ", path));
  }
  return sync_parent_directory(path);
}

Result<void> sync_parent_directory(const std::string& path) {
  const std::string parent = std::filesystem::path(path).parent_path() / ".";
  const Descriptor directory(::open(parent.c_str(), O_RDONLY | O_CLOEXEC));
  if (directory.get() < 0 || ::fsync(directory.get()) != 0)
    return Error::system(errno, cat("sync ", parent));
  return ok();
}

Result<void> write_private_file(const std::string& path, std::string_view content) {
  return replace_file(path, content, {});
}

}  // namespace narad::cli
