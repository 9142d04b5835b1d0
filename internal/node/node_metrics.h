#pragma once
// Publishes what the parts of a node count, as metrics: the per-partition gauges of open partitions
// and the totals of the actors. Totals of a partition go on across closing and opening it.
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

  // ---- what the disk is asked for; one call at a time
  // How old the first record is that is not settled, of each open partition. It is read only when
  // it is another one than the last time.
  Task<void> publish_ages(Env& env, const storage::Partitions& partitions);
  // Answers the bytes that it has published.
  Task<Result<std::uint64_t>> publish_size(Env& env, std::string data_dir);

  // ---- as it happens
  void consumed(const std::string& topic, broker::ConsumeEnd end, Nanos took);
  void timed(const TopicPartition& id, DiskWork work, Nanos took);
  void retained(const TopicPartition& id, const seglog::RetentionOutcome& outcome, Nanos took);
  void raft_stored(Nanos took);

 private:
  // Null until first used; they go with the topic's series.
  struct TopicCells {
    std::array<metrics::Histogram*, 4> waits{};  // by ConsumeEnd
    metrics::Counter* empty = nullptr;
  };
  using Figures = std::array<std::uint64_t, 17>;  // of a partition, one for each of its series
  struct Undispatched {
    Offset offset{0};
    UnixMillis committed{0};
  };

  // Also notes that the topic has series.
  metrics::LabelValues labels_of(const TopicPartition& id);
  // Touches only the series whose figures are others than `last` has; all gauges if `anew`.
  void publish_partition(const TopicPartition& id, const Figures& now, const Figures& last,
                         bool anew);
  static Figures figures_of(const storage::OpenPartition& partition);

  metrics::Registry& registry_;
  std::map<std::string, TopicCells> topics_;      // with series
  std::map<std::uint64_t, Undispatched> oldest_;  // by opening
  std::map<std::uint64_t, Figures> published_;    // by opening
};

}  // namespace narad::node
