#pragma once
// Publishes the metrics of a node's topics and partitions: gauges for each partition that the node
// owns, totals that continue when a partition is closed and reopened, and the durations of events.
// It removes the series of a partition that has moved away, and those of a deleted topic. Owned by
// Node; runs on its event loop.
#include <array>
#include <map>
#include <optional>
#include <string>

#include "internal/broker/broker.h"
#include "internal/storage/partitions.h"
#include "pkg/metrics/registry.h"

namespace narad::backlog {
class BacklogTracker;
struct PartitionBacklog;
}  // namespace narad::backlog

namespace narad::monitor {

class NodeMetrics {
 public:
  explicit NodeMetrics(metrics::Registry& registry) : registry_(registry) {}
  void publish(const metastore::State& state, const storage::Partitions& partitions,
               const backlog::BacklogTracker& backlog);

  // ---- recorded as events occur
  void consumed(const std::string& topic, broker::ConsumeEnd end, Nanos took);
  void timed(const TopicPartition& id, DiskWork work, Nanos took);
  void retained(const TopicPartition& id, const seglog::RetentionOutcome& outcome, Nanos took);
  void raft_stored(Nanos took);
  void became_ready(Nanos since_start);
  void idle_closed(std::size_t partitions);
  void disks_missing(std::size_t disks);
  void data_missing(std::size_t partitions);
  void reserve_held(std::uint64_t bytes);

 private:
  // Null until first used. Removed together with the topic's series.
  struct TopicCells {
    std::array<metrics::Histogram*, 4> waits{};  // by ConsumeEnd
    metrics::Counter* empty = nullptr;
  };
  using Gauges = std::array<double, 7>;          // a partition's values, one per family
  using Totals = std::array<std::uint64_t, 10>;  // likewise, since it was opened

  // Also notes that the partition has series.
  metrics::LabelValues labels_of(const TopicPartition& id);
  // Each updates only the series whose values have changed.
  void publish_totals(const storage::Partitions& partitions);
  void publish_gauges(const TopicPartition& id,
                      const std::optional<backlog::PartitionBacklog>& backlog);
  void remove_departed(const metastore::State& state, const std::string& self);

  metrics::Registry& registry_;
  std::map<std::string, TopicCells> topics_;
  // The partitions that have series, with the values of their gauges if they have those.
  std::map<TopicPartition, std::optional<Gauges>> partitions_;
  std::map<std::uint64_t, Totals> totals_;  // by opening
};

}  // namespace narad::monitor
