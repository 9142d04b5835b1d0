#pragma once
// ConsumerMetrics publishes how many consumers poll each topic on this node, and which topics are
// not expected to have any. Owned by Monitor; runs on the node's loop.
#include <map>
#include <optional>

#include "internal/cluster/metastore/state.h"
#include "pkg/metrics/registry.h"

namespace narad::monitor {

class ConsumerMetrics {
 public:
  explicit ConsumerMetrics(metrics::Registry& registry) : registry_(registry) {}
  // Visits the topics only if they or the counts have changed.
  void publish(const metastore::State& state, std::map<Incarnation, std::size_t> counts);

 private:
  metrics::Registry& registry_;
  std::optional<RaftIndex> topics_version_;
  std::map<Incarnation, std::size_t> counts_;
};

}  // namespace narad::monitor
