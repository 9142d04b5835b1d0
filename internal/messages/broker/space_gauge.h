#pragma once
// SpaceGauge decides whether a disk has room for messages that bypass the ingress WAL, by the same
// rule as the WAL. It measures rarely while much is free. Pure.
#include <algorithm>
#include <chrono>
#include <cstdint>

#include "internal/core/model/disk_space.h"

namespace narad::broker {

class SpaceGauge {
 public:
  // Whether messages of that size are accepted without a new measurement. If so, it counts them.
  bool admit(std::uint64_t bytes, std::chrono::nanoseconds now) {
    if (now >= valid_until_ || bytes > allowance_) return false;
    allowance_ -= bytes;
    return true;
  }
  struct Measured {
    std::uint64_t total = 0;
    std::uint64_t available = 0;
  };
  // Whether they are accepted, given a new measurement.
  bool admit(std::uint64_t bytes, std::chrono::nanoseconds now, Measured disk) {
    const std::uint64_t needed = kept_free_bytes(disk.total) + bytes;
    allowance_ = (disk.available - std::min(disk.available, needed)) / kShare;
    valid_until_ = now + std::chrono::seconds(1);
    return disk.available >= needed;
  }

 private:
  // The messages that other nodes accept fill this disk too.
  static constexpr std::uint64_t kShare = 16;

  std::uint64_t allowance_ = 0;
  std::chrono::nanoseconds valid_until_{0};
};

}  // namespace narad::broker
