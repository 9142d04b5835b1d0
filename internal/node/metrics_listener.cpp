#include "internal/node/metrics_listener.h"

#include <utility>

#include "internal/node/http_options.h"

namespace narad::node {
namespace {

// These connections use the descriptors that DescriptorBudget reserves, so there can be only a few.
constexpr std::size_t kConnectionsMax = 12;
constexpr std::size_t kTurnedAwayMax = 4;

http::ServerOptions listener_options(const Config& config) {
  http::ServerOptions options;
  options.read_timeout = config.http.read_timeout;
  options.write_timeout = config.http.write_timeout;
  options.idle_timeout = config.http.idle_timeout;
  options.connections_max = kConnectionsMax;
  options.turned_away_max = kTurnedAwayMax;
  options.served_when_full = is_always_served;
  return options;
}

Task<http::Response> not_served() {
  co_return http::error_response(404, "this port serves only /metrics, /healthz and /readyz");
}

http::Admit admit_small(const api::Api& api) {
  return [place = http::admit_with(api.router())](http::Request& request) {
    http::Admission admission = place(request);
    admission.body_bytes_max = http::Admission::kSmallBodyMax;
    return admission;
  };
}

http::Handler monitoring_routes_of(api::Api& api) {
  return [&api](http::Request&& request) {
    return is_always_served(request.path()) ? api.handle(std::move(request)) : not_served();
  };
}

}  // namespace

api::Options MetricsListener::opened(api::Options options) {
  options.metrics_on_api_port = true;
  options.metrics_unauthenticated = true;
  return options;
}

MetricsListener::MetricsListener(Env& env, const Config& config, std::unique_ptr<api::Api> api)
    : env_(env),
      address_(config.http.metrics_addr),
      api_(std::move(api)),
      server_(env, listener_options(config), admit_small(*api_), monitoring_routes_of(*api_)) {}

Result<void> MetricsListener::listen() {
  const auto at = parse_endpoint(address_);
  const Result<void> listening = at ? server_.listen(at.value()) : Result<void>(at.error());
  if (!listening) return listening.error().with_context("http.metrics_addr");
  NARAD_LOG_INFO(env_.log, "serving metrics and health checks",
                 {"metrics_addr", to_string(server_.local().front())});
  return ok();
}

}  // namespace narad::node
