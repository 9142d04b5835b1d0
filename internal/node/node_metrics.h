#pragma once
// Publishes the statistics of a node's parts as metrics: gauges for each open partition, and totals
// for the WAL, the dispatcher and Raft. A partition's totals continue when it is closed and
// reopened. Owned by Node; runs on its event loop.
#include <array>
#include <map>
#include <string>

#include "internal/broker/broker.h"
#include "internal/dispatch/dispatcher.h"
#include "internal/ingress/ingress.h"
#include "internal/storage/partitions.h"
#include "pkg/metrics/registry.h"

namespace narad::node {

class NodeMetrics {
 public:
  explicit NodeMetrics(metrics::Registry& registry) : registry_(registry) {}
  void publish(const metastore::State& state, const storage::Partitions& partitions,
               const ingress::Ingress& ingress, const dispatch::Dispatcher& dispatcher,
               bool clock_trusted);
  void publish_raft(const raftnode::Status& status);

  // ---- metrics that read the disk; one call at a time
  // Publishes the age of the oldest unacked record of each open partition. The record is read only
  // if its offset has changed since the last call.
  Task<void> publish_ages(Env& env, const storage::Partitions& partitions);
  // Publishes the size of the data directory in bytes, and returns it.
  Task<Result<std::uint64_t>> publish_size(Env& env, std::string data_dir);

  // ---- recorded as events occur
  void consumed(const std::string& topic, broker::ConsumeEnd end, Nanos took);
  void timed(const TopicPartition& id, DiskWork work, Nanos took);
  void retained(const TopicPartition& id, const seglog::RetentionOutcome& outcome, Nanos took);
  void raft_stored(Nanos took);

 private:
  // Null until first used. Removed together with the topic's series.
  struct TopicCells {
    std::array<metrics::Histogram*, 4> waits{};  // by ConsumeEnd
    metrics::Counter* empty = nullptr;
  };
  using Figures = std::array<std::uint64_t, 17>;  // a partition's values, one per series
  struct OldestUnacked {
    Offset offset{0};
    UnixMillis committed{0};
  };

  // Also notes that the topic has series.
  metrics::LabelValues labels_of(const TopicPartition& id);
  // Updates only the series whose values differ from `last`, and all gauges if `anew`.
  void publish_partition(const TopicPartition& id, const Figures& now, const Figures& last,
                         bool anew);
  static Figures figures_of(const storage::OpenPartition& partition);

  metrics::Registry& registry_;
  std::map<std::string, TopicCells> topics_;       // topics that have series
  std::map<std::uint64_t, OldestUnacked> oldest_;  // by opening
  std::map<std::uint64_t, Figures> published_;     // by opening
};

}  // namespace narad::node
