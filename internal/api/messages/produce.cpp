// Handlers for produce, singly and in batches.
#include <algorithm>
#include <array>
#include <charconv>
#include <set>
#include <span>

#include "internal/api/messages/batch.h"
#include "internal/api/messages/new_messages.h"
#include "internal/api/query_fields.h"
#include "internal/api/queues/queues.h"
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
  bool stores_ids = false;  // and headers and delays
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
  to.stores_ids = view->feature_level >= kQueueFeatureLevel;
  return to;
}

bool has_binary_key(const BatchRecord& record) { return !is_utf8(record.key); }

// Gives the record its final id, key and partition. REQUIRES: its partition, if it has one, exists.
void place(Context& context, const Destination& to, BatchRecord& record, UnixMillis now) {
  const Topic& topic = to.row->topic;
  if (to.stores_ids && record.id.empty()) {
    if (!context.ids)
      context.ids = MessageIdSource{context.env.random.next(), context.env.random.next()};
    record.id = context.ids->next(now);
  }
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

// Refuses a delay that retention would outrun, in the topic or in a child that gets a copy.
Result<void> check_delay(const Context& context, const Destination& to, const BatchRecord& record) {
  if (!record.is_delayed()) return ok();
  const auto check = [delay = *record.delay](const Topic& topic) -> Result<void> {
    const std::int64_t retained_ms = topic.retention_ms + topic.fanout_delay_ms;
    if (topic.retention_ms == 0 || delay.count() < retained_ms) return ok();
    return bad_input(cat("the delay of ", format_duration(delay),
                         " is not shorter than the retention of ", topic.name, " (",
                         format_duration(std::chrono::milliseconds(topic.retention_ms)),
                         "), so the message would be deleted undelivered: shorten the delay, or "
                         "raise retention_ms"));
  };
  NARAD_TRY(check(to.row->topic));
  const metastore::ViewPtr view = context.broker.view();
  for (const std::string& name : to.row->topic.children) {
    if (const metastore::TopicRow* child = view->topics.find(name)) {
      NARAD_TRY(check(child->topic));
    }
  }
  return ok();
}

// Returns the feature level that the records need, if the cluster is not known to have it.
std::optional<std::uint64_t> level_lacking(const Destination& to,
                                           std::span<const BatchRecord> records) {
  if (!to.stores_ids && std::ranges::any_of(records, &BatchRecord::needs_queue_level)) {
    return kQueueFeatureLevel;
  }
  if (!to.exact_keys && std::ranges::any_of(records, has_binary_key)) return kClientsFeatureLevel;
  return std::nullopt;
}

// Returns a 409 response, or notes in `to` that the cluster has reached the level.
Task<std::optional<http::Response>> require_level(Context& context, Destination& to,
                                                  std::uint64_t level) {
  auto refusal = co_await refuse_below_level(context, level);
  to.exact_keys = true;
  to.stores_ids = level >= kQueueFeatureLevel;
  co_return refusal;
}

// REQUIRES: the records have been placed.
Task<Result<void>> admit_delayed(Context& context, const Destination& to,
                                 std::span<const BatchRecord> records) {
  std::set<std::uint64_t> checked;
  for (const BatchRecord& record : records) {
    if (!context.options.queues || !record.is_delayed() ||
        !checked.insert(*record.partition).second)
      continue;
    const PartitionId partition(static_cast<std::uint32_t>(*record.partition));
    const auto admitted = co_await context.options.queues->admit_delayed(to.row, partition);
    if (admitted) continue;
    context.http_metrics.rejected(to.row->topic.name, "waiting_limit");
    co_return admitted;
  }
  co_return ok();
}

std::string accepted_body(const Destination& to, const Records& records) {
  std::string body = cat(R"({"accepted":)", records.size());
  if (!to.stores_ids) return body + "}\n";
  body.reserve(body.size() + 16 + 39 * records.size());
  body += R"(,"ids":[")";
  for (const BatchRecord& record : records) {
    if (&record != records.data()) body += R"(",")";
    append_message_id(body, record.id);
  }
  body += "\"]}\n";
  return body;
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

// Returns the error of the first record that violates the schema, names a partition that does
// not exist, or has too long a delay. Within one record the schema comes first, as for a single
// message.
Task<Result<void>> check_records(Context& context, const Destination& to, BatchHead head,
                                 std::shared_ptr<const Records> records) {
  const auto about = [&](std::size_t index, const Error& error) {
    return error.with_context(record_name(head.format, index, (*records)[index].line));
  };
  Result<void> in_range = ok();
  std::size_t count = 0;
  while (count < records->size() && in_range) {
    const BatchRecord& record = (*records)[count++];
    in_range = check_partition(to, record.partition);
    if (in_range && record.delay) in_range = check_delay(context, to, record);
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
  const auto delay = parse_produce_delay(http::Query(request.query()));
  if (!delay) co_return fail(log, "produce", delay.error());
  if (const auto fields = parse_header_fields(request.headers);
      !fields || !fields.value().empty()) {
    co_return http::error_response(
        400, "a batch takes no X-Narad-Header fields: set headers on each message");
  }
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
  for (BatchRecord& record : *records) {
    if (delay.value().count() > 0 && !record.delay) record.delay = delay.value();
  }
  auto to = find_destination(context, std::string(request.match.param("topic")));
  if (!to) co_return fail(log, "produce", to.error());
  const InFlightLimit::Permit permit(context.produces, request, records->size());
  if (!permit.granted()) co_return context.produces.refusal();
  const auto valid = co_await check_records(context, to.value(), head, records);
  if (!valid) co_return fail(log, "produce", valid.error());
  if (const auto level = level_lacking(to.value(), *records)) {
    if (auto refusal = co_await require_level(context, to.value(), *level))
      co_return std::move(*refusal);
  }

  const UnixMillis now = context.env.clock.wall_millis();
  for (BatchRecord& record : *records) {
    if (head.partition) record.partition = head.partition;
    place(context, to.value(), record, now);
  }
  if (std::ranges::any_of(*records, &BatchRecord::is_delayed)) {
    const auto admitted = co_await admit_delayed(context, to.value(), *records);
    if (!admitted) co_return fail(log, "produce", admitted.error());
  }
  auto messages = make_messages(to.value().row->topic, *records, now);
  auto accepted = co_await context.broker.produce_batch(std::move(messages));
  if (!accepted) co_return fail(log, "produce", accepted.error());
  co_return http::json_response(202, accepted_body(to.value(), *records));
}

// Returns the message of a single produce, without its payload.
Result<BatchRecord> describe_single(const Context& context, const http::Request& request) {
  NARAD_TRY(ProduceQuery query, parse_produce_query(http::Query(request.query())));
  BatchRecord record;
  record.key = std::move(query.key);
  record.key_rule = key_rule_of(context, request);
  record.partition = query.partition;
  record.delay = query.delay;
  if (record.key_rule == KeyRule::text && has_binary_key(record)) {
    return bad_input("key is not valid UTF-8");
  }
  NARAD_TRY(record.headers, parse_header_fields(request.headers));
  return record;
}

}  // namespace

Task<http::Response> produce(Context& context, http::Request request) {
  LogSink& log = context.env.log;
  auto described = describe_single(context, request);
  if (!described) co_return fail(log, "produce", described.error());
  BatchRecord& record = described.value();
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
  if (const auto in_time = check_delay(context, to.value(), record); !in_time) {
    co_return fail(log, "produce", in_time.error());
  }
  if (const auto level = level_lacking(to.value(), {&record, 1})) {
    if (auto refusal = co_await require_level(context, to.value(), *level))
      co_return std::move(*refusal);
  }
  if (to.value().stores_ids) add_trace_header(request.headers, record.headers);

  const UnixMillis now = context.env.clock.wall_millis();
  place(context, to.value(), record, now);
  if (record.is_delayed()) {
    const auto admitted = co_await admit_delayed(context, to.value(), {&record, 1});
    if (!admitted) co_return fail(log, "produce", admitted.error());
  }
  MessagePtr message = make_message(to.value().row->topic, record, now);
  const PartitionId partition = message->partition;
  auto accepted = co_await context.broker.produce(std::move(message));
  if (!accepted) co_return fail(log, "produce", accepted.error());
  http::Response response = http::empty_response(202);
  response.headers.add("X-Narad-Partition", std::to_string(partition.value()));
  if (!record.id.empty()) response.headers.add("X-Narad-Message-Id", to_string(record.id));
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
