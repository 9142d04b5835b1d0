#pragma once
// Validation of payloads against topic schemas, and a cache of each topic's latest compiled schema.
// Both classes run on the node's event loop. Compiled schemas are immutable, so blocking jobs may
// use them.
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "internal/metastore/state.h"
#include "pkg/async/task.h"
#include "pkg/base/result.h"
#include "pkg/env/env.h"
#include "pkg/metrics/registry.h"

namespace narad::jsonschema {
class Schema;
}

namespace narad::api {

using SchemaPtr = std::shared_ptr<const jsonschema::Schema>;

// Compiles a stored schema version of `topic`. Returns `internal` if it does not compile.
Result<SchemaPtr> compile_stored(const std::string& topic, const metastore::SchemaVersion& version);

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

struct InvalidPayload {
  std::size_t index = 0;  // counted from 0
  Error error;            // invalid_argument: "schema violation …"
};

// Validates the payloads of produce requests, and records the narad_schema_* metrics.
class PayloadValidator {
 public:
  // REQUIRES: declare_narad_metrics(registry) was called. Both arguments outlive this object.
  PayloadValidator(Env& env, metrics::Registry& registry);

  // Returns the first payload that the schema rejects, if any. Small requests are validated on the
  // event loop, and others in a blocking job, which keeps `owner` alive. REQUIRES: `schema` is not
  // null, and `owner` owns the bytes of `payloads`.
  Task<std::optional<InvalidPayload>> validate(SchemaPtr schema,
                                               std::vector<std::string_view> payloads,
                                               std::shared_ptr<const void> owner);

 private:
  Env& env_;
  metrics::Registry& registry_;
  metrics::Histogram& seconds_;
  metrics::Gauge& in_flight_;
};

}  // namespace narad::api
