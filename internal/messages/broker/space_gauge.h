#pragma once
// SpaceGauge decides whether a disk has room for messages. It measures rarely while much is free.
// Pure.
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
  // A measurement has shown that the disk may take that many more bytes.
  void note(std::uint64_t spare, std::chrono::nanoseconds now) {
    allowance_ = spare / kShare;
    valid_until_ = now + std::chrono::seconds(1);
  }
  // Whether the rule of the ingress WAL accepts them, given a new measurement.
  bool admit(std::uint64_t bytes, std::chrono::nanoseconds now, DiskRoom disk) {
    note(disk.spare() - std::min(disk.spare(), bytes), now);
    return disk.admits(bytes);
  }

 private:
  // The messages that other nodes accept fill this disk too.
  static constexpr std::uint64_t kShare = 16;

  std::uint64_t allowance_ = 0;
  std::chrono::nanoseconds valid_until_{0};
};

}  // namespace narad::broker
