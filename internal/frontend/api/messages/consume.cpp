// Handler for consume: leasing from any partition or from one partition, and replay by offset. A
// POST also carries acks, which are applied after every check and before the consume.
#include <limits>

#include "internal/frontend/api/messages/ack.h"
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/queues/consumers.h"
#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/status.h"
#include "internal/messages/formats/header_formats.h"
#include "internal/messages/formats/message_json.h"
#include "pkg/base/bytes.h"
#include "pkg/http/accept.h"

namespace narad::api {
namespace {

constexpr std::string_view kLines = "application/x-ndjson";
constexpr std::string_view kBinary = "application/vnd.narad.batch";
constexpr std::string_view kBinaryWithIds = "application/vnd.narad.batch; version=2";

// Returns whether the Accept header names NDJSON with a quality at least that of JSON.
bool accepts_lines(const http::Request& request) {
  const auto lines = http::accept_quality(request.headers, "Accept", kLines);
  if (lines.value_or(0) == 0) return false;
  return lines >= http::accept_quality(request.headers, "Accept", "application/json").value_or(0);
}

// Returns whether the Accept header names the binary batch with a quality at least that of the
// other two types. That format has no deduplication ids, so a topic with them prefers JSON.
bool accepts_binary(const http::Request& request, const Topic& topic) {
  const auto quality = [&request](std::string_view type) {
    return http::accept_quality(request.headers, "Accept", type).value_or(0);
  };
  const std::optional<std::string_view> accept = request.headers.get("Accept");
  if (accept == kBinaryWithIds || accept == kBinary) return true;  // the usual cases
  if (topic.ordering.deduplicates() &&
      accept.value_or("").find("application/json") != std::string_view::npos)
    return false;
  const int binary = quality(kBinary);
  return binary > 0 && binary >= quality("application/json") && binary >= quality(kLines);
}

// Returns whether the Accept header asks for version 2 of the binary batch.
bool accepts_ids(const http::Request& request) {
  const std::string_view accept = request.headers.get("Accept").value_or("");
  const std::string_view rest = accept.substr(std::min(accept.find(kBinary), accept.size()));
  return rest.substr(0, rest.find(',')).find("version=2") != std::string_view::npos;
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
constexpr Shape kWrapped{R"({"messages":[)", ',', "]}\n", 4 << 20, 8 << 20};

// Returns a 200 with the messages, and removes the included ones from `messages`. The body stays
// within `budget` bytes. Only its first message may exceed the shape's limit.
http::Response messages_response(const Topic& topic, std::vector<LeasedMessage>& messages,
                                 const Shape& shape, formats::MessageFormat format,
                                 std::uint64_t budget) {
  const std::uint64_t bytes_max = std::min(budget, shape.bytes_max);
  std::size_t bytes = 64;
  for (const LeasedMessage& m : messages) {
    bytes += m.record.bytes() + topic.name.size() + 264;
  }
  std::string body;
  body.reserve(std::min<std::uint64_t>(bytes, bytes_max));
  body += shape.begin;
  auto m = messages.begin();
  for (; m != messages.end(); ++m) {
    const std::size_t before = body.size();
    const bool first = m == messages.begin();
    if (!first) body += shape.separator;
    const formats::LeaseFields lease{m->handle, m->delivery_count, m->lease_ends};
    formats::append_message(body, topic, m->handle.partition, m->record, &lease, format);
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

template <class... Numbers>
void append_le(std::string& out, Numbers... numbers) {
  std::byte bytes[(sizeof numbers + ...)];
  std::byte* at = bytes;
  ((store_le(at, numbers), at += sizeof numbers), ...);
  out += as_chars(bytes);
}

// Appends one message in the binary batch format. Version 2 needs its topic.
void append_binary(std::string& body, const LeasedMessage& m, const Topic* for_version_2) {
  append_le(body, std::uint32_t{m.handle.partition.value()}, std::uint64_t{m.handle.offset.value()},
            m.handle.nonce, std::int64_t{m.record.commit_time.value()}, m.delivery_count,
            static_cast<std::uint32_t>(m.record.key.size()),
            static_cast<std::uint32_t>(m.record.payload.size()));
  std::string headers, origin;
  if (for_version_2 != nullptr) {
    if (!m.record.attributes.empty()) {
      const MessageAttributes attributes = decode_attributes(m.record.attributes);
      headers = formats::binary_headers(attributes.headers);
      if (!attributes.origins.empty())
        origin = formats::dead_letter_json(attributes.origins.back());
    }
    const MessageId id = m.record.id_at(for_version_2->incarnation, m.handle.partition);
    append_le(body, static_cast<std::uint32_t>(headers.size()),
              static_cast<std::uint32_t>(origin.size()), std::int64_t{m.lease_ends.value()},
              id.bytes);
  }
  body += m.record.key;
  body += m.record.payload;
  if (!m.record.attributes.empty()) body.append(headers).append(origin);
}

bool fit_version_2(const std::vector<LeasedMessage>& messages) {
  return std::ranges::all_of(messages, [](const LeasedMessage& m) {
    return m.record.attributes.size() <= kHeadersBytesMax ||
           formats::fit_binary_format(decode_attributes(m.record.attributes).headers);
  });
}

// Like messages_response(), in the binary batch format. It has the limits of kWrapped.
http::Response binary_response(std::vector<LeasedMessage>& messages, const Topic* for_version_2,
                               std::uint64_t budget) {
  constexpr std::size_t kBatchHeaderBytes = 8, kMessageHeaderBytesMax = 72;
  const std::uint64_t bytes_max = std::min(budget, kWrapped.bytes_max);
  std::size_t bytes = kBatchHeaderBytes;
  for (const LeasedMessage& m : messages) bytes += kMessageHeaderBytesMax + m.record.bytes();
  http::Response response;
  response.content_type = kBinary;
  std::string& body = response.body;
  body.reserve(std::min<std::uint64_t>(bytes, bytes_max));
  body += for_version_2 != nullptr ? "NRC2" : "NRC1";
  std::uint32_t count = 0;
  append_le(body, count);
  for (const LeasedMessage& m : messages) {
    const std::size_t before = body.size();
    append_binary(body, m, for_version_2);
    if (body.size() > (count == 0 ? budget : bytes_max)) {
      body.resize(before);
      break;
    }
    ++count;
  }
  store_le(reinterpret_cast<std::byte*>(body.data()) + 4, count);
  messages.erase(messages.begin(), messages.begin() + count);
  return response;
}

// Adds the headers that every response of this route has. Even for a GET, a cache must not repeat a
// response: it would hand out one lease twice, or hide new messages.
// `acks` is set once a POST has passed its checks.
http::Response finished(http::Response response, const ConsumeQuery& query,
                        const std::optional<AckReport>& acks = std::nullopt) {
  response.no_store = true;
  if (acks) response.headers.add("X-Narad-Acked", cat(acks->acked));
  if (acks && !acks->outcomes.empty()) response.headers.add("X-Narad-Ack-Results", acks->outcomes);
  if (query.wait_clamped) response.headers.add("X-Narad-Wait-Clamped", format_duration(query.wait));
  return response;
}

http::Response nothing_response(std::uint32_t unavailable, DeliveryLimits limits) {
  http::Response response = http::empty_response(204);
  if (unavailable > 0) response.headers.add("X-Narad-Unavailable-Partitions", cat(unavailable));
  std::string names;
  for (const DeliveryLimit limit : kDeliveryLimits) {
    if ((limits & static_cast<DeliveryLimits>(limit)) == 0) continue;
    names += cat(names.empty() ? "" : ", ", to_string(limit));
  }
  if (!names.empty()) response.headers.add("X-Narad-Limit-Reached", names);
  return response;
}

// Returns the handles in the body of a POST.
Result<HandleList> take_acks(http::Request& request) {
  if (request.body.empty()) return HandleList();
  return parse_ack_list(std::exchange(request.body, {}));
}

ConsumeRequest lease_request(const Topic& topic, std::optional<PartitionId> partition,
                             const ConsumeQuery& query) {
  ConsumeRequest wanted;
  wanted.topic = topic.name;
  wanted.incarnation = topic.incarnation;
  wanted.partition = partition;
  wanted.max = query.max.value_or(1);
  wanted.local_only = query.local_only;
  wanted.visibility = query.visibility;
  wanted.wait = query.local_only ? Nanos(0) : query.wait;
  return wanted;
}

void allow_for_failed_acks(const AckReport& acks, ConsumeRequest& wanted) {
  // The client must learn of such a failure while the lease is still live.
  if (acks.needs_retry()) wanted.wait = Nanos(0);
  // An owner that did not respond to an ack would hold up the consume for as long again.
  if (!wanted.partition &&
      acks.outcomes.find(static_cast<char>(AckOutcome::unknown)) != std::string::npos)
    wanted.local_only = true;
}

bool has_other_body_type(const http::Request& request) {
  return request.method == http::Method::post && !request.body.empty() &&
         (check_json_type(request) || is_encoded(request));
}

Task<http::Response> replay(Context& context, const Topic& topic, ReplayRequest wanted,
                            formats::MessageFormat format) {
  const PartitionId partition = wanted.partition;
  auto record = co_await context.broker.replay(std::move(wanted));
  if (!record) co_return fail(context.env.log, "consume", record.error());
  if (!record.value()) co_return http::empty_response(204);
  std::string body;
  formats::append_message(body, topic, partition, *record.value(), nullptr, format);
  body += '\n';
  http::Response response = http::json_response(200, std::move(body));
  if (format.lines) response.content_type = kLines;
  // Api::handle() charges only the responses to a GET.
  if (!context.responses.charge(response)) co_return ResponseBudget::refusal();
  co_return response;
}

}  // namespace

Task<http::Response> consume(Context& context, http::Request request) {
  LogSink& log = context.env.log;
  auto parsed = parse_consume_query(http::Query(request.query()), context.options);
  if (!parsed) co_return finished(fail(log, "consume", parsed.error()), {});
  const ConsumeQuery query = parsed.value();
  const bool is_post = request.method == http::Method::post;
  if (has_other_body_type(request)) {
    auto refusal = check_json_type(request);
    if (!refusal) refusal = co_await decode_body(context, request, kConsumeBodyBytesMax);
    if (refusal) co_return finished(std::move(*refusal), query);
  }
  Result<HandleList> handles = is_post ? take_acks(request) : HandleList();
  if (!handles) co_return finished(fail(log, "consume", handles.error()), query);
  const std::string name(request.match.param("topic"));
  const metastore::TopicRowPtr row = context.broker.view()->topics.get(name);
  if (row == nullptr) co_return finished(topic_not_found_response(), query);
  std::optional<PartitionId> partition;
  if (query.partition) {
    auto in_topic = partition_in(row->topic, *query.partition);
    if (!in_topic) co_return finished(fail(log, "consume", in_topic.error()), query);
    partition = in_topic.value();
  }
  const InFlightLimit::Permit permit(context.consumes, request, query.max.value_or(1));
  if (!permit.granted()) co_return finished(context.consumes.refusal(), query);
  std::optional<AckReport> acks;
  if (is_post) acks.emplace();
  if (handles.value().size() > 0) {
    acks = co_await apply_acks(context, row->topic, std::move(handles.value()));
  }
  const formats::MessageFormat format{query.base64, accepts_lines(request)};
  if (query.offset) {
    ReplayRequest wanted{name, row->topic.incarnation, *partition, *query.offset};
    http::Response response = co_await replay(context, row->topic, std::move(wanted), format);
    co_return finished(std::move(response), query, acks);
  }
  const bool binary = query.max && accepts_binary(request, row->topic);
  const Topic* for_version_2 = binary && accepts_ids(request) ? &row->topic : nullptr;
  const Shape& shape = query.max && !format.lines ? kWrapped : kPlain;
  ConsumeRequest wanted = lease_request(row->topic, partition, query);
  wanted.bytes_max = (binary ? kWrapped : shape).lease_bytes_max;
  if (acks) allow_for_failed_acks(*acks, wanted);
  std::uint32_t unavailable = 0;
  DeliveryLimits limits = 0;
  wanted.unavailable = &unavailable;
  wanted.limits = &limits;
  messages::Consumers::Poll poll(context.options.consumers, row->topic.incarnation,
                                 poller_of(request, security::name_of(call_of(request).caller)));
  wanted.holder = poll.holder();
  auto found = co_await context.broker.consume(std::move(wanted));
  if (!found) co_return finished(fail(log, "consume", found.error()), query, acks);
  std::vector<LeasedMessage>& messages = found.value();
  if (messages.empty()) co_return finished(nothing_response(unavailable, limits), query, acks);
  const std::size_t leased = messages.size();
  const std::uint64_t budget = context.responses.available();
  http::Response response = binary && (for_version_2 == nullptr || fit_version_2(messages))
                                ? binary_response(messages, for_version_2, budget)
                                : messages_response(row->topic, messages, shape, format, budget);
  if (messages.size() == leased || !context.responses.charge(response)) {
    response = ResponseBudget::refusal();
  }
  poll.delivered(leased - messages.size());
  if (!messages.empty())
    co_await context.broker.revoke(name, row->topic.incarnation,
                                   broker::handles_of(std::exchange(messages, {})));
  co_return finished(std::move(response), query, acks);
}

}  // namespace narad::api
