#pragma once
// MoveMetrics publishes the counters of this node's incoming moves as metrics. Every call sets all
// gauges, so a condition that has ended reads 0.
#include <cstdint>
#include <string>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/placement/moves/destination/runner.h"
#include "pkg/metrics/registry.h"

namespace narad::moves::host {

class MoveMetrics {
 public:
  explicit MoveMetrics(metrics::Registry& registry) : registry_(registry) {}
  // `in_flight`: the moves that this node is receiving now.
  void publish(const RunnerStats& stats, const std::vector<wire::MoveReport>& in_flight,
               const metastore::ViewPtr& state, const std::string& self);

 private:
  // Counts the moves to this node that have completed since the last call.
  void count_ended(const metastore::ViewPtr& state, const std::string& self);

  metrics::Registry& registry_;
  metastore::ViewPtr seen_;  // null before the first call; earlier moves are not counted
  std::uint64_t bytes_ = 0;
};

}  // namespace narad::moves::host
