#pragma once
// Operations on sets of offsets. Pure.
#include <cstdint>

#include "internal/core/model/queues/backup_state.h"

namespace narad::backup {

bool contains(const OffsetBounds& set, Offset offset);
std::uint64_t size_of(const OffsetBounds& set);
OffsetBounds united(const OffsetBounds& a, const OffsetBounds& b);
// Returns the offsets from `begin` up to `end` that are not in the set.
OffsetBounds gaps_in(const OffsetBounds& set, Offset begin, Offset end);
// Returns the offsets of the set from `begin` on, up to `runs_max` runs.
OffsetBounds runs_from(const OffsetBounds& set, Offset begin, std::size_t runs_max);

}  // namespace narad::backup
