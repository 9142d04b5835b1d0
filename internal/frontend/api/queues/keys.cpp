// GET /v1/topics/{topic}/keys: the keys of a fair topic that have the most messages.
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/queues/queue_routes.h"
#include "internal/frontend/api/status.h"
#include "pkg/base/text.h"
#include "pkg/json/writer.h"

namespace narad::api {
namespace {

void write_key_load(json::Writer& w, PartitionId partition, const KeyLoad& load) {
  w.begin_object();
  if (!is_utf8(load.key)) {
    w.member("key", to_base64(as_bytes(load.key)));
    w.member("key_encoding", std::string_view("base64"));
  } else if (!load.key.empty()) {
    w.member("key", load.key);
  }
  w.member("partition", partition).member("waiting", load.waiting);
  w.member("in_flight", load.in_flight).member("delayed", load.delayed);
  w.key("limits_reached").begin_array();
  for (const DeliveryLimit limit : kDeliveryLimits) {
    if ((load.limits & static_cast<DeliveryLimits>(limit)) != 0) w.value(to_string(limit));
  }
  w.end_array().end_object();
}

std::string keys_body(const Topic& topic, const messages::TopicKeys& found) {
  json::Writer w;
  w.begin_object().member("topic", topic.name).key("keys").begin_array();
  for (const auto& [partition, load] : found.keys) write_key_load(w, partition, load);
  w.end_array().member("total_keys", found.total).member("unscanned_messages", found.unread);
  w.key("unavailable_partitions").begin_array();
  for (const auto& [partition, error] : found.unavailable)
    w.begin_object().member("partition", partition).member("error", error).end_object();
  return w.end_array().end_object().take() + '\n';
}

}  // namespace

Task<http::Response> list_keys(Context& context, http::Request request) {
  LogSink& log = context.env.log;
  const auto query = parse_keys_query(http::Query(request.query()));
  if (!query) co_return fail(log, "list keys", query.error());
  auto row = find_queue(context, request);
  // The topic may have just become fair through another node.
  if (row && !row.value()->topic.fair_rules().fair && co_await context.broker.catch_up())
    row = find_queue(context, request);
  if (!row) co_return fail(log, "list keys", row.error());
  const Topic& topic = row.value()->topic;
  if (!topic.fair_rules().fair) {
    co_return http::error_response(
        409, cat("only a fair topic counts its messages by key, and ", topic.name, " is not: ",
                 topic.ordering.ordered ? "peek at its messages instead" : "set fair to true"));
  }
  const InFlightLimit::Permit permit(context.consumes, request, query.value().limit);
  if (!permit.granted()) co_return context.consumes.refusal();
  const messages::TopicKeys found =
      co_await context.options.queues->keys(row.value(), query.value().limit, query.value().order);
  http::Response response = http::json_response(200, keys_body(topic, found));
  response.no_store = true;
  co_return response;
}

}  // namespace narad::api
