#pragma once
// The bodies of POST /peer/v1/backlog, with which a node asks another for the backlog of its
// partitions in a range of topics, and the answer to POST /peer/v1/consumers. They are JSON.
// Decoders return invalid_argument. Pure.
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/disks/disk_share.h"
#include "internal/core/model/disks/held_space.h"
#include "internal/core/model/queues/consumer.h"
#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad::wire {

// The most topics in one report. A page of the topic list has at most half as many, which leaves
// room for topics that only the responding node knows yet.
inline constexpr std::size_t kBacklogTopicsMax = 2000;

// Selects the topics whose names are in [first, last].
struct BacklogQuery {
  std::string first;
  std::string last;
  friend bool operator==(const BacklogQuery&, const BacklogQuery&) = default;
};

struct PartitionBacklog {
  PartitionId partition{0};
  std::uint64_t messages = 0;  // retained and not acked, including those in flight
  std::uint64_t in_flight = 0;
  std::uint64_t size_bytes = 0;
  std::uint64_t oldest_age_ms = 0;  // by the owner's clock; 0 if there are no messages
  std::uint64_t delayed = 0;        // the rest are left out of the JSON while they are 0
  std::uint64_t exhausted = 0;
  std::uint64_t stored_for_ms = 0;    // since the commit of that oldest message
  bool at_ack_limit = false;          // max_acked_ahead_per_partition holds back ready messages
  std::uint64_t produced_per_ks = 0;  // in 1,000 seconds, at the current rate
  std::uint64_t settled_per_ks = 0;
  std::uint64_t ready_age_ms = 0;  // of the oldest ready message
  std::uint64_t behind_key = 0;
  std::uint64_t finished_bytes = 0;  // the part of `size_bytes` that settled messages take
  std::uint64_t freeable_bytes = 0;  // the part of that which does not count against a size limit
  HeldSpace held = {};
  Growth growth = {};
  std::uint64_t failed_per_ks = 0;  // nacks, rejects and expiries
  std::uint64_t dead_lettered_per_ks = 0;
  friend bool operator==(const PartitionBacklog&, const PartitionBacklog&) = default;
};

// The records of one partition of a parent that have not been copied to a child.
struct Uncopied {
  PartitionId partition{0};
  std::uint64_t messages = 0;
  friend bool operator==(const Uncopied&, const Uncopied&) = default;
};

struct TopicBacklog {
  std::string topic;
  Incarnation incarnation{0};
  std::vector<PartitionBacklog> partitions;   // those that the node owns and has figures for
  std::vector<std::uint32_t> consumers = {};  // hashes of those that have polled this node
  std::vector<Uncopied> in_parent = {};       // for the parent's partitions that the node owns
  // Those that have no figures, with only the finished work that they hold.
  std::vector<PartitionBacklog> uncounted = {};
  friend bool operator==(const TopicBacklog&, const TopicBacklog&) = default;
};

struct BacklogReport {
  std::vector<TopicBacklog> topics;
  friend bool operator==(const BacklogReport&, const BacklogReport&) = default;
};

struct ConsumerReport {
  std::vector<SeenConsumer> consumers;
  bool truncated = false;
  std::vector<std::uint32_t> counted = {};  // the partitions whose holders it includes
  friend bool operator==(const ConsumerReport&, const ConsumerReport&) = default;
};

std::string encode(const ConsumerReport& m);
Result<ConsumerReport> decode_consumer_report(std::string_view body);
std::string encode(const BacklogQuery& m);
Result<BacklogQuery> decode_backlog_query(std::string_view body);
std::string encode(const BacklogReport& m);
Result<BacklogReport> decode_backlog_report(std::string_view body);

}  // namespace narad::wire
