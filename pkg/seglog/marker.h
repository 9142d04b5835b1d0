#pragma once
// Positions and epoch markers, by which the replicas of a log compare their contents. All replicas
// store the same bytes in the same segments. One process writes the log in each epoch, and begins
// with a marker. Two logs that have the same marker are therefore equal up to the point at which
// that epoch ends in either of them. Pure values.
#include <compare>
#include <cstdint>
#include <vector>

#include "pkg/base/ids.h"

namespace narad::seglog {

// A frame boundary in a log.
struct Position {
  Offset segment{0};       // its base offset
  std::uint64_t byte = 0;  // within the segment
  Offset offset{0};        // of the next record
  friend auto operator<=>(const Position&, const Position&) = default;
};

struct Marker {
  RaftIndex epoch{0};
  Position at;  // where its frame begins
  friend bool operator==(const Marker&, const Marker&) = default;
};

// The latest markers of a log, by ascending epoch.
using Markers = std::vector<Marker>;
inline constexpr std::size_t kMarkersMax = 1024;

}  // namespace narad::seglog
