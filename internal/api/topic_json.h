#pragma once
// JSON request and response bodies of the topic routes. Pure functions. Every *_body() result ends
// with a newline.
#include <optional>
#include <string>
#include <vector>

#include "internal/api/broker.h"
#include "internal/api/options.h"

namespace narad::api {

// Returns the topic object, `{"name":…}`.
std::string topic_body(const Topic& topic);
// Returns the topic object with `partition_stats` added.
std::string topic_body(const Topic& topic, const std::vector<PartitionStat>& stats);
// Returns {"next_page_token":…,"topics":[…]}.
std::string topic_list_body(const std::vector<metastore::TopicRowPtr>& rows,
                            std::string_view next_page_token);

// A create request as the client sent it. Permissions are checked on it before its values are
// validated.
struct NewTopic {
  std::string name;
  std::int64_t partitions = 0, retention_ms = 0, visibility_timeout_ms = 0;
  std::int64_t max_in_flight_per_partition = 0, max_acked_ahead_per_partition = 0;
  std::optional<std::string> schema;
  std::string parent;
  std::optional<std::int64_t> fanout_delay_ms;
};
Result<NewTopic> read_create(std::string body);
// Validates the request and fills in the defaults. Does not compile the schema. Returns
// invalid_argument for the first problem, checking in this order: name, parent, fan-out delay,
// partitions, retention, visibility timeout, per-partition limits.
Result<metastore::TopicSpec> resolve_create(NewTopic body, const Options& options);

// A topic change, split into the three steps in which it is applied. A step that was not requested
// is empty.
struct TopicChange {
  metastore::TopicPatch settings;  // retention, visibility, caps
  metastore::TopicPatch growth;    // partitions
  std::optional<std::string> schema;
  bool has_settings() const;
};
// Parses and validates a change request. Returns invalid_argument if a value is invalid or the
// request changes nothing.
Result<TopicChange> parse_change(std::string body, const Options& options);

}  // namespace narad::api
