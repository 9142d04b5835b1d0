#pragma once
// The limits on deliveries of a queue that is created through SQS. The cluster's settings may be
// lower, and stop a partition behind one message that a worker holds for long. SQS never does.
// Pure.
#include <algorithm>

#include "internal/cluster/metastore/topics.h"

namespace narad::sqs {

inline constexpr std::int64_t kQueueInFlightMax = 120'000;  // as on AWS
inline constexpr std::int64_t kQueueAckedAheadMax = 100'000'000;

// Returns the share of kQueueInFlightMax of one partition.
inline std::int64_t in_flight_share(std::uint32_t partitions) {
  return (kQueueInFlightMax + partitions - 1) / partitions;
}

inline void raise_delivery_limits(metastore::TopicSpec& spec) {
  spec.max_in_flight_per_partition =
      std::max(spec.max_in_flight_per_partition, in_flight_share(spec.partitions));
  spec.max_acked_ahead_per_partition =
      std::max(spec.max_acked_ahead_per_partition, kQueueAckedAheadMax);
}

}  // namespace narad::sqs
