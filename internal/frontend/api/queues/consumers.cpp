// GET /v1/topics/{topic}/consumers: who has polled the topic lately, on any node.
#include "internal/frontend/api/queues/consumers.h"

#include "internal/frontend/api/queues/queue_routes.h"
#include "internal/frontend/api/status.h"
#include "pkg/env/net.h"
#include "pkg/json/writer.h"

namespace narad::api {

messages::Poller poller_of(const http::Request& request, std::string_view user) {
  std::string_view client = request.headers.get("X-Narad-Client").value_or("");
  if (client.empty()) client = request.headers.get("User-Agent").value_or("");
  return {user, client, request.peer->host};
}

Task<http::Response> list_consumers(Context& context, http::Request request) {
  const auto row = find_queue(context, request, false);
  if (!row) co_return fail(context.env.log, "list consumers", row.error());
  if (context.options.consumers == nullptr)
    co_return http::error_response(503, "this node does not track consumers");
  const Topic& topic = row.value()->topic;
  const messages::ConsumerList list = co_await context.options.consumers->list(topic.incarnation);
  const std::int64_t now = context.env.clock.wall_millis().value();
  json::Writer w;
  w.begin_object().member("topic", topic.name).key("consumers").begin_array();
  for (const SeenConsumer& c : list.consumers) {
    w.begin_object().member("user", c.user).member("client", c.client).member("address", c.address);
    w.member("api", std::string_view(c.uses_sqs ? "sqs" : "native"));
    w.member("last_poll_at_ms",
             c.idle_ms >= kIdleUnknown ? 0 : now - static_cast<std::int64_t>(c.idle_ms));
    w.member("waiting_polls", c.waiting_polls).member("deliveries", c.deliveries);
    w.member("in_flight", c.load.in_flight);
    w.key("acks_per_second").raw(format_rate(c.load.acks_per_ks));
    w.key("nacks_per_second").raw(format_rate(c.load.nacks_per_ks));
    w.key("expiries_per_second").raw(format_rate(c.load.expiries_per_ks));
    w.end_object();
  }
  w.end_array().member("partitions_unavailable", list.partitions_unavailable);
  w.member("complete",
           list.partitions_unavailable == 0 && list.unavailable_nodes.empty() && !list.truncated);
  w.member("truncated", list.truncated).key("unavailable_nodes").begin_array();
  for (const auto& [node, error] : list.unavailable_nodes)
    w.begin_object().member("node", node).member("error", error).end_object();
  http::Response response = http::json_response(200, w.end_array().end_object().take() + '\n');
  response.no_store = true;
  co_return response;
}

}  // namespace narad::api
