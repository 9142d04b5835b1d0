#pragma once
// Fanout is the interface through which the HTTP handlers learn how far a parent's children are
// behind. It is implemented in internal/fanout. All calls are made on the node's event loop.
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "internal/metastore/state.h"
#include "pkg/async/task.h"

namespace narad::api {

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

class Fanout {
 public:
  virtual ~Fanout() = default;
  // Returns one entry for each child that `parent` has in `view`, in order of attachment, and none
  // if there is no such topic. Asks the owners in parallel, opens no log, and returns within 2 s.
  virtual Task<std::vector<ChildLag>> lag(metastore::ViewPtr view, std::string parent) = 0;
};

}  // namespace narad::api
