#pragma once
// GrowthHistory remembers how fast a partition has grown, and projects that. The caller passes in
// the monotonic time. Nothing is stored, so a new owner or process begins without a history. Pure.
#include <array>
#include <chrono>
#include <cstdint>

#include "internal/core/model/disks/disk_share.h"
#include "internal/core/model/topics/topic.h"

namespace narad::backlog {

class GrowthHistory {
 public:
  using Time = std::chrono::nanoseconds;
  struct Sizes {
    std::uint64_t written = 0;  // since the partition was last opened
    std::uint64_t counted = 0;  // the size less what can be freed
  };
  // The partition as it is now.
  struct Present {
    std::uint64_t counted_bytes = 0;
    std::uint64_t messages = 0;  // unsettled
    UnixMillis wall{0};
  };

  GrowthHistory(Time now, Sizes sizes);

  // Call this every few seconds while the partition is open.
  void sample(Time now, Sizes sizes);
  // Allows for what the topic's retention will delete, and for its limits.
  Growth project(Time now, const Topic& topic, const Present& present) const;

 private:
  struct Rates {  // in bytes per second
    float written = 0;
    float counted = 0;
  };
  // The slowest of three intervals counts, because a burst can touch two of them.
  struct Series {
    Time at{0};   // when the current interval began
    Sizes sizes;  // at that time; `written` is that of all openings
    std::array<Rates, 3> last;
  };

  std::uint64_t written_ = 0;  // Sizes::written of the last sample
  std::uint64_t written_total_ = 0;
  std::array<Series, kGrowthScales.size()> series_;
};

}  // namespace narad::backlog
