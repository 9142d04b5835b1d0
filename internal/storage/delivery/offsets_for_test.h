#pragma once
// A short way to write a run of offsets in tests.
#include <cstdint>

#include "internal/storage/delivery/offset_set.h"

namespace narad::delivery {

inline OffsetRun run(std::uint64_t begin, std::uint64_t end) {
  return {Offset(begin), Offset(end)};
}

}  // namespace narad::delivery
