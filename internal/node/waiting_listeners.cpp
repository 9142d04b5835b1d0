#include "internal/node/waiting_listeners.h"

#include <optional>
#include <utility>

#include "pkg/base/text.h"
#include "pkg/env/net.h"
#include "pkg/json/writer.h"

namespace narad::node {
namespace {

Task<http::Response> respond_while_waiting(std::string path, std::string why) {
  if (path == "/healthz") co_return http::json_response(200, "{\"status\":\"ok\"}\n");
  if (path != "/readyz") co_return http::error_response(503, cat("this node is not ready: ", why));
  json::Writer w;
  w.begin_object().member("error", "not ready").key("waiting_for").begin_array().value(why);
  w.end_array().end_object();
  co_return http::json_response(503, w.take() + "\n");
}

Task<std::optional<http::Response>> refuse_body(std::string why) {
  co_return co_await respond_while_waiting("", std::move(why));
}

http::ServerOptions few_connections() {
  http::ServerOptions options;
  options.connections_max = 64;
  return options;
}

// A large body gets the same 503 as a small one, and is not read.
http::Admit admit_while_waiting(std::function<std::string()> why) {
  return [why = std::move(why)](http::Request&) {
    http::Admission admission;
    admission.body_bytes_max = UINT64_MAX;
    admission.before_large_body = [why](const http::Request&) { return refuse_body(why()); };
    return admission;
  };
}

http::Handler handler_while_waiting(std::function<std::string()> why) {
  return [why = std::move(why)](http::Request&& request) {
    return respond_while_waiting(std::string(request.path()), why());
  };
}

}  // namespace

WaitingListeners::WaitingListeners(Env& env, Env& client_env,
                                   const std::function<std::string()>& why)
    : api_(client_env, few_connections(), admit_while_waiting(why), handler_while_waiting(why)),
      metrics_(env, few_connections(), admit_while_waiting(why), handler_while_waiting(why)) {}

Result<void> WaitingListeners::listen(const Config& config) {
  NARAD_TRY(const Endpoint api, parse_endpoint(config.http.addr));
  NARAD_TRY(api_.listen(api));
  if (config.http.metrics_addr.empty()) return ok();
  NARAD_TRY(const Endpoint metrics, parse_endpoint(config.http.metrics_addr));
  return metrics_.listen(metrics);
}

Task<void> WaitingListeners::stop() {
  co_await api_.stop(Nanos(0));
  co_await metrics_.stop(Nanos(0));
}

}  // namespace narad::node
