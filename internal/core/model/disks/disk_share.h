#pragma once
// The space that a topic takes on one disk, and how much more it is expected to take. Pure.
#include <array>
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

namespace narad {

// Growth is measured in intervals of `step`, and projected over `horizon`. So it is projected the
// further the longer it has lasted, and neither a burst nor a working day is taken for a trend.
struct GrowthScale {
  std::chrono::minutes step;
  std::chrono::minutes horizon;
  std::string_view horizon_text;
};
// Nodes exchange one figure for each scale, in this order.
inline constexpr std::array kGrowthScales{
    GrowthScale{std::chrono::minutes(1), std::chrono::minutes(30), "30 minutes"},
    GrowthScale{std::chrono::minutes(15), std::chrono::hours(12), "12 hours"},
    GrowthScale{std::chrono::hours(4), std::chrono::days(7), "7 days"},
    GrowthScale{std::chrono::days(1), std::chrono::days(30), "30 days"}};

// For each scale, the increase until its horizon of the bytes that cannot be freed.
using Growth = std::array<std::uint64_t, kGrowthScales.size()>;

// The sums over a topic's replicas on the disk. Each replica counts with its owner's figures.
struct DiskShare {
  std::string node, disk;
  std::uint64_t finished_bytes = 0;
  std::uint64_t freeable_bytes = 0;  // the part of that which goes before a message is refused
  Growth growth = {};
  // The finished bytes of the replicas that are out of sync, which the disk may lack. The figures
  // above leave them out.
  std::uint64_t unconfirmed_bytes = 0;

  void add(const DiskShare& other) {
    finished_bytes += other.finished_bytes;
    freeable_bytes += other.freeable_bytes;
    unconfirmed_bytes += other.unconfirmed_bytes;
    for (std::size_t i = 0; i < growth.size(); ++i) growth[i] += other.growth[i];
  }
};

}  // namespace narad
