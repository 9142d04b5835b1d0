#include "internal/api/topics/schemas.h"

#include "internal/api/http_metrics.h"
#include "pkg/base/text.h"
#include "pkg/jsonschema/schema.h"

namespace narad::api {
namespace {

// Up to this size, the payloads of a request are validated on the event loop.
constexpr std::size_t kValidateInlineBytesMax = 32 << 10;

struct Rejected {
  std::size_t index;
  jsonschema::Rejection why;
};

std::optional<Rejected> first_rejected(const jsonschema::Schema& schema,
                                       const std::vector<std::string_view>& payloads) {
  for (std::size_t i = 0; i < payloads.size(); ++i) {
    if (auto why = schema.rejection(std::string(payloads[i]))) return Rejected{i, std::move(*why)};
  }
  return std::nullopt;
}

}  // namespace

Result<SchemaPtr> compile_stored(const std::string& topic,
                                 const metastore::SchemaVersion& version) {
  using jsonschema::Mode;
  auto schema =
      jsonschema::Schema::compile(version.text, version.strict ? Mode::strict : Mode::lenient);
  if (!schema) {
    return Error(Errc::internal, cat("version ", version.version, " of the schema of topic ", topic,
                                     " does not compile: ", schema.error().text()));
  }
  return std::make_shared<const jsonschema::Schema>(std::move(schema.value()));
}

Result<SchemaPtr> SchemaCache::get(const metastore::TopicRow& row) {
  const metastore::SchemaVersion* latest = row.schema();
  if (latest == nullptr) return SchemaPtr();
  const auto at = compiled_.find(row.topic.name);
  if (at != compiled_.end() && at->second.incarnation == row.topic.incarnation &&
      at->second.version == latest->version) {
    return at->second.schema;
  }
  NARAD_TRY(SchemaPtr schema, compile_stored(row.topic.name, *latest));
  if (at == compiled_.end() && compiled_.size() >= kTopicsMax) compiled_.clear();
  compiled_.insert_or_assign(row.topic.name, Entry{row.topic.incarnation, latest->version, schema});
  return schema;
}

PayloadValidator::PayloadValidator(Env& env, metrics::Registry& registry)
    : env_(env),
      registry_(registry),
      seconds_(registry.histogram("narad_schema_validation_seconds")),
      in_flight_(registry.gauge("narad_schema_validations_in_flight")) {}

Task<std::optional<InvalidPayload>> PayloadValidator::validate(
    SchemaPtr schema, std::vector<std::string_view> payloads, std::shared_ptr<const void> owner) {
  const HttpMetrics::InFlight counted(in_flight_);
  const Nanos began = env_.clock.mono();
  std::size_t bytes = 0;
  for (const std::string_view payload : payloads) bytes += payload.size();
  std::optional<Rejected> rejected;
  if (bytes <= kValidateInlineBytesMax) {
    rejected = first_rejected(*schema, payloads);
  } else {
    auto job = [schema, payloads = std::move(payloads), owner = std::move(owner)] {
      return first_rejected(*schema, payloads);
    };
    rejected = co_await blocking(env_, "schema check", std::move(job));
  }
  seconds_.observe(std::chrono::duration<double>(env_.clock.mono() - began).count());
  if (!rejected) co_return std::nullopt;
  const auto& [reason, error] = rejected->why;
  registry_.counter("narad_schema_rejections_total", {std::string(to_string(reason))}).add();
  const bool has_context = error.text().starts_with("schema violation");
  co_return InvalidPayload{rejected->index,
                           has_context ? error : error.with_context("schema violation")};
}

}  // namespace narad::api
