#pragma once
// Publishes the metrics of replicated partitions. Every call sets every series.
#include <string>

#include "internal/metastore/state.h"
#include "pkg/metrics/registry.h"

namespace narad::replication {
class Service;
}

namespace narad::monitor {

// `self` is this node's id.
void publish_replicas(metrics::Registry& registry, const metastore::State& state,
                      const std::string& self, const replication::Service& service);

}  // namespace narad::monitor
