#pragma once
// KnownCounts remembers the counts that each partition of a queue last reported to this node. SQS
// has no way to say that a count is unknown, and an autoscaler would act on a 0. It is only in
// memory. Pure.
#include <chrono>
#include <map>
#include <optional>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/messages/interface/broker.h"

namespace narad::sqs {

struct QueueCounts {
  std::uint64_t visible = 0;
  std::uint64_t not_visible = 0;
  std::uint64_t delayed = 0;
  friend bool operator==(const QueueCounts&, const QueueCounts&) = default;
};

class KnownCounts {
 public:
  // How long a queue that had no visible message is taken to have none while a partition does not
  // report.
  static constexpr Nanos kEmptyFor = std::chrono::minutes(1);

  // Adds up the queue's partitions. One that has no complete counts in `stats` contributes its last
  // ones, or else what it has reported. Returns nullopt if no message would be visible, unless all
  // its partitions have reported within kEmptyFor and since the last note_send().
  std::optional<QueueCounts> count(const metastore::TopicRow& queue,
                                   const std::vector<broker::PartitionStat>& stats, Nanos now);
  void note_send(Incarnation queue);
  void note_purge(Incarnation queue) { queues_.erase(queue); }
  // Drops the entries of deleted queues, once there may be many.
  void forget_deleted(const metastore::State& state);

 private:
  struct Queue {
    std::string name;
    std::vector<std::optional<ConsumerProgress>> partitions;
    std::optional<Nanos> all_reported_at;
  };
  std::map<Incarnation, Queue> queues_;
};

}  // namespace narad::sqs
