#pragma once
// How far the clocks of a cluster's nodes may differ.
#include <chrono>

namespace narad {

// A machine's clock that is this close to the cluster's time is used as it is.
inline constexpr std::chrono::milliseconds kNodeClockTolerance = std::chrono::seconds(2);

}  // namespace narad
