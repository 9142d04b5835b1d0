#pragma once
// SlowSyncs decides for how long a volume has been slow: most of its syncs took more than kSlow,
// although it had little to do. A volume at the limit of its rates is busy instead. Pure.
#include <chrono>
#include <cstdint>

#include "pkg/base/text.h"

namespace narad::storage {

class SlowSyncs {
 public:
  static constexpr Nanos kSlow = std::chrono::milliseconds(100);
  static constexpr std::chrono::seconds kPeriod{5};
  // Both are far below what a cloud's default volume manages, because not all writes are counted.
  static constexpr std::uint64_t kBusyBytesPerSecond = 16U << 20U, kBusySyncsPerSecond = 200;

  void add(Nanos took, std::uint64_t bytes) {
    ++period_.syncs;
    period_.slow += took > kSlow ? 1 : 0;
    period_.bytes += bytes;
  }
  // Call it after each kPeriod. A period in which no sync has ended changes nothing.
  void end_period() {
    const auto seconds = static_cast<std::uint64_t>(kPeriod.count());
    const bool is_busy = period_.bytes >= seconds * kBusyBytesPerSecond ||
                         period_.syncs >= seconds * kBusySyncsPerSecond;
    if (period_.syncs > 0)
      slow_for_ = !is_busy && 2 * period_.slow > period_.syncs ? slow_for_ + kPeriod : Nanos(0);
    period_ = {};
  }
  Nanos slow_for() const { return slow_for_; }

 private:
  struct Period {
    std::uint64_t syncs = 0, slow = 0, bytes = 0;
  };
  Period period_;
  Nanos slow_for_{0};
};

}  // namespace narad::storage
