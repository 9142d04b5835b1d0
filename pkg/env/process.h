#pragma once
// Process and Signals are the Env interfaces for exiting the process and for receiving signals.
#include <cstdint>
#include <string>
#include <string_view>

#include "pkg/env/handlers.h"

namespace narad {

// Exit codes of `narad serve`.
inline constexpr int kExitOk = 0;
inline constexpr int kExitFailure = 1;
inline constexpr int kExitUsage = 2;
inline constexpr int kExitSyncFailed = 74;
inline constexpr int kExitRemoved = 77;

class Process {
 public:
  virtual ~Process() = default;
  // Logs `why` and exits immediately with `code`, without running destructors or flushing files. In
  // simulation the call returns and the node is torn down by the next event, so the caller must do
  // nothing afterwards except return. Thread-safe.
  virtual void exit(int code, std::string_view why) = 0;
  // Returns a description for messages, such as "pid 4711 on vm-3". A simulated process has its own
  // name.
  virtual std::string describe() const { return "unnamed process"; }
  // Returns the maximum number of open file descriptors (RLIMIT_NOFILE).
  virtual std::uint64_t descriptor_limit() const { return UINT64_MAX; }
};

enum class Signal { terminate, reload };
using SignalHandler = asio::any_completion_handler<void(error_code, Signal)>;

class Signals {
 public:
  virtual ~Signals() = default;
  // Waits for the next SIGTERM or SIGINT (terminate) or SIGHUP (reload). Honours the cancellation
  // slot.
  virtual void wait(SignalHandler handler) = 0;
};

}  // namespace narad
