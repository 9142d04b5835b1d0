#pragma once
// ServiceManager reports the state of the process to systemd, with the protocol of sd_notify(3).
// libsystemd cannot be linked statically, and the protocol is one datagram for each message.
#include <optional>
#include <string>
#include <string_view>

#include "pkg/base/text.h"

namespace narad {

class ServiceManager {
 public:
  // The values of NOTIFY_SOCKET, WATCHDOG_USEC and WATCHDOG_PID; empty if they are not set.
  struct Variables {
    std::string socket;
    std::string watchdog_usec;
    std::string watchdog_pid;
  };
  explicit ServiceManager(const Variables& variables);
  ServiceManager(const ServiceManager&) = delete;
  ~ServiceManager();

  // Sends assignments such as "READY=1", one on each line. Never blocks. Does nothing if there is
  // no service manager.
  Result<void> notify(std::string_view state) const;
  // Returns how often to send "WATCHDOG=1", if the service manager expects that of this process.
  std::optional<Nanos> watchdog_interval() const { return watchdog_interval_; }

 private:
  std::string socket_;
  int fd_ = -1;
  std::optional<Nanos> watchdog_interval_;
};

}  // namespace narad
