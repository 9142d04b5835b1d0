#include "internal/cluster/membership/node_clock.h"

#include <algorithm>

#include "internal/core/model/clock_tolerance.h"

namespace narad::cluster {

// The limit is half the tolerance, so that no lasting error lies at it and makes the time jitter.
Nanos NodeClock::wall() const noexcept {
  const Nanos own = machine_.wall(), steady = boot();
  if (steady >= valid_until_.load()) return own;
  const Nanos agreed = steady + offset_.load();
  return std::chrono::abs(own - agreed) <= kNodeClockTolerance / 2 ? own : agreed;
}

void NodeClock::heard(Nanos sent, TimeBounds bounds) {
  using std::chrono::milliseconds;
  constexpr UnixMillis kLatest(Nanos::max() / milliseconds(1));
  if (bounds.earliest <= UnixMillis(0) || bounds.earliest > bounds.latest ||
      bounds.latest > kLatest)
    return;
  const Nanos steady = boot(), own = machine_.wall() - steady;
  const Nanos low = milliseconds(bounds.earliest.value()) - steady;
  const Nanos high = milliseconds(bounds.latest.value()) - sent;
  const bool clocks_agree =
      milliseconds(bounds.latest.minus(bounds.earliest)) <= kNodeClockTolerance;
  // The time changes only as far as it must. So if two clocks disagree, the one that stepped loses.
  Nanos agreed = std::clamp<Nanos>(is_confirmed() ? offset_.load() : own, low, high);
  confirmed_ = is_confirmed() || clocks_agree;
  // If they have disagreed from the start, the earlier one releases no waiting message too soon.
  if (!confirmed_) agreed = low + kNodeClockTolerance >= floor_ ? low : high;
  offset_ = std::chrono::abs(own - agreed) <= kNodeClockTolerance ? own : agreed;
  valid_until_ = steady + kValidity;
}

}  // namespace narad::cluster
