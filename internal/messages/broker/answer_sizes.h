#pragma once
// AnswerSizes limits the bytes that a consume asks of each owner to what its link carries in about
// two seconds, because the leases are already running while the response travels. Pure.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <string>

namespace narad::broker {

class AnswerSizes {
 public:
  std::uint64_t limit(const std::string& owner) const {
    const auto known = limits_.find(owner);
    return known == limits_.end() ? kUnknown : known->second;
  }
  void on_answer(const std::string& owner, std::uint64_t bytes, std::chrono::nanoseconds took) {
    if (bytes < kLeast) return;  // it says little about the link
    const auto ms = static_cast<std::uint64_t>(took / std::chrono::milliseconds(1));
    const std::uint64_t carried = std::max(kLeast, bytes * kTargetMs / (ms + 1));
    const std::uint64_t before = limit(owner);
    limits_[owner] = ms > kTargetMs ? carried : std::max(carried, before);
  }

 private:
  static constexpr std::uint64_t kLeast = 64U << 10U, kUnknown = 4U << 20U, kTargetMs = 2'000;
  std::map<std::string, std::uint64_t> limits_;
};

}  // namespace narad::broker
