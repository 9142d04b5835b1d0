#pragma once
// SpaceGauge decides whether a disk has room for messages that bypass the ingress WAL, by the same
// rule as the WAL. It measures rarely while much is free. Pure.
#include <algorithm>
#include <chrono>
#include <cstdint>

#include "internal/core/model/disks/disk_space.h"

namespace narad::broker {

class SpaceGauge {
 public:
  // Whether messages of that size are accepted without a new measurement. If so, it counts them.
  bool admit(std::uint64_t bytes, std::chrono::nanoseconds now) {
    if (now >= valid_until_ || bytes > allowance_) return false;
    allowance_ -= bytes;
    return true;
  }
  // Whether they are accepted, given a new measurement.
  bool admit(std::uint64_t bytes, std::chrono::nanoseconds now, DiskRoom disk) {
    allowance_ = (disk.spare() - std::min(disk.spare(), bytes)) / kShare;
    valid_until_ = now + std::chrono::seconds(1);
    return disk.admits(bytes);
  }

 private:
  // The messages that other nodes accept fill this disk too.
  static constexpr std::uint64_t kShare = 16;

  std::uint64_t allowance_ = 0;
  std::chrono::nanoseconds valid_until_{0};
};

}  // namespace narad::broker
