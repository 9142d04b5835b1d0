#pragma once
// Compiling topic schemas, a cache of the results, and validation of payloads. Both classes run on
// the node's event loop. Compiled schemas are immutable, so blocking jobs may use them.
//
// Clients decide what this work costs. So it is first tried on the loop with a budget of a few
// milliseconds. If that runs out, it is repeated in a blocking job, of which few run at a time.
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "pkg/async/event.h"
#include "pkg/async/task.h"
#include "pkg/async/turns.h"
#include "pkg/base/result.h"
#include "pkg/env/env.h"
#include "pkg/metrics/registry.h"

namespace narad::jsonschema {
class Schema;
}

namespace narad::schemas {

using SchemaPtr = std::shared_ptr<const jsonschema::Schema>;

// Compiles a schema version of `topic` that has been accepted, whatever that costs. Returns
// `internal` if it does not compile. Only for blocking jobs.
Result<SchemaPtr> compile_stored(const std::string& topic, const metastore::SchemaVersion& version);

class SchemaCache {
 public:
  // The cache drops the least recently used schemas beyond these limits, but never the newest.
  static constexpr std::size_t kSchemasMax = 4096;
  static constexpr std::uint64_t kBytesMax = 128 << 20;

  explicit SchemaCache(Env& env, std::uint64_t bytes_max = kBytesMax)
      : env_(env), bytes_max_(bytes_max), loading_(env), registering_(env) {}

  // Returns the compiled form of the topic's latest schema, or null if it is not in the cache.
  // REQUIRES: the topic has a schema.
  SchemaPtr find(const metastore::TopicRow& row);
  // The same, but compiles the schema if necessary. Returns `internal` if it does not compile:
  // messages cannot be validated then, so none are accepted.
  Task<Result<SchemaPtr>> load(metastore::TopicRowPtr row);

  // Compiles the schema of a request. Returns invalid_argument ("invalid schema: …"). A schema that
  // `is_stored` already is exempt from the limits on cost, which an earlier release may not have
  // had. The result stays alive until the next call, so that load() need not compile it again.
  Task<Result<SchemaPtr>> compile_new(std::string text, bool strict, bool is_stored);
  // Waits until no other new schema is being compiled or compared.
  Task<Mutex::Guard> take_registration_turn() { return registering_.lock(); }

 private:
  struct Entry {
    std::weak_ptr<const metastore::SchemaVersion> version;  // expires when its topics are deleted
    SchemaPtr schema;
    std::uint64_t used_at = 0;  // a value of uses_
  };
  void keep(const metastore::TopicRow& row, SchemaPtr schema);

  Env& env_;
  const std::uint64_t bytes_max_;
  // Separate, so that requests with new schemas cannot delay the first produce to a topic.
  Mutex loading_;
  Mutex registering_;
  std::unordered_map<const metastore::SchemaVersion*, Entry> compiled_;
  std::uint64_t uses_ = 0;
  SchemaPtr newest_;  // the last result of compile_new()
};

struct InvalidPayload {
  std::size_t index = 0;  // counted from 0
  Error error;            // invalid_argument: "schema violation …"
};

// Validates the payloads of produce requests, and records the narad_schema_* metrics.
class PayloadValidator {
 public:
  // The payloads of one request may take this many steps, and more for each of their bytes.
  static constexpr std::uint64_t kRequestStepsMin = 20'000'000;
  static constexpr std::uint64_t kRequestStepsPerByte = 16;

  // REQUIRES: declare_narad_metrics(registry) was called. All arguments outlive this object.
  PayloadValidator(Env& env, metrics::Registry& registry, SchemaCache& schemas);

  // Returns the first payload that the topic's latest schema rejects, if any. Fails with too_large
  // if the payloads together need too many steps, and with the errors of SchemaCache::load().
  // REQUIRES: the topic has a schema, and `owner` owns the bytes of `payloads`.
  Task<Result<std::optional<InvalidPayload>>> validate(metastore::TopicRowPtr row,
                                                       std::vector<std::string_view> payloads,
                                                       std::shared_ptr<const void> owner);

 private:
  Env& env_;
  metrics::Registry& registry_;
  SchemaCache& schemas_;
  Turns turns_;
  metrics::Histogram& seconds_;
  metrics::Gauge& in_flight_;
};

}  // namespace narad::schemas
