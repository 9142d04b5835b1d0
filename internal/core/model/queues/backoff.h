#pragma once
// How long a message waits after a failed delivery. Pure.
#include <algorithm>
#include <cstdint>

namespace narad {

inline constexpr std::int64_t kRedeliveryBackoffMillisMax = 43'200'000;  // 12 hours
inline constexpr std::uint32_t kBackoffPercentMax = 10'000;

struct Backoff {
  std::int64_t first_ms = 0;
  std::uint32_t percent = 0;  // of the wait before; up to 100, the wait does not grow
  std::int64_t max_ms = 0;    // 0: kRedeliveryBackoffMillisMax

  // Returns the wait after the failure of this delivery, which counts from 1.
  constexpr std::int64_t after(std::uint32_t delivery) const {
    const std::int64_t most = max_ms == 0 ? kRedeliveryBackoffMillisMax : max_ms;
    // In thousandths of a millisecond, so that a small wait grows too.
    std::int64_t wait = first_ms * 1000;
    for (; delivery > 1 && percent > 100 && wait > 0 && wait < most * 1000; --delivery) {
      wait = wait * percent / 100;
    }
    return std::min(wait / 1000, most);
  }
  friend bool operator==(const Backoff&, const Backoff&) = default;
};

}  // namespace narad
