#pragma once
// The file of `narad cluster export` and `narad cluster import`. Pure.
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/cluster/metastore/topics.h"
#include "internal/frontend/api/options.h"

namespace narad::api {

// What the file leaves out is unset, and is not changed by an import.
struct TopicDefinition {
  std::string where;  // "line 4"
  std::string name = {};
  metastore::TopicPatch settings = {};
  std::vector<metastore::SchemaVersion> schemas = {};  // oldest first, compacted
  std::string parent = {};
  std::int64_t fanout_delay_ms = 0;
  bool replica = false;
  std::vector<std::string> notes = {};  // on what was taken out of it
};

struct UserDefinition {
  std::string where;
  std::string username = {};
  std::optional<std::vector<Grant>> grants = {};
  std::string password_hash = {};
  std::vector<AccessKey> access_keys = {};
};

struct Definitions {
  std::vector<TopicDefinition> topics;
  std::vector<UserDefinition> users;
};

// Returns the topic with the settings that a file gives it: a min_in_sync that is still pending,
// and no dead-letter topic that was deleted.
Topic as_defined(Topic topic);
// The result depends on nothing that differs between two clusters with the same definitions.
// Leaves out the SQS attributes that fail `check`, such as a redrive policy that is out of date.
std::string encode_definitions(const metastore::State& state, bool with_secrets,
                               decltype(Options::check_queue_attribute) check);
// Accepts comments and trailing commas. Returns invalid_argument with a line and a column. Until
// the whole file is known to be valid, only one entry at a time is in memory.
Result<Definitions> decode_definitions(std::string_view text);

}  // namespace narad::api
