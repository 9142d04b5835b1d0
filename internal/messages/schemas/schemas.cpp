#include "internal/messages/schemas/schemas.h"

#include <algorithm>

#include "pkg/base/text.h"
#include "pkg/jsonschema/schema.h"

namespace narad::schemas {
namespace {

using jsonschema::Budget;

// What one request may spend on the event loop, on compiling and on validating.
constexpr std::uint64_t kInlineStepsMax = 100'000;
constexpr std::size_t kValidateInlineBytesMax = 32 << 10;
// After this many steps and bytes, a job starts no further payload, so that other requests get a
// turn.
constexpr std::uint64_t kTurnWorkMax = 2'000'000;

jsonschema::Mode schema_mode(bool strict) {
  return strict ? jsonschema::Mode::strict : jsonschema::Mode::lenient;
}

Result<SchemaPtr> share_schema(Result<jsonschema::Schema> compiled) {
  NARAD_TRY(jsonschema::Schema schema, std::move(compiled));
  return std::make_shared<const jsonschema::Schema>(std::move(schema));
}

Result<SchemaPtr> compile_version(const std::string& topic, const metastore::SchemaVersion& version,
                                  Budget& budget) {
  auto schema = share_schema(
      jsonschema::Schema::compile_accepted(version.text, schema_mode(version.strict), budget));
  if (schema) return schema;
  return Error(Errc::internal, cat("version ", version.version, " of the schema of topic ", topic,
                                   " does not compile: ", schema.error().text()));
}

// The validation of one request, which proceeds in parts.
struct Validation {
  SchemaPtr schema;
  std::vector<std::string_view> payloads;
  std::shared_ptr<const void> owner;
  std::size_t next = 0;                              // the payloads before this one are valid
  std::optional<jsonschema::Rejection> rejection{};  // of payloads[next]

  bool decided() const { return rejection || next == payloads.size(); }

  // Continues until the request is decided, `budget` is exhausted, or the turn is over.
  void proceed(Budget& budget) {
    const std::uint64_t steps_before = budget.steps();
    for (std::uint64_t bytes = 0;
         next < payloads.size() && budget.steps() - steps_before + bytes < kTurnWorkMax; ++next) {
      bytes += payloads[next].size();
      auto why = schema->rejection(std::string(payloads[next]), budget);
      if (budget.exhausted()) return;
      rejection = std::move(why);
      if (rejection) return;
    }
  }
};

}  // namespace

Result<SchemaPtr> compile_stored(const std::string& topic,
                                 const metastore::SchemaVersion& version) {
  Budget unlimited;
  return compile_version(topic, version, unlimited);
}

SchemaPtr SchemaCache::find(const metastore::TopicRow& row) {
  const auto at = compiled_.find(row.schema());
  if (at == compiled_.end() || at->second.version.expired()) return nullptr;
  at->second.used_at = ++uses_;
  return at->second.schema;
}

Task<Result<SchemaPtr>> SchemaCache::load(metastore::TopicRowPtr row) {
  if (SchemaPtr cached = find(*row)) co_return cached;
  const metastore::SchemaVersion& version = *row->schema();
  Budget budget = Budget::cautious(kInlineStepsMax);
  const bool is_newest =
      newest_ != nullptr && newest_->is_compiled_from(version.text, schema_mode(version.strict));
  Result<SchemaPtr> schema =
      is_newest ? Result<SchemaPtr>(newest_) : compile_version(row->topic.name, version, budget);
  Mutex::Guard turn;
  if (budget.exhausted()) {
    turn = co_await loading_.lock();
    if (SchemaPtr cached = find(*row)) co_return cached;
    auto job = [row] { return compile_stored(row->topic.name, *row->schema()); };
    schema = co_await blocking(env_, "schema load", std::move(job));
  }
  if (schema) keep(*row, schema.value());
  co_return schema;
}

void SchemaCache::keep(const metastore::TopicRow& row, SchemaPtr schema) {
  for (const auto& version : row.schemas) compiled_.erase(version.get());
  std::erase_if(compiled_, [](const auto& entry) { return entry.second.version.expired(); });
  std::uint64_t bytes = schema->memory_bytes();
  for (const auto& [version, entry] : compiled_) bytes += entry.schema->memory_bytes();
  while (!compiled_.empty() && (bytes > bytes_max_ || compiled_.size() >= kSchemasMax)) {
    const auto oldest = std::ranges::min_element(
        compiled_, {}, [](const auto& entry) { return entry.second.used_at; });
    bytes -= oldest->second.schema->memory_bytes();
    compiled_.erase(oldest);
  }
  compiled_.emplace(row.schema(), Entry{row.schemas.back(), std::move(schema), ++uses_});
}

Task<Result<SchemaPtr>> SchemaCache::compile_new(std::string text, bool strict, bool is_stored) {
  using jsonschema::Schema;
  const jsonschema::Mode mode = schema_mode(strict);
  Budget budget = Budget::cautious(kInlineStepsMax);
  Result<SchemaPtr> schema = share_schema(Schema::compile(text, mode, budget));
  if (budget.exhausted()) {
    const Mutex::Guard turn = co_await registering_.lock();
    auto job = [text = std::move(text), mode, is_stored, previous = std::move(newest_)]() mutable {
      previous.reset();  // freeing a large schema takes time too
      Budget unlimited;
      return share_schema(is_stored ? Schema::compile(std::move(text), mode, unlimited)
                                    : Schema::compile(std::move(text), mode));
    };
    schema = co_await blocking(env_, "schema compilation", std::move(job));
  }
  if (schema) newest_ = schema.value();
  co_return schema;
}

PayloadValidator::PayloadValidator(Env& env, metrics::Registry& registry, SchemaCache& schemas)
    : env_(env),
      registry_(registry),
      schemas_(schemas),
      turns_(env),
      seconds_(registry.histogram("narad_schema_validation_seconds")),
      in_flight_(registry.gauge("narad_schema_validations_in_flight")) {}

Task<Result<std::optional<InvalidPayload>>> PayloadValidator::validate(
    metastore::TopicRowPtr row, std::vector<std::string_view> payloads,
    std::shared_ptr<const void> owner) {
  const metrics::InFlight counted(in_flight_);
  const Nanos began = env_.clock.mono();
  Validation work{schemas_.find(*row), std::move(payloads), std::move(owner)};
  if (work.schema == nullptr) {
    NARAD_CO_TRY(work.schema, co_await schemas_.load(row));
  }
  std::size_t bytes = 0;
  for (const std::string_view payload : work.payloads) bytes += payload.size();
  if (bytes <= kValidateInlineBytesMax) {
    Budget on_loop = Budget::cautious(kInlineStepsMax);
    work.proceed(on_loop);
  }
  Budget budget(kRequestStepsMin + kRequestStepsPerByte * bytes);
  while (!work.decided() && !budget.exhausted()) {
    const Mutex::Guard turn = co_await turns_.take();
    auto job = [part = std::move(work), budget]() mutable {
      part.proceed(budget);
      return std::pair(std::move(part), budget);
    };
    auto done = co_await blocking(env_, "schema check", std::move(job));
    work = std::move(done.first);
    budget = done.second;
  }
  seconds_.observe(std::chrono::duration<double>(env_.clock.mono() - began).count());
  if (!work.rejection && !budget.exhausted()) co_return std::optional<InvalidPayload>();
  const auto reason = work.rejection ? work.rejection->reason : jsonschema::Reason::too_complex;
  registry_.counter("narad_schema_rejections_total", {std::string(to_string(reason))}).add();
  if (!work.rejection) {
    // This names no message, so that a client does not discard one that is valid.
    co_return Error(Errc::too_large,
                    cat("the batch needs more than ", budget.steps_max(),
                        " steps against the topic's schema; send fewer messages at a time"));
  }
  const Error& error = work.rejection->error;
  const bool has_context =
      reason == jsonschema::Reason::invalid || reason == jsonschema::Reason::too_complex;
  co_return std::optional(
      InvalidPayload{work.next, has_context ? error : error.with_context("schema violation")});
}

}  // namespace narad::schemas
