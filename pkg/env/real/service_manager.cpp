#include "pkg/env/real/service_manager.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>

namespace narad {

ServiceManager::ServiceManager(const Variables& variables) : socket_(variables.socket) {
  if (socket_.empty()) return;
  // The socket is opened once, so that the watchdog is still fed when descriptors run out.
  fd_ = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  const auto timeout = parse_number<std::int64_t>(variables.watchdog_usec);
  const bool ours = variables.watchdog_pid.empty() || variables.watchdog_pid == cat(::getpid());
  if (!timeout || *timeout <= 0 || !ours) return;
  // A quarter of the timeout, so that one lost or late message does no harm.
  watchdog_interval_ = std::clamp<std::chrono::microseconds>(
      std::chrono::microseconds(*timeout / 4), std::chrono::milliseconds(1), std::chrono::hours(1));
}

ServiceManager::~ServiceManager() {
  if (fd_ >= 0) ::close(fd_);
}

Result<void> ServiceManager::notify(std::string_view state) const {
  if (socket_.empty()) return ok();
  sockaddr_un to{};
  to.sun_family = AF_UNIX;
  const bool abstract = socket_.starts_with('@');
  if ((!abstract && !socket_.starts_with('/')) || socket_.size() >= sizeof to.sun_path) {
    return Error(Errc::invalid_argument,
                 cat("NOTIFY_SOCKET is not the address of a Unix socket: ", socket_));
  }
  socket_.copy(to.sun_path, socket_.size());
  if (abstract) to.sun_path[0] = '\0';
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + socket_.size());
  if (::sendto(fd_, state.data(), state.size(), MSG_NOSIGNAL,
               reinterpret_cast<const sockaddr*>(&to), size) < 0) {
    return Error::system(errno, cat("send to ", socket_));
  }
  return ok();
}

}  // namespace narad
