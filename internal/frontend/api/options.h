#pragma once
// The API's fixed limits and its configurable options. The options are set once, at startup.
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "internal/core/model/messages/message.h"
#include "internal/core/model/topics/topic.h"
#include "pkg/base/result.h"
#include "pkg/base/text.h"

namespace narad::messages {
class Backlogs;
class Consumers;
class Queues;
}  // namespace narad::messages
namespace narad::operations {
class Disks;
class Store;
class Replicas;
}  // namespace narad::operations

namespace narad::api {

inline constexpr std::uint32_t kBatchRecordsMax = 10'000;
inline constexpr std::uint32_t kConsumeMax = 1'000;   // messages per response
inline constexpr std::size_t kSettleMax = 1'000;      // handles per ack:batch request
inline constexpr std::size_t kMovesShownMax = 1'000;  // ended moves per response

struct Options {
  std::uint32_t default_partitions = 3;
  std::uint32_t max_partitions = 108;
  std::int64_t default_retention_ms = 0;  // 0 = keep for ever
  std::int64_t default_visibility_timeout_ms = kVisibilityTimeoutMillis;
  std::int64_t default_max_in_flight = 1024;
  std::int64_t default_max_acked_ahead = 100'000'000;
  std::uint32_t default_replication_factor = 1;
  Nanos max_consume_wait = std::chrono::seconds(10);  // 0: kWaitCeiling
  std::uint64_t max_batch_bytes = std::uint64_t{16} << 20;
  std::uint64_t response_bytes_max = std::uint64_t{256} << 20;  // total for all unsent responses
  std::uint64_t schema_cache_bytes = std::uint64_t{128} << 20;
  std::uint64_t decompressed_bytes_max = std::uint64_t{256} << 20;  // total for all request bodies
  std::vector<std::string> trusted_origins;  // exempt from the checks in browser_guard.h
  bool local_hosts_only = false;             // apply check_host(), for a development broker
  bool metrics_on_api_port = true;           // false if /metrics has a listener of its own
  bool metrics_unauthenticated = false;      // /metrics needs no login
  // Limits for each user, or for each client address if security is off. 0: no limit.
  std::uint32_t max_consumes_in_flight = 0;
  std::uint32_t max_produces_in_flight = 0;
  operations::Disks* disks = nullptr;        // outlives the Api; null: the disk routes respond 503
  messages::Backlogs* backlogs = nullptr;    // outlives the Api; null: /v1/backlog responds 503
  operations::Store* store = nullptr;        // outlives the Api; null: the store routes respond 503
  operations::Replicas* replicas = nullptr;  // outlives the Api; null on a node without peers
  messages::Queues* queues =
      nullptr;  // outlives the Api; null: peeks, purges and redrives respond 503
  messages::Consumers* consumers = nullptr;  // outlives the Api; null: their list responds 503
  bool has_store = false;                    // tiering.store is set
  std::function<std::string()> answer_proxy = {};  // see broker::Drain; may be empty
  std::function<bool()> lacks_leader = {};  // for longer than an election takes; may be empty
  // sqs::check_imported_attribute(); null: an import stores every attribute
  Result<void> (*check_queue_attribute)(const Topic&, const std::string& name,
                                        const std::string& value) = nullptr;
};

inline constexpr Nanos kWaitCeiling = std::chrono::seconds(30);

}  // namespace narad::api
