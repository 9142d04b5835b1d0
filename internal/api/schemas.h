#pragma once
// Compilation of topic schemas, validation of messages against them, and a cache of each topic's
// latest compiled schema. The cache runs on the node's event loop. Compiled schemas are immutable,
// so blocking jobs may use them.
#include <memory>
#include <string>
#include <unordered_map>

#include "internal/metastore/state.h"
#include "pkg/base/result.h"

namespace narad::jsonschema {
class Schema;
}

namespace narad::api {

using SchemaPtr = std::shared_ptr<const jsonschema::Schema>;

// Compiles a JSON Schema. Returns invalid_argument ("invalid schema: …") unless `text` is a valid
// schema, which is an object or a boolean.
Result<SchemaPtr> compile_schema(std::string_view text);

// Validates a message. Returns invalid_argument with the location of the violation, or with the
// syntax error if the message is not JSON. Pure; takes up to 50 ms for the largest message.
Result<void> check_message(const jsonschema::Schema& schema, const std::string& message);

class SchemaCache {
 public:
  // Returns the compiled form of the topic's latest schema, or null if it has none. Returns
  // `internal` if the stored schema does not compile: messages cannot be validated then, so none
  // are accepted.
  Result<SchemaPtr> get(const metastore::TopicRow& row);
  std::size_t size() const { return compiled_.size(); }

 private:
  struct Entry {
    Incarnation incarnation{0};
    std::uint32_t version = 0;
    SchemaPtr schema;
  };
  // Keyed by topic name. A different schema version or topic incarnation replaces the entry. The
  // cache is cleared when it would exceed kTopicsMax entries.
  static constexpr std::size_t kTopicsMax = 4096;
  std::unordered_map<std::string, Entry> compiled_;
};

}  // namespace narad::api
