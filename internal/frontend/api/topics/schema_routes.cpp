#include "internal/frontend/api/topics/schema_routes.h"

#include "internal/cluster/metastore/rules/fanout_rules.h"
#include "internal/frontend/api/status.h"
#include "pkg/base/text.h"
#include "pkg/json/text.h"
#include "pkg/json/writer.h"
#include "pkg/jsonschema/schema.h"

namespace narad::api {
namespace {

using EarlyResponse = std::optional<http::Response>;

constexpr int kSchemaTries = 3;

// A version may have been stored with its white space.
bool is_current(const metastore::TopicRow* row, const std::string& compacted) {
  return row != nullptr && row->schema() != nullptr &&
         json::compact(row->schema()->text).value_or("") == compacted;
}

Result<void> check_base_version(const metastore::TopicRow& row, const NewSchema& schema) {
  const std::size_t current = row.schemas.size();
  if (!schema.base_version || std::cmp_equal(*schema.base_version, current)) return ok();
  return Error(
      Errc::conflict,
      cat("schema_base_version is ", *schema.base_version, ", but the schema of ", row.topic.name,
          " is at version ", current, ": read the current schema and apply the change to it"));
}

// Returns whether `schema` differs from the topic's latest version, or an error if it may not
// follow it. `previous` is that version's compiled form, or null. Pure. REQUIRES: the topic has a
// schema.
Result<bool> is_compatible_change(const metastore::TopicRow& row, schemas::SchemaPtr previous,
                                  const NewSchema& schema) {
  const metastore::SchemaVersion& latest = *row.schema();
  if (previous == nullptr) {
    NARAD_TRY(previous, schemas::compile_stored(row.topic.name, latest));
  }
  schemas::SchemaPtr next = schema.compiled.lock();
  if (next == nullptr) {
    const metastore::SchemaVersion version{latest.version + 1, schema.text, {}, schema.strict};
    NARAD_TRY(next, schemas::compile_stored(row.topic.name, version));
  }
  if (jsonschema::same_but_for_annotations(*previous, *next)) return false;
  if (!schema.strict) {  // an export may have lenient versions
    NARAD_TRY(jsonschema::check_evolution(latest.text, schema.text));
  } else if (auto widened = jsonschema::check_widening(*previous, *next); !widened) {
    return widened.error();
  }
  return true;
}

std::string history_body(const metastore::TopicRow& row) {
  json::Writer w;
  w.begin_object().member("topic", row.topic.name).member("version", row.schemas.size());
  w.key("versions").begin_array();
  for (const auto& version : row.schemas) {
    w.begin_object().member("version", version->version);
    // A version may have been stored with its white space.
    w.key("schema").raw(json::compact(version->text).value_or("null"));
    if (version->strict) w.member("strict", true);
    w.end_object();
  }
  w.end_array().end_object();
  return w.take() + '\n';
}

}  // namespace

Task<Result<NewSchema>> read_schema(Context& context, const http::Request& request,
                                    const std::string& topic, const std::string& text,
                                    std::optional<std::int64_t> base_version) {
  if (base_version.value_or(0) < 0) {
    co_return Error(Errc::invalid_argument, "schema_base_version must not be negative");
  }
  // The parameter is retired, and has no effect.
  const std::string asked = http::Query(request.query()).first("strict_schema").value_or("false");
  if (asked != "true" && asked != "false")
    co_return Error(Errc::invalid_argument, "strict_schema must be true or false");
  std::string compacted = json::compact(text).value_or(text);
  const metastore::TopicRowPtr row = context.broker.view()->topics.get(topic);
  const bool is_stored = is_current(row.get(), compacted);
  const auto compiled = co_await context.schemas.compile_new(compacted, true, is_stored);
  // No later version could narrow a schema that accepts everything by mistake.
  if (compiled && !is_stored) {
    NARAD_CO_TRY(jsonschema::check_effect(*compiled.value()));
  }
  if (compiled) co_return NewSchema{std::move(compacted), true, compiled.value(), base_version};
  if (!is_stored || row->schema()->strict) co_return compiled.error();
  co_return NewSchema{std::move(compacted), false, {}, base_version};
}

Task<EarlyResponse> prepare_first_schema(Context& context, const http::Request& request,
                                         metastore::TopicSpec& spec) {
  constexpr std::string_view kOp = "create topic";
  if (!spec.schema) co_return std::nullopt;
  auto schema = co_await read_schema(context, request, spec.name, *spec.schema);
  if (!schema) co_return fail(context.env.log, kOp, schema.error());
  const metastore::ViewPtr view = context.broker.view();
  if (!view->topics.contains(spec.name)) {
    const auto fits = metastore::check_schema_room(*view, nullptr, schema.value().text.size());
    if (!fits) co_return fail(context.env.log, kOp, fits.error());
  }
  spec.schema = std::move(schema.value().text);
  spec.strict_schema = schema.value().strict;
  co_return std::nullopt;
}

Task<EarlyResponse> check_schema_preconditions(Context& context, const Call& call,
                                               const std::string& topic, const NewSchema& schema) {
  constexpr std::string_view kOp = "alter topic";
  // A stale view could take a changed schema for the current one, and answer without a write.
  const Result<void> current = co_await context.broker.catch_up();
  if (!current) co_return fail_write(context, call, kOp, current.error());
  const metastore::TopicRowPtr row = context.broker.view()->topics.get(topic);
  const Result<void> based = row != nullptr ? check_base_version(*row, schema) : no_such_topic();
  if (!based) co_return fail(context.env.log, kOp, based.error());
  co_return std::nullopt;
}

Task<Result<bool>> compare_schema(Context& context, metastore::TopicRowPtr row, NewSchema schema) {
  const Mutex::Guard turn = co_await context.schemas.take_registration_turn();
  auto job = [row, previous = context.schemas.find(*row), schema = std::move(schema)] {
    return is_compatible_change(*row, previous, schema);
  };
  co_return co_await blocking(context.env, "schema comparison", std::move(job));
}

Task<Result<bool>> check_next_schema(Context& context, metastore::TopicRowPtr row,
                                     NewSchema schema) {
  if (row == nullptr) co_return no_such_topic();
  if (row->topic.role == TopicRole::child) {
    co_return Error(Errc::conflict,
                    "cannot change the schema of a child topic: it uses its parent's schema");
  }
  NARAD_CO_TRY(check_base_version(*row, schema));
  if (is_current(row.get(), schema.text)) co_return false;
  if (!schema.strict) {
    co_return Error(Errc::conflict,
                    cat("the schema of ", row->topic.name,
                        " has just changed: read the current schema and apply the change to it"));
  }
  if (row->schema() != nullptr) {
    NARAD_CO_TRY(const bool changed, co_await compare_schema(context, row, schema));
    if (!changed) co_return false;
  }
  NARAD_CO_TRY(metastore::check_schema_room(*context.broker.view(), row.get(), schema.text.size()));
  co_return true;
}

Task<Result<void>> add_schema(Context& context, std::string topic, NewSchema schema) {
  for (int attempt = 1;; ++attempt) {
    const metastore::TopicRowPtr row = context.broker.view()->topics.get(topic);
    NARAD_CO_TRY(const bool is_new, co_await check_next_schema(context, row, schema));
    if (!is_new) co_return ok();
    metastore::PutSchema next{topic, row->topic.incarnation,
                              static_cast<std::uint32_t>(row->schemas.size() + 1), schema.text,
                              schema.strict};
    Result<void> added = co_await context.broker.put_schema(std::move(next));
    if (added || added.error().code() != Errc::conflict || attempt == kSchemaTries) {
      co_return added;
    }
  }
}

Task<http::Response> get_schema(Context& context, http::Request request) {
  const std::string name(request.match.param("topic"));
  // The topic may have just been created through another node.
  if (!context.broker.view()->topics.contains(name)) (void)co_await context.broker.catch_up();
  const metastore::TopicRowPtr row = context.broker.view()->topics.get(name);
  if (row == nullptr) co_return topic_not_found_response();
  if (auto denied = check_read(call_of(request).caller, row->topic)) {
    co_return std::move(*denied);
  }
  co_return http::json_response(200, history_body(*row));
}

}  // namespace narad::api
