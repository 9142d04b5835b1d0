#pragma once
// Publishes the metrics of replicated partitions. Every call sets every series.
#include <cstdint>
#include <string>
#include <utility>

#include "internal/cluster/metastore/state.h"
#include "pkg/metrics/registry.h"

namespace narad::replication {
class Service;
}

namespace narad::monitor {

class ReplicaMetrics {
 public:
  // `self` is this node's id. The registry must outlive this object.
  ReplicaMetrics(metrics::Registry& registry, std::string self)
      : registry_(registry), self_(std::move(self)) {}

  // Counts only the topics that have changed since the last call, unless a member has changed.
  void publish(const metastore::State& state, const replication::Service& service);

 private:
  struct Counts {
    std::int64_t followed = 0, under_replicated = 0, offline = 0;
  };
  void add(const metastore::State& state, const metastore::TopicRow& row, int sign);

  metrics::Registry& registry_;
  const std::string self_;
  metastore::RowMap<metastore::TopicRow> counted_;
  RaftIndex members_{0};  // the version with which they were counted
  Counts counts_;
};

}  // namespace narad::monitor
