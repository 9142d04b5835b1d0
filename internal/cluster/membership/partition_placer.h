#pragma once
// PartitionPlacer is what the leader's Controller needs of the part that decides where partitions
// are. placement::Balancer implements it. Used on the node's loop.
#include <vector>

#include "internal/cluster/metastore/command.h"
#include "internal/cluster/metastore/state.h"
#include "pkg/async/task.h"

namespace narad::cluster {

class PartitionPlacer {
 public:
  virtual ~PartitionPlacer() = default;
  virtual void start() = 0;
  virtual Task<void> stop() = 0;

  // Checks the draining members and takes the next step for one that may leave. The leader's
  // controller calls this every second.
  virtual Task<void> retire() = 0;
  // Returns at most `max` assignments for the partitions that need an owner.
  virtual std::vector<metastore::AssignPartition> find_owners(const metastore::State& state,
                                                              std::size_t max) const = 0;
};

}  // namespace narad::cluster
