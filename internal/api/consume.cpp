// Handler for consume: leasing from any partition or from one partition, and replay by offset.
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

// Returns a 200 with the messages as one object, an array or NDJSON lines. Removes the included
// messages from `messages`; those that do not fit into `bytes_max` bytes remain there.
http::Response messages_response(std::string_view topic, std::vector<LeasedMessage>& messages,
                                 bool list, MessageFormat format, std::uint64_t bytes_max) {
  constexpr std::size_t kEndBytes = 2;
  std::size_t bytes = 64;
  for (const LeasedMessage& m : messages) {
    bytes += m.record.payload.size() + m.record.key.size() + topic.size() + 160;
  }
  std::string body;
  body.reserve(std::min<std::uint64_t>(bytes, bytes_max));
  if (list && !format.lines) body += '[';
  auto m = messages.begin();
  for (; m != messages.end(); ++m) {
    const std::size_t before = body.size();
    if (m != messages.begin()) body += format.lines ? '\n' : ',';
    append_message(body, topic, m->handle.partition, m->record, &m->handle, format);
    if (body.size() + kEndBytes <= bytes_max) continue;
    body.resize(before);
    break;
  }
  messages.erase(messages.begin(), m);
  if (list && !format.lines) body += ']';
  body += '\n';
  http::Response response = http::json_response(200, std::move(body));
  if (format.lines) response.content_type = kLines;
  return response;
}

// Nacks the messages that did not fit into the response. If a nack fails, its lease expires later.
Task<void> nack_unsent(Context& context, metastore::TopicRowPtr row,
                       std::vector<LeasedMessage> messages) {
  std::vector<ReceiptHandle> handles;
  handles.reserve(messages.size());
  for (const LeasedMessage& m : messages) handles.push_back(m.handle);
  messages.clear();
  (void)co_await context.broker.settle_batch(row->topic.name, row->topic.incarnation,
                                             std::move(handles), SettleMode::nack);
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
  if (!parsed) co_return fail(log, "consume", parsed.error());
  const ConsumeQuery query = parsed.value();
  const std::string name(request.match.param("topic"));
  const metastore::TopicRowPtr row = context.broker.view()->topics.get(name);
  if (row == nullptr) co_return http::error_response(404, "topic not found");
  std::optional<PartitionId> partition;
  if (query.partition) {
    auto in_topic = partition_in(row->topic, *query.partition);
    if (!in_topic) co_return fail(log, "consume", in_topic.error());
    partition = in_topic.value();
  }
  const MessageFormat format{query.base64, accepts_lines(request)};
  if (query.offset) {
    ReplayRequest wanted;
    wanted.topic = name;
    wanted.incarnation = row->topic.incarnation;
    wanted.partition = *partition;
    wanted.offset = *query.offset;
    co_return co_await replay(context, std::move(wanted), format);
  }
  ConsumeRequest wanted;
  wanted.topic = name;
  wanted.incarnation = row->topic.incarnation;
  wanted.partition = partition;
  wanted.max = query.max.value_or(1);
  wanted.local_only = query.local_only;
  wanted.wait = query.local_only ? Nanos(0) : query.wait;
  std::uint32_t unavailable = 0;
  wanted.unavailable = &unavailable;
  auto found = co_await context.broker.consume(std::move(wanted));
  if (!found) co_return fail(log, "consume", found.error());
  std::vector<LeasedMessage>& messages = found.value();
  if (messages.empty()) co_return nothing_response(unavailable);
  const std::size_t leased = messages.size();
  http::Response response = messages_response(name, messages, query.max.has_value(), format,
                                              context.responses.available());
  if (messages.size() == leased || !context.responses.charge(response)) {
    response = ResponseBudget::refusal();
  }
  if (!messages.empty()) co_await nack_unsent(context, row, std::move(messages));
  co_return response;
}

}  // namespace narad::api
