#include "internal/node/metrics_listener.h"

#include <utility>

#include "internal/frontend/api/readiness_gate.h"
#include "internal/node/http_options.h"

namespace narad::node {
namespace {

// These connections use the descriptors that DescriptorBudget reserves, so there can be only a few.
constexpr std::size_t kConnectionsMax = 12;
constexpr std::size_t kTurnedAwayMax = 4;

http::ServerOptions listener_options(const Config& config, metrics::Registry& registry) {
  http::ServerOptions options;
  options.read_timeout = config.http.read_timeout;
  options.write_timeout = config.http.write_timeout;
  options.idle_timeout = config.http.idle_timeout;
  options.connections_max = kConnectionsMax;
  options.turned_away_max = kTurnedAwayMax;
  options.served_when_full = api::is_always_served;
  options.on_refusal = refusal_counter(registry);
  return options;
}

Task<http::Response> not_served(http::Method method, RefusalCounter count) {
  http::Response response =
      http::error_response(404, "this port serves only /metrics, /healthz and /readyz");
  count({nullptr, method, response.status, response.body.size()});
  co_return response;
}

http::Admit admit_small(const api::Api& api) {
  return [place = http::admit_with(api.router())](http::Request& request) {
    http::Admission admission = place(request);
    admission.body_bytes_max = http::Admission::kSmallBodyMax;
    return admission;
  };
}

http::Handler monitoring_routes_of(api::Api& api, metrics::Registry& registry) {
  return [&api, count = refusal_counter(registry)](http::Request&& request) {
    return api::is_always_served(request.path()) ? api.handle(std::move(request))
                                                 : not_served(request.method, count);
  };
}

}  // namespace

api::Options MetricsListener::opened(api::Options options) {
  options.metrics_on_api_port = true;
  options.metrics_unauthenticated = true;
  return options;
}

MetricsListener::MetricsListener(Env& env, const Config& config, metrics::Registry& registry,
                                 std::unique_ptr<api::Api> api)
    : env_(env),
      address_(config.http.metrics_addr),
      api_(std::move(api)),
      server_(env, listener_options(config, registry), admit_small(*api_),
              monitoring_routes_of(*api_, registry)) {}

Result<void> MetricsListener::listen() {
  const auto at = parse_endpoint(address_);
  const Result<void> listening = at ? server_.listen(at.value()) : Result<void>(at.error());
  if (!listening) return listening.error().with_context("http.metrics_addr");
  NARAD_LOG_INFO(env_.log, "serving metrics and health checks",
                 {"metrics_addr", to_string(server_.local().front())});
  return ok();
}

}  // namespace narad::node
