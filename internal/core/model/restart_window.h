#pragma once
#include <chrono>

namespace narad {

// After a stop of all nodes, each node may start this long after the majority. Until then, its
// mirrors and the other replicas of its partitions wait for it.
inline constexpr std::chrono::seconds kRestartWindow{30};

}  // namespace narad
