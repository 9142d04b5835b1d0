#pragma once
// Publishes the narad_fanout_* series. Owned by the engine; runs on the node's loop.
#include <set>
#include <string>

#include "internal/messages/fanout/batch.h"
#include "pkg/metrics/registry.h"

namespace narad::fanout {

class Metrics {
 public:
  explicit Metrics(metrics::Registry& registry) : registry_(registry) {}

  void committed(const CursorSpec& cursor, std::uint64_t records);
  void dropped(const CursorSpec& cursor, std::uint64_t records);
  void finished(const Batch& batch);

  // Removes all gauges, and the counters that name a topic which no longer exists. Call set_lag()
  // afterwards for each running cursor.
  void reset(const metastore::State& state);
  void set_lag(const CursorSpec& cursor, std::uint64_t messages, std::chrono::milliseconds overdue);

 private:
  metrics::LabelValues labels_of(const CursorSpec& cursor);

  metrics::Registry& registry_;
  std::set<std::string> topics_;  // parents and children that have counters
};

}  // namespace narad::fanout
