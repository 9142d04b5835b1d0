// Handlers for liveness, readiness, metrics and the OpenAPI document.
#include "internal/frontend/api/forwarded.h"
#include "internal/frontend/api/gate.h"
#include "internal/frontend/api/routes.h"
#include "pkg/base/assert.h"
#include "pkg/http/query.h"
#include "pkg/json/writer.h"

namespace narad::api {

Task<http::Response> healthz(Context& context, http::Request) {
  const bool leaving = context.broker.readiness().shutting_down;
  co_return http::json_response(
      leaving ? 503 : 200, leaving ? "{\"status\":\"shutting down\"}\n" : "{\"status\":\"ok\"}\n");
}

Task<http::Response> readyz(Context& context, http::Request request) {
  Readiness readiness = context.broker.readiness();
  const bool for_proxy = http::Query(request.query()).first("for") == "proxy";
  if (for_proxy && readiness.ready && !readiness.shutting_down && context.options.answer_proxy) {
    std::string why = context.options.answer_proxy();
    readiness.ready = why.empty();
    if (!readiness.ready) readiness.waiting_for.push_back(std::move(why));
  }
  json::Writer w;
  if (readiness.ready && !readiness.shutting_down) {
    // The node stays ready despite these problems. Taking it out of service for a full disk would
    // keep consumers from emptying the disk.
    w.begin_object().member("status", "ready");
    // The node may be cut off, so clients and proxies prefer another. The generated haproxy.cfg
    // searches for these bytes.
    if (context.options.lacks_leader && context.options.lacks_leader()) w.member("no_leader", true);
    if (!readiness.waiting_for.empty()) {
      w.key("troubles").begin_array();
      for (const std::string& trouble : readiness.waiting_for) w.value(trouble);
      w.end_array();
    }
    if (!readiness.degraded.empty()) {
      w.key("degraded").begin_array();
      for (const std::string& code : readiness.degraded) w.value(code);
      w.end_array();
    }
    w.end_object();
    co_return http::json_response(200, w.take() + "\n");
  }
  w.begin_object().member("error", "not ready").key("waiting_for").begin_array();
  for (const std::string& reason : readiness.waiting_for) w.value(reason);
  w.end_array().end_object();
  co_return http::json_response(503, w.take() + "\n");
}

Task<http::Response> metrics_text(Context& context, http::Request request) {
  if (!context.options.metrics_on_api_port) {
    co_return http::error_response(
        404, "this port does not serve /metrics: use the address in the setting http.metrics_addr");
  }
  const security::Caller& caller = call_of(request).caller;
  const metastore::ViewPtr view = context.broker.view();
  if (auto denied = check_monitor(caller, *view)) co_return std::move(*denied);
  http::Response response;
  response.status = 200;
  response.content_type = metrics::kContentType;
  response.body = visible_metrics(caller, *view, context.registry.expose());
  co_return response;
}

Task<http::Response> openapi(Context&, http::Request request) {
  std::string document(openapi_document());
  // A prefix has no character that JSON would escape.
  if (const std::string_view prefix = forwarded_prefix(request.headers); !prefix.empty()) {
    constexpr std::string_view kServers = R"("servers": [{"url": "/)";
    const std::size_t at = document.find(kServers);
    NARAD_ASSERT(at != std::string::npos);
    document.insert(at + kServers.size(), prefix.substr(1));
  }
  co_return http::json_response(200, std::move(document));
}

}  // namespace narad::api
