#include "cmd/narad-bench/disks/volume.h"

#include <fcntl.h>
#include <linux/loop.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <sstream>
#include <stdexcept>

#include "cmd/narad-bench/disks/fuse_file.h"
#include "cmd/narad/e2e/child.h"
#include "pkg/base/text.h"

namespace narad::e2e::peers {
namespace {

constexpr std::size_t kVolumeBytes = std::size_t{8} << 30;

[[noreturn]] void fail_volume(std::string_view action, std::string_view reason) {
  throw std::runtime_error(cat(
      "--cloud-disks needs root, FUSE, loop devices and mkfs.ext4. Cannot ", action, ": ", reason));
}

// Returns the result of a system call, unless it has failed.
int checked(int result, const char* action) {
  if (result < 0) fail_volume(action, std::strerror(errno));
  return result;
}

// Closes a file descriptor at the end of a scope.
struct OpenFile {
  explicit OpenFile(int descriptor) : fd(descriptor) {}
  OpenFile(const OpenFile&) = delete;
  ~OpenFile() { ::close(fd); }
  const int fd;
};

// The kernel removes the mounts of this namespace when its last process ends.
bool enter_mount_namespace() {
  checked(::unshare(CLONE_NEWNS), "create a mount namespace");
  checked(::mount(nullptr, "/", nullptr, MS_REC | MS_SLAVE, nullptr), "make the mounts private");
  return true;
}

// The server is a process, because a killed thread would leave the others waiting for its disk.
pid_t start_fuse_server(int connection) {
  const pid_t pid = checked(::fork(), "start the FUSE server");
  if (pid != 0) return pid;
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  ::setpgid(0, 0);  // Ctrl-C must leave it running, because unmounting writes to the volume
  ::dup2(connection, 0);
  ::close_range(3, ~0U, 0);  // or it would keep the devices of other volumes attached
  serve_fuse_file(0, kVolumeBytes);
  ::_exit(0);
}

}  // namespace

CloudVolume::Undo::~Undo() {
  for (; !steps.empty(); steps.pop_back()) steps.back()();
}

CloudVolume::CloudVolume(const std::string& path) {
  [[maybe_unused]] static const bool entered = enter_mount_namespace();
  std::filesystem::create_directory(path);
  attach_loop_device(OpenFile(open_backing_file(path + ".device")).fd);
  remove_write_cache();
  // The device starts with zeros. Saying so keeps ext4 from writing them during the run.
  const std::string device = "/dev/" + device_;
  const Ran made =
      run({"/sbin/mkfs.ext4", "-q", "-E", "nodiscard,assume_storage_prezeroed=1", device});
  if (made.exit.code != 0) fail_volume("run mkfs.ext4 1.47 or later", made.err);
  checked(::mount(device.c_str(), path.c_str(), "ext4", 0, nullptr), "mount ext4");
  undo_.steps.emplace_back([path] { ::umount2(path.c_str(), MNT_DETACH); });
}

int CloudVolume::open_backing_file(const std::string& path) {
  write_text(path, "");
  {
    // Only the server keeps the connection, so that its exit fails all requests.
    const OpenFile connection(
        checked(::open("/dev/fuse", O_RDWR | O_NONBLOCK | O_CLOEXEC), "open /dev/fuse"));
    const std::string options = cat("fd=", connection.fd, ",rootmode=100600,user_id=0,group_id=0");
    checked(::mount("narad-bench", path.c_str(), "fuse", 0, options.c_str()), "mount FUSE");
    undo_.steps.emplace_back([path] { ::umount2(path.c_str(), MNT_DETACH); });
    undo_.steps.emplace_back([server = start_fuse_server(connection.fd)] {
      ::kill(server, SIGKILL);
      ::waitpid(server, nullptr, 0);
    });
  }
  struct stat status{};
  checked(::stat(path.c_str(), &status), "read the size of the FUSE file");  // the kernel caches it
  return checked(::open(path.c_str(), O_RDWR | O_DIRECT | O_CLOEXEC), "open the FUSE file");
}

void CloudVolume::attach_loop_device(int backing_file) {
  const OpenFile control(
      checked(::open("/dev/loop-control", O_RDWR | O_CLOEXEC), "open /dev/loop-control"));
  loop_config config{};
  config.fd = static_cast<std::uint32_t>(backing_file);
  // Direct I/O lets requests overlap. The device detaches itself when its last user has gone.
  config.info.lo_flags = LO_FLAGS_DIRECT_IO | LO_FLAGS_AUTOCLEAR;
  for (int attempts_left = 10;; --attempts_left) {
    device_ = cat("loop", checked(::ioctl(control.fd, LOOP_CTL_GET_FREE), "find a loop device"));
    const OpenFile device(
        checked(::open(cat("/dev/", device_).c_str(), O_RDWR | O_CLOEXEC), "open a loop device"));
    const int result = ::ioctl(device.fd, LOOP_CONFIGURE, &config);
    if (result < 0 && errno == EBUSY && attempts_left > 0) continue;  // another process took it
    checked(result, "attach a loop device");
    const int kept = checked(::fcntl(device.fd, F_DUPFD_CLOEXEC, 0), "keep the loop device open");
    undo_.steps.emplace_back([kept] { ::close(kept); });
    break;
  }
  if (!read_text(cat("/sys/block/", device_, "/loop/dio")).starts_with('1'))
    fail_volume("use direct I/O", "the loop device has turned it off");
}

// Without a write cache, a sync costs its writes and no flush.
void CloudVolume::remove_write_cache() {
  const std::string setting = cat("/sys/block/", device_, "/queue/write_cache");
  // The setting outlives the attachment.
  undo_.steps.emplace_back([setting, before = read_text(setting)] { write_text(setting, before); });
  write_text(setting, "write through");
  if (!read_text(setting).starts_with("write through"))
    fail_volume("turn off the write cache", setting + " is not writable");
}

std::uint64_t CloudVolume::writes() const {
  std::istringstream fields(read_text(cat("/sys/block/", device_, "/stat")));
  std::uint64_t value = 0;
  for (int i = 0; i < 5; ++i) fields >> value;  // four fields about reads come first
  if (!fields) throw std::runtime_error(cat("cannot read the statistics of ", device_));
  return value;
}

}  // namespace narad::e2e::peers
