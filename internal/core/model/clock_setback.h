#pragma once
// ClockSetback says that a single node's clock was put back, and converts the times from before
// that into times of the present clock. The ages that follow are right whichever of the two clocks
// was wrong. Pure.
#include <algorithm>
#include <cstdint>

#include "pkg/base/ids.h"

namespace narad {

struct ClockSetback {
  // Times that differ by no more than this may both come from a clock that has not stepped.
  static constexpr std::int64_t kToleranceMs = 5'000;

  // The clock ran from `from` to at most `until`. It was then put back by `by_ms`, and read `to`.
  UnixMillis from{0};
  UnixMillis until{0};
  UnixMillis to{0};
  std::int64_t by_ms = 0;  // 0: there is no setback

  // Returns the time of an event that is dated `time`, and has happened by `latest`. A date that
  // the present clock may have given too stays as it is.
  UnixMillis convert(UnixMillis time, UnixMillis latest) const {
    if (by_ms == 0 || time < from || time > until) return time;
    if (time.plus(kToleranceMs) >= to && time <= latest.plus(kToleranceMs)) return time;
    return std::min({time.plus(-by_ms), to, latest});
  }
  friend bool operator==(const ClockSetback&, const ClockSetback&) = default;
};

}  // namespace narad
