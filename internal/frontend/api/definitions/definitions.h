#pragma once
// The file of `narad cluster export` and `narad cluster import`. Pure.
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/topics.h"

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

// The result depends on nothing that differs between two clusters with the same definitions.
std::string encode_definitions(const metastore::State& state, bool with_secrets);
// Accepts comments and trailing commas. Returns invalid_argument with a line and a column.
Result<Definitions> decode_definitions(std::string_view text);

}  // namespace narad::api
