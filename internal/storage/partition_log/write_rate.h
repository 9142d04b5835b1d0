#pragma once
// WriteRate measures the bytes per second over the last kWindow. Older writes have no effect, so a
// burst that has ended is soon forgotten. The caller supplies the time, which must not be negative.
#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>

namespace narad {

class WriteRate {
 public:
  using Nanos = std::chrono::nanoseconds;
  static constexpr Nanos kWindow = std::chrono::seconds(4);

  void add(std::uint64_t bytes, Nanos now) {
    const std::int64_t slot = std::max(newest_, now / kSlot);
    for (std::int64_t s = std::max(newest_ + 1, slot - kSlots + 1); s <= slot; ++s) {
      bytes_[index(s)] = 0;
    }
    newest_ = slot;
    bytes_[index(slot)] += bytes;
  }

  std::uint64_t per_second(Nanos now) const {
    std::uint64_t recent = 0;
    const std::int64_t oldest = std::max(newest_, now / kSlot) - kSlots + 1;
    for (std::int64_t s = std::max<std::int64_t>(oldest, 0); s <= newest_; ++s) {
      recent += bytes_[index(s)];
    }
    // The current slot has not ended yet.
    const auto span_ms = (kWindow - kSlot + now % kSlot) / std::chrono::milliseconds(1);
    return recent * 1000 / static_cast<std::uint64_t>(span_ms);
  }

 private:
  static constexpr std::int64_t kSlots = 16;
  static constexpr Nanos kSlot = kWindow / kSlots;
  static std::size_t index(std::int64_t slot) { return static_cast<std::size_t>(slot % kSlots); }

  std::array<std::uint64_t, kSlots> bytes_{};
  std::int64_t newest_ = 0;  // the slot of the last write
};

}  // namespace narad
