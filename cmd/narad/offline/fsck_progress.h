#pragma once
// The progress bar of `narad fsck`. Pure.
#include <chrono>
#include <cstdint>
#include <string>

namespace narad::cli {

struct CheckProgress {
  std::uint64_t bytes_total = 0;
  std::uint64_t bytes_done = 0;  // read or skipped
  std::uint64_t bytes_read = 0;
  std::chrono::nanoseconds elapsed{0};
};

// Returns a line of fewer than 80 columns, without a newline:
//   [########............]  40%  4.0 GiB of 10.0 GiB, 1.0 GiB/s, 6s left
std::string progress_line(const CheckProgress& progress);

}  // namespace narad::cli
