#pragma once
// Topic administration on top of a Proposer. These functions fill in the values that a proposer
// must supply (a random incarnation and the time, or the incarnation that it read), and convert
// refusals to errors.
#include <optional>
#include <string>

#include "internal/cluster/metastore/metastore.h"

namespace narad::metastore {

// All values are resolved, except min_in_sync.
struct TopicSpec {
  std::string name;
  std::uint32_t partitions = 0;
  std::int64_t retention_ms = 0;  // 0 = keep for ever
  std::int64_t visibility_timeout_ms = 0;
  std::int64_t max_in_flight_per_partition = 0;
  std::int64_t max_acked_ahead_per_partition = 0;
  std::string owner;                  // username or empty
  std::optional<std::string> schema;  // JSON Schema text, already compiled once
  bool strict_schema = false;         // SchemaVersion::strict
  RetryPatch retries = {};
  bool check_letter_case = false;        // see CreateTopic
  std::uint32_t replication_factor = 0;  // 0: one copy
  std::uint32_t min_in_sync = 0;         // 0: 2, or 1 with one copy
  std::int64_t local_retention_ms = 0;   // 0: not tiered
  std::vector<Annotation> annotations = {};
  bool paused = false;
  Ordering ordering = {};
};

struct TopicPatch {
  std::optional<std::int64_t> retention_ms;
  std::optional<std::int64_t> visibility_timeout_ms;
  std::optional<std::int64_t> max_in_flight_per_partition;
  std::optional<std::int64_t> max_acked_ahead_per_partition;
  std::optional<std::uint32_t> partitions;  // must exceed the current count
  RetryPatch retries = {};
  std::optional<std::uint32_t> min_in_sync = {};  // see UpdateTopic
  std::optional<std::uint32_t> replication_factor = {};
  std::optional<std::int64_t> local_retention_ms = {};
  AnnotationPatch annotations = {};
  std::optional<std::string> owner = {};
  std::optional<bool> paused = {};
  OrderingPatch ordering = {};
};

// Returns the command that creates the topic, with a random incarnation and the current time.
CreateTopic create_command(Env& env, TopicSpec spec);
// Returns the new topic. Errors: exists, invalid_argument, and those of Proposer::propose.
Task<Result<Topic>> create_topic(Env& env, Proposer& proposer, TopicSpec spec);
// Returns the changed topic. Errors: not_found, invalid_argument (the partition count does not
// grow), conflict.
Task<Result<Topic>> alter_topic(Proposer& proposer, std::string name, TopicPatch patch);
// Returns the incarnation that was deleted. Errors: not_found, conflict.
Task<Result<Incarnation>> delete_topic(Proposer& proposer, std::string name);
// Adds a schema version, whose number the caller computes as the newest plus one. Returns conflict
// if another version was added in the meantime, or if check_schema_room() fails.
Task<Result<void>> put_schema(Proposer& proposer, PutSchema version);

}  // namespace narad::metastore
