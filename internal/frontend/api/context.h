#pragma once
// Context holds what the handlers of the HTTP API and of the SQS endpoint share, so that both count
// towards the same limits. The Api owns it, and it is used on the node's event loop.
#include <map>
#include <optional>

#include "internal/core/model/messages/message_id.h"
#include "internal/frontend/api/broker.h"
#include "internal/frontend/api/http_metrics.h"
#include "internal/frontend/api/in_flight_limit.h"
#include "internal/frontend/api/options.h"
#include "internal/frontend/api/request_body.h"
#include "internal/frontend/api/response_budget.h"
#include "internal/frontend/api/topics/fanout.h"
#include "internal/messages/schemas/schemas.h"
#include "internal/operations/interface/admin.h"
#include "internal/security/security.h"
#include "pkg/async/turns.h"

namespace narad::plans {
class Service;
}

namespace narad::api {

struct Context {
  Context(Env& e, Broker& b, operations::Admin& a, security::Security& s, metrics::Registry& r,
          Options o)
      : env(e),
        broker(b),
        admin(a),
        security(s),
        registry(r),
        options(std::move(o)),
        http_metrics(r) {}
  Env& env;
  Broker& broker;
  operations::Admin& admin;
  security::Security& security;
  metrics::Registry& registry;
  const Options options;
  plans::Service* plans = nullptr;  // set before the first request
  HttpMetrics http_metrics;
  Fanout* fanout = nullptr;  // null: the lag of children is unknown
  schemas::SchemaCache schemas{env, options.schema_cache_bytes};
  schemas::PayloadValidator validator{env, registry, schemas};
  Turns batch_parsing{env};
  ResponseBudget responses{options.response_bytes_max};
  Decompression decompression{env};
  InFlightLimit consumes{"http.max_consume_in_flight_per_identity", options.max_consumes_in_flight};
  InFlightLimit produces{"http.max_produce_in_flight_per_identity", options.max_produces_in_flight};
  // For each topic, a counter that selects the partition of the next message without a key.
  std::map<Incarnation, std::uint64_t> keyless_turns;
  std::optional<MessageIdSource> ids;  // made for the first message
};

// Returns the 409 response for a request that needs feature level `level`, or nullopt if catching
// up with the leader shows that the cluster has reached it.
Task<std::optional<http::Response>> refuse_below_level(Context& context, std::uint64_t level);

// Returns a media type header's value in lower case and without parameters, such as
// "application/json".
std::string media_type(std::string_view header);

}  // namespace narad::api
