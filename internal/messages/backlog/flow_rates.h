#pragma once
// FlowRates turns the counters of an open partition into its rates over the last 5 to 10 seconds.
// The caller passes in the monotonic time. Pure.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

namespace narad::backlog {

class FlowRates {
 public:
  using Time = std::chrono::nanoseconds;
  struct Counts {
    std::uint64_t produced = 0;
    std::uint64_t settled = 0;
    std::uint64_t failed = 0;
    std::uint64_t dead_lettered = 0;
  };

  FlowRates() = default;
  FlowRates(Time now, Counts counts) : older_{now - kStep, counts}, newer_{now, counts} {}

  // Call this every few seconds.
  void sample(Time now, Counts counts) {
    if (now - newer_.at >= kStep) older_ = std::exchange(newer_, {now, counts});
  }
  // Returns the increases in 1,000 seconds.
  Counts per_ks(Time now, Counts counts) const {
    const auto ms = static_cast<std::uint64_t>(std::max<Time>(now - older_.at, kStep) /
                                               std::chrono::milliseconds(1));
    const auto rate = [ms](std::uint64_t from, std::uint64_t to) {
      return (to - std::min(from, to)) * 1'000'000 / ms;
    };
    return {rate(older_.counts.produced, counts.produced),
            rate(older_.counts.settled, counts.settled), rate(older_.counts.failed, counts.failed),
            rate(older_.counts.dead_lettered, counts.dead_lettered)};
  }

 private:
  static constexpr std::chrono::seconds kStep{5};
  struct Sample {
    Time at{0};
    Counts counts;
  };
  Sample older_, newer_;
};

}  // namespace narad::backlog
