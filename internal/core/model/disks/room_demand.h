#pragma once
// RoomDemand decides whether a disk has room for a commit. The same rule applies to the owner and
// to its followers. Pure. See docs/internals/freeing.md.
#include <algorithm>
#include <array>
#include <cstdint>
#include <string>

#include "internal/core/model/disks/disk_space.h"
#include "internal/core/model/messages/message.h"
#include "pkg/base/text.h"

namespace narad {

inline constexpr std::uint64_t kNearlyDrained = 16;

struct RoomDemand {
  CommitStep step = CommitStep::produce;
  std::uint64_t bytes = 0;    // of the batch
  bool can_shrink = false;    // its sender halves it after a refusal
  std::uint64_t running = 0;  // the bytes of the owner's other commits
  // It has copies for a partition that frees finished work, and has fewer than kNearlyDrained
  // unsettled messages.
  bool is_for_drained_child = false;

  // Returns the bytes that the commit must leave free. A step must leave more than each later step
  // that has to happen before its records can be freed, or it would block that one. A redrive has
  // more than one segment of reserved space, because its source is freed by whole segments.
  // A redrive returns messages to a parent, so the steps form a cycle, and no order of them is
  // enough. A drained child therefore has room of its own, which its consumers soon give back.
  constexpr std::uint64_t kept(DiskRoom disk) const {
    constexpr std::array<std::uint64_t, 5> kSixteenths{33, 30, 28, 25, 16};  // by CommitStep
    const std::uint64_t sixteenths =
        is_for_drained_child ? 12 : kSixteenths.at(static_cast<std::size_t>(step));
    return kept_for_freeing(disk.total) * sixteenths / 16;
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

// Returns the bytes that a follower leaves free when a write of `bytes` does not need it, because
// the follower with the disk `other` can take its place. Other partitions may need both disks, and
// a redrive must fit on them. A follower may be slightly fuller than the other one, so that equally
// full disks keep all copies.
constexpr std::uint64_t kept_by_spare_follower(DiskRoom own, DiskRoom other, std::uint64_t bytes) {
  const auto sixteenth = [](DiskRoom disk) {
    return std::max<std::uint64_t>(kept_for_freeing(disk.total) / 16, 1);
  };
  const std::uint64_t taken = bytes + 2 * sixteenth(other);
  const std::uint64_t left = other.available - std::min(other.available, taken);
  const std::uint64_t most = RoomDemand{CommitStep::dead_letter}.kept(own);
  return std::min(left / sixteenth(other), most / sixteenth(own)) * sixteenth(own);
}

// An owner that is short of room gives way to followers that have ample room. The gap between the
// two keeps equally full disks from passing a partition around.
constexpr bool is_short_of_room(DiskRoom disk) {
  return disk.available < kept_for_freeing(disk.total) * 9 / 4;
}
constexpr bool has_ample_room(DiskRoom disk) {
  return disk.available >= 3 * kept_for_freeing(disk.total);
}

}  // namespace narad
