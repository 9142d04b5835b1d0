#pragma once
// Publishes narad_cluster_rpc_*: the number, outcome and duration of this node's calls to other
// nodes, by operation. Owned by ClusterPlane; runs on the node's loop.
#include <array>
#include <map>
#include <string>
#include <string_view>

#include "internal/cluster/peer/peers.h"
#include "pkg/metrics/registry.h"

namespace narad::monitor {

// Returns the `op` label for a request target: its path below /peer/v1, without topic names, node
// ids and numbers, and with underscores for slashes.
std::string operation_of(std::string_view target);

class CallMetrics {
 public:
  // `registry` must outlive this object.
  explicit CallMetrics(metrics::Registry& registry) : registry_(registry) {}
  // Implements peer::PeersOptions::counter_of.
  peer::CallCounter* counter_of(std::string_view target);

 private:
  class Operation final : public peer::CallCounter {
   public:
    Operation(metrics::Registry& registry, const std::string& name);
    void ended(peer::CallOutcome outcome, Nanos took) override;

   private:
    std::array<metrics::Counter*, 5> outcomes_{};  // by CallOutcome
    metrics::Histogram& seconds_;
  };

  metrics::Registry& registry_;
  std::map<std::string, Operation, std::less<>> operations_;
};

}  // namespace narad::monitor
