#pragma once
// The result of comparing a part of a partition's replicas. internal/replication/scrub produces
// it, and the API shows it. Pure values.
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "pkg/base/ids.h"

namespace narad::wire {

struct ReplicaDifference {
  enum class Kind : std::uint8_t {
    damaged,         // committed frames do not verify, or are missing
    diverged,        // the frames verify, but are not the same
    consumer_state,  // the stored acks, delivery counts or cursors are damaged; it has no offsets
  };
  Kind kind = Kind::damaged;
  // For `diverged`, the replicas outside the majority, or all of them if there is none.
  std::vector<std::string> nodes;
  Offset segment{0};  // in which it begins
  Offset from{0};
  Offset to{0};  // exclusive; not every record in between need be affected
  friend bool operator==(const ReplicaDifference&, const ReplicaDifference&) = default;
};

struct ReplicaComparison {
  std::uint64_t bytes = 0;  // compared, counted for one replica
  std::vector<ReplicaDifference> differences;
  // By node, with the reason: replicas that need not be equal, and those that could not be read.
  std::map<std::string, std::string> skipped, unchecked;
  std::string next_page_token;  // empty on the last page
};

}  // namespace narad::wire
