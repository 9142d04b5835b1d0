#pragma once
// Publishes the metrics of a node's topics and partitions: gauges for each partition that the node
// owns, totals that continue when a partition is closed and reopened, and the durations of events.
// It removes the series of a partition that has moved away, except for counts of lost
// messages, and all those of a deleted topic. Owned by Node; runs on its event loop.
#include <array>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "internal/cluster/metastore/selection.h"
#include "internal/messages/broker/broker.h"
#include "internal/storage/partitions/partitions.h"
#include "pkg/metrics/registry.h"

namespace narad::backlog {
class BacklogTracker;
struct PartitionBacklog;
}  // namespace narad::backlog

namespace narad::monitor {

// How a node found that it has lost data; the label of narad_data_loss_events_total.
enum class DataLoss : std::uint8_t { partition_log, ingress_wal, restore };

class NodeMetrics {
 public:
  explicit NodeMetrics(metrics::Registry& registry) : registry_(registry) {}
  void publish(const metastore::State& state, const storage::Partitions& partitions,
               const backlog::BacklogTracker& backlog, bool has_leader);

  // ---- recorded as events occur
  // Adds what the partition has counted since the last publish().
  void closed(const storage::OpenPartition& partition);
  // Returns the counter for that kind of loss. Its series exists from the first call.
  metrics::Counter& losses(DataLoss kind);
  void wal_written(Nanos took);
  void consumed(const std::string& topic, broker::ConsumeEnd end, Nanos took);
  void timed(const TopicPartition& id, DiskWork work, Nanos took);
  void slow_disk(const std::string& path, Nanos slow_for);
  void retained(const TopicPartition& id, const seglog::RetentionOutcome& outcome, Nanos took);
  void raft_stored(Nanos took);
  void became_ready(Nanos since_start);
  void idle_closed(std::size_t partitions);
  void disks_missing(std::size_t disks);
  void disk_faults(const storage::Partitions& partitions);
  void data_missing(std::size_t partitions);
  void reserve_held(std::uint64_t bytes);

 private:
  // Null until first used. Removed together with the topic's series.
  struct TopicCells {
    std::array<metrics::Histogram*, 4> waits{};  // by ConsumeEnd
    metrics::Counter* empty = nullptr;
  };
  struct TopicSums {  // over the topic's partitions on this node
    std::uint64_t bytes = 0, finished_bytes = 0, ready = 0, leased = 0, delayed = 0;
    std::uint64_t stored_for_ms = 0;  // the maximum
  };
  using Gauges = std::array<double, 7>;          // a partition's values, one per family
  using Totals = std::array<std::uint64_t, 13>;  // likewise, since it was opened

  // An owner without a leader may have been replaced.
  bool is_current(const Topic& topic) const { return has_leader_ || !topic.replicated(); }
  // Each also notes that the partition or the topic has series.
  metrics::LabelValues labels_of(const TopicPartition& id);
  TopicCells& cells_of(const std::string& topic);
  // Each updates only the series whose values have changed.
  void publish_totals(const storage::Partitions& partitions);
  void add_totals(const storage::OpenPartition& partition);
  void publish_gauges(const TopicPartition& id,
                      const std::optional<backlog::PartitionBacklog>& backlog);
  void publish_unused(const metastore::TopicRow& topic, const std::string& self);
  void publish_used(const metastore::State& state, const std::string& self,
                    const backlog::BacklogTracker& backlog);
  void publish_sums(const metastore::TopicRow& topic, const std::string& self,
                    std::optional<TopicSums> of_used);
  void remove_departed(const metastore::State& state, const std::string& self);

  metrics::Registry& registry_;
  bool has_leader_ = true;  // at the last publish()
  std::map<std::string, TopicCells> topics_;
  // The partitions that have series, with the values of their gauges if they have those.
  std::map<TopicPartition, std::optional<Gauges>> partitions_;
  // The topics whose rows have changed, or that have gained series, since the last publish().
  std::set<std::string> unchecked_;
  metastore::RowMap<metastore::TopicRow> published_;  // the rows at the last publish()
  metastore::Selection used_{[](const Topic&, const Assignment& a) { return a.used; }};
  std::map<std::uint64_t, Totals> totals_;  // by opening
  RaftIndex swept_topics_{0};               // Versions::topics at the last search for stray series
};

// Returns an observer that counts in `registry`, which must outlive it.
broker::PossibleDuplicates::Observer duplicate_counter(metrics::Registry& registry);

}  // namespace narad::monitor
