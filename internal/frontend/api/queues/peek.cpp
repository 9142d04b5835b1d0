// GET /v1/topics/{topic}/messages: the unsettled messages of a topic, without leasing them.
#include "internal/frontend/api/queues/queue_routes.h"
#include "internal/frontend/api/status.h"
#include "internal/messages/formats/message_json.h"
#include "pkg/json/text.h"
#include "pkg/json/writer.h"

namespace narad::api {
namespace {

std::string peeked_body(Context& context, const http::Request& request, const Topic& topic,
                        const PeekQuery& query, const messages::PeekedMessages& found) {
  const UnixMillis now = context.env.clock.wall_millis();
  json::Writer w;
  w.begin_object().key("messages").begin_array();
  for (const messages::PlacedRecord& each : found.messages)
    w.raw(peeked_json(call_of(request).caller, topic, each, {.base64 = query.base64}, now));
  w.end_array();
  if (!query.filter.empty()) w.member("examined", found.examined);
  write_page_end(w, found);
  return w.end_object().take() + '\n';
}

}  // namespace

void write_page_end(json::Writer& w, const messages::PeekedMessages& page) {
  w.member("next_page_token", page.next ? cat(page.next->partition, ':', page.next->offset) : "");
  w.key("unavailable_partitions").begin_array();
  for (const auto& [partition, error] : page.unavailable) {
    w.begin_object().member("partition", partition).member("error", error).end_object();
  }
  w.end_array();
}

std::string peeked_json(const security::Caller& caller, const Topic& topic,
                        const messages::PlacedRecord& found, formats::MessageFormat format,
                        UnixMillis now) {
  const auto& [partition, peeked] = found;
  std::string text;
  formats::append_message(text, topic, partition, peeked.record, nullptr, format);
  text.pop_back();
  text +=
      cat(R"(,"state":")", to_string(peeked.state), R"(","delivery_count":)", peeked.deliveries);
  const UnixMillis until = now.plus(static_cast<std::int64_t>(peeked.wait_ms));
  if (peeked.state == MessageState::leased) text += cat(R"(,"lease_expires_at_ms":)", until);
  if (peeked.state == MessageState::delayed) text += cat(R"(,"ready_at_ms":)", until);
  if (peeked.behind_key) text += R"(,"behind_key":true)";
  if (!peeked.reason.empty()) text += cat(R"(,"reason":)", json::quote(peeked.reason));
  if (const HolderPtr& who = peeked.holder) {
    // As in the list of consumers, only they may see who and where the others are.
    const bool manages = security::may_manage(caller, &topic);
    json::Writer w;
    w.begin_object().member("user", manages ? who->user : "").member("client", who->client);
    w.member("address", manages ? who->address : "")
        .member("api", std::string_view(who->uses_sqs ? "sqs" : "native"));
    text += cat(R"(,"holder":)", w.end_object().take());
  }
  return text + '}';
}

Task<http::Response> serve_page(Context& context, http::Request request, const char* action,
                                std::optional<std::chrono::milliseconds> counts_for,
                                PageBody body) {
  LogSink& log = context.env.log;
  const auto parsed = parse_peek_query(http::Query(request.query()));
  if (!parsed) co_return fail(log, action, parsed.error());
  const PeekQuery& query = parsed.value();
  const auto row = find_queue(context, request);
  if (!row) co_return fail(log, action, row.error());
  const Topic& topic = row.value()->topic;
  const auto partition = partition_in(topic, query.partition);
  if (!partition) co_return fail(log, action, partition.error());

  const InFlightLimit::Permit permit(context.consumes, request, query.limit);
  if (!permit.granted()) co_return context.consumes.refusal();
  const messages::PeekRequest wanted{{partition.value(), query.offset},
                                     query.one_partition,
                                     query.limit,
                                     query.state,
                                     query.filter,
                                     counts_for};
  const auto found = co_await context.options.queues->peek(row.value(), wanted);
  if (!found) co_return fail(log, action, found.error());
  http::Response response =
      http::json_response(200, body(context, request, topic, query, found.value()));
  response.no_store = true;
  co_return response;
}

Task<http::Response> peek(Context& context, http::Request request) {
  return serve_page(context, std::move(request), "peek", std::nullopt, peeked_body);
}

}  // namespace narad::api
