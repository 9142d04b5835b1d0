#pragma once
// Backlogs is the interface through which the HTTP handlers and fan-out learn how many messages
// wait in each topic, and whether it is full. internal/messages/backlog implements it. All calls
// are made on the node's event loop, on any node.
#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/core/model/disks/disk_share.h"
#include "internal/core/model/disks/held_space.h"
#include "pkg/async/task.h"
#include "pkg/base/result.h"

namespace narad::messages {

// The totals over the partitions of a topic whose owners have reported them.
struct TopicBacklog {
  std::uint64_t partitions_unavailable = 0;  // not part of the totals
  std::uint64_t messages = 0;                // retained and not acked, including those in flight
  std::uint64_t in_flight = 0;
  std::uint64_t size_bytes = 0;
  std::uint64_t oldest_age_ms = 0;  // the maximum
  std::uint64_t delayed = 0;
  std::uint64_t exhausted = 0;
  std::uint64_t stored_for_ms = 0;  // the maximum
  std::uint64_t partitions_at_ack_limit = 0;
  std::uint64_t produced_per_ks = 0;  // in 1,000 seconds, at the rate of the last few
  std::uint64_t settled_per_ks = 0;
  std::uint64_t failed_per_ks = 0;  // nacks, rejects and expiries
  std::uint64_t dead_lettered_per_ks = 0;
  std::uint64_t ready_age_ms = 0;  // the maximum
  // Those of the nodes that have reported.
  std::uint64_t consumers = 0;
  std::uint64_t behind_key = 0;      // a part of ready()
  std::uint64_t finished_bytes = 0;  // the part of `size_bytes` that settled messages take
  std::uint64_t freeable_bytes = 0;  // the part of that which does not count against a size limit
  // Of the partition in which the most is held. Known only for topics that free settled messages
  // before their retention ends, and for all that free any while the owner's disk is filling up.
  HeldSpace held = {};
  PartitionId held_in{0};
  std::vector<DiskShare> on_disks = {};
  // The messages that a child has yet to get from its parent. They are no part of the other
  // figures.
  struct InParent {
    std::uint64_t messages = 0;
    bool complete = true;  // every partition of the parent is counted
  };
  std::optional<InParent> in_parent = {};  // unset for other topics

  std::uint64_t ready() const {
    return messages - std::min(messages, in_flight + delayed + exhausted);
  }
};

// What counts against a topic's limits.
struct TopicLoad {
  std::uint64_t messages = 0;
  std::uint64_t bytes = 0;
};
// `backlog` is that of a topic or of one partition.
TopicLoad load_of(const auto& backlog) {
  return {backlog.messages,
          backlog.size_bytes - std::min(backlog.size_bytes, backlog.freeable_bytes)};
}

enum class TopicLimit : std::uint8_t { messages, bytes };
inline bool has_limits(const Topic& topic) {
  return topic.max_backlog_messages > 0 || topic.max_size_bytes > 0;
}
inline std::optional<TopicLimit> limit_reached(const Topic& topic, TopicLoad load) {
  const auto reached = [](std::uint64_t value, std::int64_t limit) {
    return limit > 0 && value >= static_cast<std::uint64_t>(limit);
  };
  if (reached(load.messages, topic.max_backlog_messages)) return TopicLimit::messages;
  if (reached(load.bytes, topic.max_size_bytes)) return TopicLimit::bytes;
  return std::nullopt;
}

struct BacklogSummary {
  std::vector<TopicBacklog> topics;
  std::map<std::string, std::string> unavailable_nodes;  // node id -> why it did not report
  bool has_all_consumers = false;  // also the members without partitions have reported
};

class Backlogs {
 public:
  virtual ~Backlogs() = default;
  // Returns one entry for each of `topics`, in the same order. Makes at most one call to each node,
  // waits for no log to open, needs no leader, and returns within 2 s. REQUIRES: `topics` is sorted
  // by name.
  virtual Task<BacklogSummary> summarize(std::vector<metastore::TopicRowPtr> topics) = 0;
  // Call before adding messages to a topic that has_limits(). Fails with busy and
  // reasons::kTopicFull while the topic is known to be full. Asks the owners again if `interval`
  // has passed, and waits at most a quarter of a second for them.
  virtual Task<Result<void>> admit(metastore::TopicRowPtr topic, Nanos interval) = 0;
};

}  // namespace narad::messages
