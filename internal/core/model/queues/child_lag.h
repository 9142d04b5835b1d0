#pragma once
// How far a fan-out child is behind its parent.
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace narad {

struct ChildLag {
  std::string child;
  // For each partition of the parent: its high watermark minus the child's cursor. For a delay
  // child this includes the records that are not due yet. It is 0 for a partition that was never
  // used, and empty if the owner did not respond or has not started the cursor yet.
  std::vector<std::optional<std::uint64_t>> partitions;

  // Returns the sum over the partitions that have reported.
  std::uint64_t messages() const {
    std::uint64_t sum = 0;
    for (const auto& lag : partitions) sum += lag.value_or(0);
    return sum;
  }
  // Whether every partition has reported.
  bool complete() const {
    for (const auto& lag : partitions) {
      if (!lag) return false;
    }
    return true;
  }
};

}  // namespace narad
