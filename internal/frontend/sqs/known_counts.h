#pragma once
// KnownCounts remembers the counts that each partition of a queue last reported to this node. SQS
// has no way to say that a count is unknown, and an autoscaler would act on a 0. It is only in
// memory. Pure.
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
  // Adds up the queue's partitions. One that has no complete counts in `stats` contributes its last
  // ones, or else what it has reported. Returns nullopt if the queue would look empty, although a
  // partition's counts have never been known.
  std::optional<QueueCounts> count(const metastore::TopicRow& queue,
                                   const std::vector<broker::PartitionStat>& stats);
  // Drops the entries of deleted queues, once there may be many.
  void forget_deleted(const metastore::State& state);

 private:
  struct Queue {
    std::string name;
    std::vector<std::optional<ConsumerProgress>> partitions;
  };
  std::map<Incarnation, Queue> queues_;
};

}  // namespace narad::sqs
