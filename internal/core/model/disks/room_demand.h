#pragma once
// RoomDemand decides whether a disk has room for a commit. The same rule applies to the owner and
// to its followers. Pure. See docs/internals/freeing.md.
#include <algorithm>
#include <cstdint>
#include <string>

#include "internal/core/model/disks/disk_space.h"
#include "pkg/base/text.h"

namespace narad {

// The steps of a message's way, from the last to the first. A step's source can be freed only after
// the step. So each step must leave more room than the next one, or it would block that one.
enum class CommitStep : std::uint8_t { redrive, dead_letter, copy_to_child, produce };

struct RoomDemand {
  CommitStep step = CommitStep::produce;
  std::uint64_t bytes = 0;    // of the batch
  bool can_shrink = false;    // its sender halves it after a refusal
  std::uint64_t running = 0;  // the bytes of the owner's other commits

  // Returns the bytes that the commit must leave free.
  constexpr std::uint64_t kept(DiskRoom disk) const {
    return kept_for_freeing(disk.total) * (4 + static_cast<std::uint64_t>(step)) / 4;
  }
  // Other owners may be writing to the same disk, so batches get smaller as the disk fills.
  constexpr std::uint64_t needed() const { return running + (can_shrink ? 8 : 1) * bytes; }
  constexpr bool fits(DiskRoom disk) const { return disk.available >= kept(disk) + needed(); }
  // Whether it would do no harm even if the disk had filled up since it was measured.
  constexpr bool is_negligible(DiskRoom disk) const {
    return running + bytes <= kept_for_freeing(disk.total) / 16;
  }
  // Returns why it does not fit. `name` is that of the disk.
  std::string shortage(const std::string& name, DiskRoom disk) const {
    return cat("the disk of ", name, " is nearly full: ", format_bytes(disk.available),
               " are left, ", format_bytes(kept(disk)), " must stay free, and this and the ",
               "running commits need ", format_bytes(needed()));
  }
};

// An owner that is short of room gives way to followers that have ample room. The gap between the
// two keeps equally full disks from passing a partition around.
constexpr bool is_short_of_room(DiskRoom disk) {
  return disk.available < 2 * kept_for_freeing(disk.total);
}
constexpr bool has_ample_room(DiskRoom disk) {
  return disk.available >= 3 * kept_for_freeing(disk.total);
}

}  // namespace narad
