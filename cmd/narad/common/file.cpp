#include "cmd/narad/common/file.h"

#include <fcntl.h>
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

Result<void> write_private_file(const std::string& path, std::string_view content) {
  const std::string fresh = cat(path, ".tmp");
  // A file that a crash left may have another mode.
  ::unlink(fresh.c_str());
  const Descriptor file(::open(fresh.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (file.get() < 0) return Error::system(errno, cat("write ", fresh));
  while (!content.empty()) {
    const ssize_t n = ::write(file.get(), content.data(), content.size());
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return Error::system(errno, cat("write ", fresh));
    content.remove_prefix(static_cast<std::size_t>(n));
  }
  if (::fsync(file.get()) != 0) return Error::system(errno, cat("sync ", fresh));
  if (std::rename(fresh.c_str(), path.c_str()) != 0) {
    return Error::system(errno, cat("rename ", fresh, " to ", path));
  }
  const std::string parent = std::filesystem::path(path).parent_path() / ".";
  const Descriptor directory(::open(parent.c_str(), O_RDONLY | O_CLOEXEC));
  if (directory.get() < 0 || ::fsync(directory.get()) != 0)
    return Error::system(errno, cat("sync ", parent));
  return ok();
}

}  // namespace narad::cli
