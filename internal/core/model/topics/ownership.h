#pragma once
// Ownership identifies the period in which a partition has one owner. State that belongs to an
// owner, such as a freeze gate or a fan-out cursor, ends when this value changes.
#include <string>

#include "internal/core/model/topics/topic.h"

namespace narad {

// One period in which one (node, disk) owns a partition. The value never recurs: each flip has its
// own move id, and a partition that was never moved was placed only once.
struct Ownership {
  Incarnation incarnation{0};
  std::string node;
  std::string disk;
  RaftIndex by_move{0};  // Assignment::owned_by_move
  friend bool operator==(const Ownership&, const Ownership&) = default;
};

inline Ownership ownership_of(const Assignment& row) {
  return {row.incarnation, row.owner_node, row.owner_disk, row.owned_by_move};
}

}  // namespace narad
