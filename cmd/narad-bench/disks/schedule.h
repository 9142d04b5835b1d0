#pragma once
// The timing of a cloud's default volume. Nothing here does I/O or reads a clock.
#include <algorithm>
#include <chrono>
#include <cstdint>

namespace narad::e2e::peers {

// Operations overlap. Each waits for its share of two rate limits, and then takes a fixed time.
class VolumeSchedule {
 public:
  using Time = std::chrono::steady_clock::time_point;
  static constexpr std::chrono::milliseconds kLatency{1};
  static constexpr std::int64_t kOperationsPerSecond = 3000;
  static constexpr std::int64_t kBytesPerSecond = std::int64_t{125} << 20;
  static constexpr std::uint32_t kOperationBytesMax = 256 << 10;
  // An idle volume saves up its allowance for this long.
  static constexpr std::chrono::milliseconds kBurst{50};

  // Adds an operation, and returns when it completes. That is never before an earlier one.
  // REQUIRES: bytes <= kOperationBytesMax, and `now` does not go back.
  Time add(Time now, std::uint32_t bytes) {
    constexpr std::chrono::nanoseconds kSecond = std::chrono::seconds(1);
    const Time earliest = now - kBurst;
    operations_until_ = std::max(operations_until_, earliest) + kSecond / kOperationsPerSecond;
    bytes_until_ = std::max(bytes_until_, earliest) + kSecond * bytes / kBytesPerSecond;
    return std::max({now, operations_until_, bytes_until_}) + kLatency;
  }

 private:
  // The allowances are spent up to these times.
  Time operations_until_ = Time::min();
  Time bytes_until_ = Time::min();
};

}  // namespace narad::e2e::peers
