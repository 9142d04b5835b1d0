#pragma once
// Publishes gauges of the moves and decommissions that are blocked, and of child partitions that
// share a node with their parent's, as the leader sees them. Every call sets every gauge, so one
// returns to 0 when the block ends or this node stops leading.
#include <set>
#include <string>
#include <utility>

#include "internal/placement/balancer/balancer.h"
#include "pkg/metrics/registry.h"

namespace narad::monitor {

class BalanceMetrics {
 public:
  explicit BalanceMetrics(metrics::Registry& registry) : registry_(registry) {}
  // Pass an empty report if this node is not the leader.
  void publish(const placement::BalancerReport& report);

 private:
  void publish_moves(const placement::BalancerReport& report);
  void publish_drains(const placement::BalancerReport& report);

  metrics::Registry& registry_;
  std::set<std::pair<std::string, std::string>> drains_;  // node and reason of each series
};

}  // namespace narad::monitor
