// Handlers for produce, singly and in batches.
#include <algorithm>
#include <array>
#include <charconv>

#include "internal/api/messages/batch.h"
#include "internal/api/messages/new_messages.h"
#include "internal/api/query_fields.h"
#include "internal/api/routes.h"
#include "internal/api/status.h"
#include "pkg/base/text.h"

namespace narad::api {
namespace {

using Records = std::vector<BatchRecord>;

// A batch larger than this is parsed in a blocking job instead of on the loop.
constexpr std::size_t kParseInlineBytesMax = 1 << 20;

// Generates a key for a message without one: "key-1", "key-2", … "key-a", from a per-process
// counter in base 36.
std::string next_key(Context& context) {
  std::array<char, 20> key{'k', 'e', 'y', '-'};
  auto [end, ec] =
      std::to_chars(key.data() + 4, key.data() + key.size(), ++context.generated_keys, 36);
  return {key.data(), end};
}

// Returns the topic's partitions in turn. The first is chosen at random, so that nodes do not all
// begin with the same one.
PartitionId next_partition(Context& context, const Topic& topic) {
  auto& turns = context.keyless_turns;
  auto turn = turns.find(topic.incarnation);
  if (turn == turns.end()) {
    // Forget the counters once most of them belong to deleted topics.
    if (turns.size() > 2 * context.broker.view()->topics.size()) turns.clear();
    turn = turns.emplace(topic.incarnation, context.env.random.next() % topic.partitions).first;
  }
  return PartitionId(static_cast<std::uint32_t>(turn->second++ % topic.partitions));
}

KeyRule key_rule_of(const Context& context, const http::Request& request) {
  return uses_contract_3(context, request) ? KeyRule::exact : KeyRule::text;
}

// The topic's row, looked up once per request.
struct Destination {
  metastore::TopicRowPtr row;
  // Whether all members support KeyRule::exact. An older owner refuses to commit a message without
  // a key, and an older node gives consumers U+FFFD for the bytes of a key that are not UTF-8.
  bool exact_keys = false;
};

// The API reports a missing topic (404) before a conflict (409) and before any other error that
// depends on the topic.
Result<Destination> find_destination(Context& context, const std::string& name) {
  const metastore::ViewPtr view = context.broker.view();
  Destination to;
  to.row = view->topics.get(name);
  if (to.row == nullptr) return Error(Errc::not_found, "topic not found");
  if (to.row->topic.role == TopicRole::child && to.row->topic.fanout_delay_ms > 0) {
    context.http_metrics.rejected(name, "delayed_child");
    return Error(Errc::conflict, "direct produce to a delayed child topic is not allowed");
  }
  to.exact_keys = view->feature_level >= kClientsFeatureLevel;
  return to;
}

bool has_binary_key(const BatchRecord& record) { return !is_utf8(record.key); }

// Gives the record its final key and partition. REQUIRES: its partition, if it has one, exists.
void place(Context& context, const Destination& to, BatchRecord& record) {
  const Topic& topic = to.row->topic;
  const bool may_lack_key = record.key_rule == KeyRule::exact && to.exact_keys;
  if (record.key.empty() && !may_lack_key) record.key = next_key(context);
  if (record.partition) return;
  const PartitionId partition = record.key.empty() ? next_partition(context, topic)
                                                   : partition_of_key(record.key, topic.partitions);
  record.partition = partition.value();
}

Result<void> check_partition(const Destination& to, std::optional<std::uint64_t> partition) {
  if (partition) {
    NARAD_TRY(partition_in(to.row->topic, *partition));
  }
  return ok();
}

// Validates the first `count` records. REQUIRES: the destination has a schema.
Task<Result<std::optional<InvalidPayload>>> check_schema(Context& context, const Destination& to,
                                                         std::shared_ptr<const Records> records,
                                                         std::size_t count) {
  std::vector<std::string_view> payloads;
  payloads.reserve(count);
  for (std::size_t i = 0; i < count; ++i) payloads.push_back((*records)[i].value);
  return context.validator.validate(to.row, std::move(payloads), std::move(records));
}

// What the route, the query and the headers of a batch request say.
struct BatchHead {
  BatchFormat format = BatchFormat::json;
  KeyRule key_rule = KeyRule::exact;
  std::optional<std::uint64_t> partition;  // for all records
};

Result<Records> parse_batch(const BatchHead& head, std::string_view body) {
  if (head.format == BatchFormat::binary) return parse_binary_batch(body, head.key_rule);
  if (head.format == BatchFormat::ndjson) return parse_ndjson_batch(body, head.key_rule);
  return parse_json_batch(body);
}

// Returns the error of the first record that violates the schema or names a partition that does
// not exist. Within one record the schema comes first, as for a single message.
Task<Result<void>> check_records(Context& context, const Destination& to, BatchHead head,
                                 std::shared_ptr<const Records> records) {
  const auto about = [&](std::size_t index, const Error& error) {
    return error.with_context(record_name(head.format, index, (*records)[index].line));
  };
  Result<void> in_range = ok();
  std::size_t count = 0;
  while (count < records->size() && in_range) {
    in_range = check_partition(to, (*records)[count++].partition);
  }
  if (to.row->schema() != nullptr) {
    NARAD_CO_TRY(const auto invalid, co_await check_schema(context, to, records, count));
    if (invalid) {
      context.http_metrics.rejected(to.row->topic.name, "schema");
      co_return about(invalid->index, invalid->error);
    }
  }
  if (!in_range) co_return about(count - 1, in_range.error());
  co_return check_partition(to, head.partition);
}

// The part that both batch routes share. REQUIRES: `request` outlives the task.
Task<http::Response> accept_batch(Context& context, http::Request& request, BatchHead head) {
  LogSink& log = context.env.log;
  if (request.body_too_large) co_return too_large();
  if (is_encoded(request)) {
    auto refusal = co_await decode_body(context, request, context.options.max_batch_bytes);
    if (refusal) co_return std::move(*refusal);
  }
  Result<Records> parsed = Records();
  if (request.body.size() <= kParseInlineBytesMax) {
    parsed = parse_batch(head, request.body);
    std::string().swap(request.body);
  } else {
    const Mutex::Guard turn = co_await context.batch_parsing.take();
    auto job = [head, body = std::exchange(request.body, {})] { return parse_batch(head, body); };
    parsed = co_await blocking(context.env, "parse a batch", std::move(job));
  }
  if (!parsed) co_return fail(log, "produce", parsed.error());
  const auto records = std::make_shared<Records>(std::move(parsed.value()));
  auto to = find_destination(context, std::string(request.match.param("topic")));
  if (!to) co_return fail(log, "produce", to.error());
  const InFlightLimit::Permit permit(context.produces, request, records->size());
  if (!permit.granted()) co_return context.produces.refusal();
  const auto valid = co_await check_records(context, to.value(), head, records);
  if (!valid) co_return fail(log, "produce", valid.error());
  if (!to.value().exact_keys && std::ranges::any_of(*records, has_binary_key)) {
    auto refusal = co_await refuse_below_level(context, kClientsFeatureLevel);
    if (refusal) co_return std::move(*refusal);
    to.value().exact_keys = true;
  }
  for (BatchRecord& record : *records) {
    if (head.partition) record.partition = head.partition;
    place(context, to.value(), record);
  }
  auto messages = make_messages(to.value().row->topic, *records, context.env.clock.wall_millis());
  auto accepted = co_await context.broker.produce_batch(std::move(messages));
  if (!accepted) co_return fail(log, "produce", accepted.error());
  co_return http::json_response(202, cat("{\"accepted\":", records->size(), "}\n"));
}

}  // namespace

Task<http::Response> produce(Context& context, http::Request request) {
  LogSink& log = context.env.log;
  auto query = parse_produce_query(http::Query(request.query()));
  if (!query) co_return fail(log, "produce", query.error());
  BatchRecord record;
  record.key = std::move(query.value().key);
  record.key_rule = key_rule_of(context, request);
  record.partition = query.value().partition;
  const bool binary_key = has_binary_key(record);
  if (binary_key && record.key_rule == KeyRule::text) {
    co_return http::error_response(400, "key is not valid UTF-8");
  }
  if (request.body_too_large) co_return too_large();
  // Contract 2 stores a compressed body as it was sent.
  if (record.key_rule == KeyRule::exact && is_encoded(request)) {
    auto refusal = co_await decode_body(context, request, kMessageBytesMax);
    if (refusal) co_return std::move(*refusal);
  }
  if (request.body.empty()) co_return http::error_response(400, "message required");
  record.value = std::move(request.body);
  const std::string name(request.match.param("topic"));
  auto to = find_destination(context, name);
  if (!to) co_return fail(log, "produce", to.error());
  const InFlightLimit::Permit permit(context.produces, request, 1);
  if (!permit.granted()) co_return context.produces.refusal();
  if (to.value().row->schema() != nullptr) {
    const auto shared = std::make_shared<Records>(1);
    std::swap(shared->front().value, record.value);
    const auto checked = co_await check_schema(context, to.value(), shared, 1);
    if (!checked) co_return fail(log, "produce", checked.error());
    if (const auto& invalid = checked.value()) {
      context.http_metrics.rejected(name, "schema");
      co_return fail(log, "produce", invalid->error);
    }
    std::swap(shared->front().value, record.value);
  }
  if (const auto in_range = check_partition(to.value(), record.partition); !in_range) {
    co_return fail(log, "produce", in_range.error());
  }
  if (binary_key && !to.value().exact_keys) {
    auto refusal = co_await refuse_below_level(context, kClientsFeatureLevel);
    if (refusal) co_return std::move(*refusal);
  }
  place(context, to.value(), record);
  MessagePtr message = make_message(to.value().row->topic, record, context.env.clock.wall_millis());
  const PartitionId partition = message->partition;
  auto accepted = co_await context.broker.produce(std::move(message));
  if (!accepted) co_return fail(log, "produce", accepted.error());
  http::Response response = http::empty_response(202);
  response.headers.add("X-Narad-Partition", std::to_string(partition.value()));
  co_return response;
}

Task<http::Response> produce_batch(Context& context, http::Request request) {
  const auto partition = parse_batch_query(http::Query(request.query()));
  if (!partition) co_return fail(context.env.log, "produce", partition.error());
  const std::string type = media_type(request.headers.get("Content-Type").value_or(""));
  const bool binary = type == "application/vnd.narad.batch";
  if (!binary && type != "application/x-ndjson") {
    co_return http::error_response(
        415, "Content-Type must be application/vnd.narad.batch or application/x-ndjson");
  }
  const BatchHead head{binary ? BatchFormat::binary : BatchFormat::ndjson,
                       key_rule_of(context, request), partition.value()};
  co_return co_await accept_batch(context, request, head);
}

Task<http::Response> produce_json_batch(Context& context, http::Request request) {
  const auto allowed = check_json_batch_query(http::Query(request.query()));
  if (!allowed) co_return fail(context.env.log, "produce", allowed.error());
  const BatchHead head;
  co_return co_await accept_batch(context, request, head);
}

}  // namespace narad::api
