// Handler for consume: leasing from any partition or from one partition, and replay by offset.
#include <limits>

#include "internal/api/message_json.h"
#include "internal/api/query_fields.h"
#include "internal/api/routes.h"
#include "internal/api/status.h"
#include "pkg/http/accept.h"

namespace narad::api {
namespace {

constexpr std::string_view kLines = "application/x-ndjson";

// Returns whether the Accept header names NDJSON with a quality at least that of JSON.
bool accepts_lines(const http::Request& request) {
  const auto lines = http::accept_quality(request.headers, "Accept", kLines);
  const auto json = http::accept_quality(request.headers, "Accept", "application/json");
  return lines.value_or(0) > 0 && *lines >= json.value_or(0);
}

// The text around and between the messages of a response.
struct Shape {
  std::string_view begin;
  char separator;
  std::string_view end;
  std::uint64_t lease_bytes_max = 0;  // of keys and payloads; 0: the owner's limit
  std::uint64_t bytes_max = std::numeric_limits<std::uint64_t>::max();  // of the body
};
constexpr Shape kPlain{"", '\n', "\n"};  // one object, or NDJSON lines
constexpr Shape kArray{"[", ',', "]\n"};
constexpr Shape kWrapped{R"({"messages":[)", ',', "]}\n", 4 << 20, 8 << 20};

const Shape& shape_of(const Context& context, const http::Request& request,
                      const ConsumeQuery& query, MessageFormat format) {
  if (!query.max || format.lines) return kPlain;
  return uses_contract_3(context, request) ? kWrapped : kArray;
}

// Returns a 200 with the messages, and removes the included ones from `messages`. The body stays
// within `budget` bytes. Only its first message may exceed the shape's limit.
http::Response messages_response(std::string_view topic, std::vector<LeasedMessage>& messages,
                                 const Shape& shape, MessageFormat format, std::uint64_t budget) {
  const std::uint64_t bytes_max = std::min(budget, shape.bytes_max);
  std::size_t bytes = 64;
  for (const LeasedMessage& m : messages) {
    bytes += m.record.payload.size() + m.record.key.size() + topic.size() + 184;
  }
  std::string body;
  body.reserve(std::min<std::uint64_t>(bytes, bytes_max));
  body += shape.begin;
  auto m = messages.begin();
  for (; m != messages.end(); ++m) {
    const std::size_t before = body.size();
    const bool first = m == messages.begin();
    if (!first) body += shape.separator;
    const LeaseFields lease{m->handle, m->delivery_count};
    append_message(body, topic, m->handle.partition, m->record, &lease, format);
    if (body.size() + shape.end.size() <= (first ? budget : bytes_max)) continue;
    body.resize(before);
    break;
  }
  messages.erase(messages.begin(), m);
  body += shape.end;
  http::Response response = http::json_response(200, std::move(body));
  if (format.lines) response.content_type = kLines;
  return response;
}

// Gives back the messages that did not fit into the response. No client has seen them, so this does
// not count as a delivery. If it fails, the leases expire later.
Task<void> release_unsent(Context& context, metastore::TopicRowPtr row,
                          std::vector<LeasedMessage> messages) {
  std::vector<ReceiptHandle> handles;
  handles.reserve(messages.size());
  for (const LeasedMessage& m : messages) handles.push_back(m.handle);
  messages.clear();
  (void)co_await context.broker.settle_batch(row->topic.name, row->topic.incarnation,
                                             std::move(handles), SettleMode::release);
}

// Adds the headers that every response of this route has. Although the method is GET, a cache must
// not repeat a response: it would hand out one lease twice, or hide new messages.
http::Response finished(http::Response response, const ConsumeQuery& query) {
  response.no_store = true;
  if (query.wait_clamped) response.headers.add("X-Narad-Wait-Clamped", format_duration(query.wait));
  return response;
}

http::Response nothing_response(std::uint32_t unavailable) {
  http::Response response = http::empty_response(204);
  if (unavailable > 0) response.headers.add("X-Narad-Unavailable-Partitions", cat(unavailable));
  return response;
}

Task<http::Response> replay(Context& context, ReplayRequest wanted, MessageFormat format) {
  const std::string topic = wanted.topic;
  const PartitionId partition = wanted.partition;
  auto record = co_await context.broker.replay(std::move(wanted));
  if (!record) co_return fail(context.env.log, "consume", record.error());
  if (!record.value()) co_return http::empty_response(204);
  std::string body;
  append_message(body, topic, partition, *record.value(), nullptr, format);
  body += '\n';
  http::Response response = http::json_response(200, std::move(body));
  if (format.lines) response.content_type = kLines;
  co_return response;
}

}  // namespace

Task<http::Response> consume(Context& context, http::Request request) {
  LogSink& log = context.env.log;
  auto parsed = parse_consume_query(http::Query(request.query()), context.options);
  if (!parsed) co_return finished(fail(log, "consume", parsed.error()), {});
  const ConsumeQuery query = parsed.value();
  const std::string name(request.match.param("topic"));
  const metastore::TopicRowPtr row = context.broker.view()->topics.get(name);
  if (row == nullptr) co_return finished(http::error_response(404, "topic not found"), query);
  std::optional<PartitionId> partition;
  if (query.partition) {
    auto in_topic = partition_in(row->topic, *query.partition);
    if (!in_topic) co_return finished(fail(log, "consume", in_topic.error()), query);
    partition = in_topic.value();
  }
  const InFlightLimit::Permit permit(context.consumes, request, query.max.value_or(1));
  if (!permit.granted()) co_return finished(context.consumes.refusal(), query);
  const MessageFormat format{query.base64, accepts_lines(request)};
  if (query.offset) {
    ReplayRequest wanted;
    wanted.topic = name;
    wanted.incarnation = row->topic.incarnation;
    wanted.partition = *partition;
    wanted.offset = *query.offset;
    http::Response response = co_await replay(context, std::move(wanted), format);
    co_return finished(std::move(response), query);
  }
  const Shape& shape = shape_of(context, request, query, format);
  ConsumeRequest wanted;
  wanted.topic = name;
  wanted.incarnation = row->topic.incarnation;
  wanted.partition = partition;
  wanted.max = query.max.value_or(1);
  wanted.bytes_max = shape.lease_bytes_max;
  wanted.local_only = query.local_only;
  wanted.wait = query.local_only ? Nanos(0) : query.wait;
  std::uint32_t unavailable = 0;
  wanted.unavailable = &unavailable;
  auto found = co_await context.broker.consume(std::move(wanted));
  if (!found) co_return finished(fail(log, "consume", found.error()), query);
  std::vector<LeasedMessage>& messages = found.value();
  if (messages.empty()) co_return finished(nothing_response(unavailable), query);
  const std::size_t leased = messages.size();
  http::Response response =
      messages_response(name, messages, shape, format, context.responses.available());
  if (messages.size() == leased || !context.responses.charge(response)) {
    response = ResponseBudget::refusal();
  }
  if (!messages.empty()) co_await release_unsent(context, row, std::move(messages));
  co_return finished(std::move(response), query);
}

}  // namespace narad::api
