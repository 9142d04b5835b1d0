#pragma once
// Conversions to the value of a metric, for the sources of this directory.
#include <chrono>
#include <cstdint>

#include "pkg/base/ids.h"
#include "pkg/base/text.h"

namespace narad::monitor {

inline double d(std::uint64_t n) { return static_cast<double>(n); }
inline double seconds(Nanos span) { return std::chrono::duration<double>(span).count(); }
inline double seconds(UnixMillis time) { return static_cast<double>(time.value()) / 1000; }

}  // namespace narad::monitor
