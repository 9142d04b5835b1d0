// Handlers for produce, singly and in batches.
#include <algorithm>
#include <span>

#include "internal/core/model/queues/fairness.h"
#include "internal/frontend/api/messages/batch.h"
#include "internal/frontend/api/messages/destination.h"
#include "internal/frontend/api/messages/origins.h"
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/status.h"
#include "internal/messages/formats/salvaged.h"
#include "internal/security/rights.h"
#include "pkg/base/text.h"
#include "pkg/http/ascii.h"
#include "pkg/json/writer.h"
#include "pkg/reasons/reasons.h"

namespace narad::api {
namespace {

using Records = std::vector<BatchRecord>;

// A batch larger than this is parsed in a blocking job instead of on the loop.
constexpr std::size_t kParseInlineBytesMax = 1 << 20;
constexpr std::string_view kMessageIdHeader = "X-Narad-Message-Id";
constexpr std::string_view kIdempotencyKeyHeader = "Idempotency-Key";

Result<void> check_partition(const Destination& to, std::optional<std::uint64_t> partition) {
  if (partition) {
    NARAD_TRY(partition_in(to.row->topic, *partition));
  }
  return ok();
}

// Checks everything but the schema, and turns `deliver_at` into a delay.
Result<void> check_for_topic(const Context& context, const Destination& to, BatchRecord& record) {
  NARAD_TRY(check_ordering_rules(to, record));
  NARAD_TRY(check_partition(to, record.partition));
  if (record.deliver_at) {
    NARAD_TRY(record.delay, delay_until(*record.deliver_at, context.env.clock.wall_millis()));
  }
  return record.is_delayed() ? check_delay(context, to, record) : ok();
}

// Gives the query's `priority` to the records that have none.
Result<void> apply_priority(const http::Request& request, std::span<BatchRecord> records) {
  const http::Query query(request.query());
  if (query.raw().empty() || query.count("priority") == 0) return ok();
  if (query.count("priority") > 1) return bad_input("priority is given more than once");
  const std::string text = query.first("priority").value_or("");
  for (BatchRecord& record : records) {
    NARAD_TRY(add_priority(record, text));
  }
  return ok();
}

std::string accepted_body(const Destination& to, const Records& records) {
  std::string body = cat(R"({"accepted":)", records.size());
  body.reserve(body.size() + 16 + 39 * records.size());
  body += R"(,"ids":[")";
  for (const BatchRecord& record : records) {
    if (&record != records.data()) body += R"(",")";
    append_message_id(body, record.id);
  }
  if (!to.ordering().deduplicates()) return std::move(body) + "\"]}\n";
  body += R"("],"duplicates":[)";
  for (std::size_t i = 0; i < records.size(); ++i) {
    if (records[i].duplicate) body += cat(body.ends_with('[') ? "" : ",", i);
  }
  return std::move(body) + "]}\n";
}

// Lets the header Idempotency-Key stand in for a missing deduplication_id.
Result<void> apply_idempotency_key(const http::Headers& headers, const Destination& to,
                                   BatchRecord& record) {
  const std::optional<std::string_view> key = headers.get(kIdempotencyKeyHeader);
  if (!key) return ok();
  if (!to.ordering().deduplicates()) {
    return bad_input(
        "this topic has no deduplication window, so Idempotency-Key would have no effect: leave it "
        "out, or create a topic with deduplication_window_ms");
  }
  if (!record.deduplication_id.empty()) return ok();
  if (const auto valid = check_deduplication_id(*key); !valid)
    return valid.error().with_context(std::string(kIdempotencyKeyHeader));
  record.deduplication_id = *key;
  return ok();
}

// Gives a notice if the priority of an accepted request has no effect in its topic.
void note_unused_priority(const http::Request& request, const Topic& topic) {
  // A child may be fair.
  if (!topic.fair && topic.children.empty())
    call_of(request).add_notice("priority has no effect, because the topic is not fair");
}

bool has_priority(const BatchRecord& record) {
  return std::ranges::any_of(record.headers, [](const MessageHeader& header) {
    return http::equal_ignoring_case(header.name, kPriorityHeader);
  });
}

// The two failures after which a client must repeat the request with the same ids have a `code`.
http::Response accept_failed(LogSink& log, const Destination& to, const Error& error) {
  const bool full = error.has(reasons::kDeduplicationFull);
  const bool unknown = to.ordering().deduplicates() && error.code() == Errc::unknown_outcome;
  if (!full && !unknown) return fail(log, "produce", error);
  json::Writer w;
  w.begin_object().member("error", error.text());
  w.member("code", std::string_view(full ? "deduplication_full" : "unknown_outcome")).end_object();
  http::Response response = with_reasons(http::json_response(503, w.take() + "\n"), error);
  response.headers.add("Retry-After", "1");
  return response;
}

// What the route, the query and the headers of a batch request say.
struct BatchHead {
  BatchFormat format = BatchFormat::json;
  std::optional<std::uint64_t> partition;  // for all records
  bool restore = false;
};

Result<Records> parse_batch(const BatchHead& head, std::string_view body) {
  if (head.format == BatchFormat::binary) return parse_binary_batch(body);
  if (head.format == BatchFormat::ndjson) return parse_ndjson_batch(body);
  return parse_json_batch(body);
}

// Returns the error of the first record that violates the schema, names a partition that does
// not exist, or has too long a delay. Within one record the schema comes first, as for a single
// message.
Task<Result<void>> check_records(Context& context, const Destination& to, BatchHead head,
                                 std::shared_ptr<Records> records) {
  const auto about = [&](std::size_t index, const Error& error) {
    return about_record(error, head.format, index, (*records)[index].line);
  };
  for (BatchRecord& record : *records) {
    if (!to.ordering().deduplicates() &&
        record.deduplication_id.starts_with(formats::kSalvagedPrefix))
      record.deduplication_id.clear();
  }
  Result<void> in_range = ok();
  std::size_t count = 0;
  while (count < records->size() && in_range)
    in_range = check_for_topic(context, to, (*records)[count++]);
  if (to.row->schema() != nullptr && !to.restores) {
    NARAD_CO_TRY(const auto invalid,
                 co_await check_schema(context, to, std::span(*records).first(count), records));
    if (invalid) co_return about(invalid->index, invalid->error);
  }
  if (!in_range) co_return about(count - 1, in_range.error());
  if (head.partition && to.ordering().deduplicates())
    co_return check_ordering_rules(to, {.key = {}, .value = {}, .partition = head.partition});
  co_return check_partition(to, head.partition);
}

Result<Destination> find_batch_destination(Context& context, const http::Request& request,
                                           const BatchHead& head, const Records& records) {
  const bool takes_back = std::ranges::any_of(records, &BatchRecord::returned);
  NARAD_TRY(Destination to,
            find_destination(context, std::string(request.match.param("topic")), takes_back));
  const security::Caller& caller = call_of(request).caller;
  // The topic's owner could otherwise keep messages from a child that is not theirs.
  if (takes_back && !security::is_admin(caller))
    return Error(Errc::forbidden, "only an admin may set returned");
  if (takes_back && !std::ranges::all_of(records, &BatchRecord::returned))
    return bad_input("either all messages of a batch have returned, or none: send two batches");
  to.restores = head.restore && security::may_manage(caller, &to.row->topic);
  return to;
}

// The part that both batch routes share. REQUIRES: `request` outlives the task.
Task<http::Response> accept_batch(Context& context, http::Request& request, BatchHead head) {
  LogSink& log = context.env.log;
  const auto schedule = parse_schedule(http::Query(request.query()));
  if (!schedule) co_return fail(log, "produce", schedule.error());
  if (request.headers.get(kMessageIdHeader))
    co_return http::error_response(400,
                                   "a batch takes no X-Narad-Message-Id: set id on each message");
  if (request.headers.get(kIdempotencyKeyHeader)) {
    co_return http::error_response(400,
                                   "a batch takes no Idempotency-Key: in a topic with a "
                                   "deduplication window, set deduplication_id on each message");
  }
  if (const auto fields = formats::parse_header_fields(request.headers);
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
    if (record.delay || record.deliver_at) continue;
    if (schedule.value().delay.count() > 0) record.delay = schedule.value().delay;
    record.deliver_at = schedule.value().deliver_at;
  }
  auto to = find_batch_destination(context, request, head, *records);
  if (!to) co_return fail(log, "produce", to.error());
  const InFlightLimit::Permit permit(context.produces, request, records->size());
  if (!permit.granted()) co_return context.produces.refusal();
  const auto valid = co_await check_records(context, to.value(), head, records);
  if (!valid) co_return fail(log, "produce", valid.error());
  if (const auto added = apply_priority(request, *records); !added)
    co_return fail(log, "produce", added.error());
  bind_origins(*context.broker.view(), call_of(request).caller, *records);

  const UnixMillis now = context.env.clock.wall_millis();
  for (BatchRecord& record : *records) {
    if (head.partition) record.partition = head.partition;
    place(context, to.value(), record, now);
  }
  if (std::ranges::any_of(*records, &BatchRecord::is_delayed)) {
    const auto admitted = co_await admit_delayed(context, to.value(), *records);
    if (!admitted) co_return fail(log, "produce", admitted.error());
  }
  if (std::ranges::any_of(*records, has_priority))
    note_unused_priority(request, to.value().row->topic);
  const auto accepted = co_await accept(context, to.value(), *records, now);
  if (!accepted) co_return accept_failed(log, to.value(), accepted.error());
  co_return http::json_response(202, accepted_body(to.value(), *records));
}

// Returns an empty id if the request has none.
Result<MessageId> given_id(const http::Headers& headers) {
  const std::optional<std::string_view> text = headers.get(kMessageIdHeader);
  if (!text) return MessageId();
  const std::optional<MessageId> id = parse_message_id(*text);
  if (id && headers.count(kMessageIdHeader) == 1) return *id;
  return bad_input(
      "X-Narad-Message-Id must be one UUID other than all zeros; leave it out to get a new one");
}

// Returns the message of a single produce, without its payload.
Result<BatchRecord> describe_single(const http::Request& request) {
  NARAD_TRY(ProduceQuery query, parse_produce_query(http::Query(request.query())));
  BatchRecord record;
  record.key = std::move(query.key);
  record.partition = query.partition;
  record.delay = query.schedule.delay;
  record.deliver_at = query.schedule.deliver_at;
  record.deduplication_id = std::move(query.deduplication_id);
  NARAD_TRY(record.id, given_id(request.headers));
  NARAD_TRY(record.headers, formats::parse_header_fields(request.headers));
  return record;
}

}  // namespace

Task<http::Response> produce(Context& context, http::Request request) {
  LogSink& log = context.env.log;
  auto described = describe_single(request);
  if (!described) co_return fail(log, "produce", described.error());
  BatchRecord& record = described.value();
  if (request.body_too_large) co_return too_large();
  if (is_encoded(request)) {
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
    const auto checked = co_await check_schema(context, to.value(), *shared, shared);
    if (!checked) co_return fail(log, "produce", checked.error());
    if (const auto& invalid = checked.value()) co_return fail(log, "produce", invalid->error);
    std::swap(shared->front().value, record.value);
  }
  if (const auto applied = apply_idempotency_key(request.headers, to.value(), record); !applied)
    co_return fail(log, "produce", applied.error());
  if (const auto valid = check_for_topic(context, to.value(), record); !valid)
    co_return fail(log, "produce", valid.error());
  if (const auto added = apply_priority(request, {&record, 1}); !added)
    co_return fail(log, "produce", added.error());
  formats::add_trace_header(request.headers, record.headers);

  const UnixMillis now = context.env.clock.wall_millis();
  place(context, to.value(), record, now);
  if (record.is_delayed()) {
    const auto admitted = co_await admit_delayed(context, to.value(), {&record, 1});
    if (!admitted) co_return fail(log, "produce", admitted.error());
  }
  if (has_priority(record)) note_unused_priority(request, to.value().row->topic);
  const auto accepted = co_await accept(context, to.value(), {&record, 1}, now);
  if (!accepted) co_return accept_failed(log, to.value(), accepted.error());
  http::Response response = http::empty_response(202);
  response.headers.add("X-Narad-Partition", std::to_string(record.partition.value_or(0)));
  if (to.value().ordering().deduplicates())
    response.headers.add("X-Narad-Offset", cat(record.offset));
  if (record.duplicate) response.headers.add("X-Narad-Duplicate", "true");
  response.headers.add(kMessageIdHeader, to_string(record.id));
  co_return response;
}

Task<http::Response> produce_batch(Context& context, http::Request request) {
  const auto partition = parse_batch_query(http::Query(request.query()));
  if (!partition) co_return fail(context.env.log, "produce", partition.error());
  const auto restore = parse_switch(http::Query(request.query()), "restore");
  if (!restore) co_return fail(context.env.log, "produce", restore.error());
  const std::string type = media_type(request.headers.get("Content-Type").value_or(""));
  const bool binary = type == "application/vnd.narad.batch";
  if (!binary && type != "application/x-ndjson") {
    co_return http::error_response(
        415, "Content-Type must be application/vnd.narad.batch or application/x-ndjson");
  }
  const BatchHead head{binary ? BatchFormat::binary : BatchFormat::ndjson, partition.value(),
                       restore.value()};
  co_return co_await accept_batch(context, request, head);
}

Task<http::Response> produce_json_batch(Context& context, http::Request request) {
  const BatchHead head;
  co_return co_await accept_batch(context, request, head);
}

}  // namespace narad::api
