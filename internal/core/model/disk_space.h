#pragma once
// The limits on a node's use of disk space that several of its parts share.
#include <chrono>
#include <cstdint>

namespace narad {

// WALs and mirrors refuse messages to keep this share of a disk free.
inline constexpr std::uint32_t kKeptFreePercent = 5;

constexpr std::uint64_t kept_free_bytes(std::uint64_t total_bytes) {
  return total_bytes * kKeptFreePercent / 100;
}

// A file loses its padding (pkg/env/padding.h) when it has not been written for this long.
inline constexpr std::chrono::seconds kPaddingKept{30};

}  // namespace narad
