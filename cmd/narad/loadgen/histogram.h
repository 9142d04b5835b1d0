#pragma once
// A fixed-size latency histogram for `narad bench`. It covers a nanosecond to centuries, and each
// bucket is less than 1% wide relative to its values. Pure.
#include <chrono>
#include <cstdint>
#include <vector>

namespace narad::loadgen {

class Histogram {
 public:
  using Nanos = std::chrono::nanoseconds;
  Histogram();
  void record(Nanos latency);  // negative counts as 0
  std::uint64_t count() const { return count_; }
  // Returns the percentile `p` (0 to 1), accurate to one bucket and never above max(). Returns 0 if
  // the histogram is empty.
  Nanos percentile(double p) const;
  Nanos max() const { return max_; }
  Nanos mean() const;

 private:
  std::vector<std::uint64_t> buckets_;
  std::uint64_t count_ = 0;
  double sum_ = 0;
  Nanos max_{0};
};

}  // namespace narad::loadgen
