#pragma once
// Clock is the Env interface for reading the time. No other code reads a system clock. Thread-safe.
#include <chrono>
#include <cstdint>

#include "pkg/base/ids.h"

namespace narad {

using Nanos = std::chrono::nanoseconds;

class Clock {
 public:
  virtual ~Clock() = default;
  // Monotonic time, for timeouts and measurements. It stops while the machine is suspended.
  virtual Nanos mono() const noexcept = 0;
  // Like mono(), but includes time spent suspended (CLOCK_BOOTTIME). Use it for leases whose expiry
  // other nodes rely on.
  virtual Nanos boot() const noexcept = 0;
  // Time since the Unix epoch. It may jump in either direction.
  virtual Nanos wall() const noexcept = 0;

  UnixMillis wall_millis() const noexcept { return UnixMillis(wall().count() / 1'000'000); }
};

}  // namespace narad
