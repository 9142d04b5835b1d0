#pragma once
// Decides when a disk counts as full, for all parts of a node that refuse messages then. Pure.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string_view>

#include "pkg/base/result.h"
#include "pkg/base/text.h"

namespace narad {

// WALs and mirrors refuse messages to keep this share of a disk free.
inline constexpr std::uint32_t kKeptFreePercent = 5;

constexpr std::uint64_t kept_free_bytes(std::uint64_t total_bytes) {
  return total_bytes * kKeptFreePercent / 100;
}

// Returns the bytes that a disk must have left after it has taken a copy of a partition.
constexpr std::uint64_t kept_from_copies(std::uint64_t total_bytes,
                                         std::uint64_t max_disk_percent) {
  return total_bytes / 100 * (100 - std::min<std::uint64_t>(max_disk_percent, 100));
}

// Returns the size at which segments roll on a disk of this size. Freeing must be able to copy the
// unsettled part of a segment into the space that is kept free.
constexpr std::uint64_t segment_bytes_on(std::uint64_t total_bytes) {
  return std::max<std::uint64_t>(total_bytes / 128, 64U << 10U);
}

// Returns the bytes that a commit must leave free. The fault `full` begins at half
// of them, and would take the partitions from the node that has to free them.
constexpr std::uint64_t kept_for_freeing(std::uint64_t total_bytes) {
  return std::min<std::uint64_t>(total_bytes / 50, 128U << 20U);
}

// A measurement of a disk.
struct DiskRoom {
  std::uint64_t total = 0;
  std::uint64_t available = 0;
  std::uint32_t kept_percent = kKeptFreePercent;

  // Returns how many bytes of messages the disk may still take.
  constexpr std::uint64_t spare() const { return available - std::min(available, kept()); }
  // Whether a write of this size leaves the share free that must stay so.
  constexpr bool admits(std::uint64_t bytes) const { return available >= kept() + bytes; }
  // Returns the error for a write that the disk does not admit.
  Error refusal(std::string_view directory) const {
    return Error(Errc::unavailable, cat("the disk of ", directory, " is nearly full: ",
                                        format_bytes(available), " left of ", format_bytes(total),
                                        ", and the last ", kept_percent, " % are kept free"));
  }

 private:
  constexpr std::uint64_t kept() const { return total * kept_percent / 100; }
};

// A file loses its padding (pkg/env/padding.h) when it has not been written for this long.
inline constexpr std::chrono::seconds kPaddingKept{30};

}  // namespace narad
