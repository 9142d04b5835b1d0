#include "internal/frontend/api/readiness_gate.h"

#include <utility>

#include "internal/frontend/api/api.h"
#include "internal/frontend/api/context.h"
#include "pkg/base/text.h"

namespace narad::api {

bool is_health_check(std::string_view path) { return path == "/healthz" || path == "/readyz"; }

bool is_always_served(std::string_view path) { return is_health_check(path) || path == "/metrics"; }

ReadinessGate::ReadinessGate(Api& api, std::function<bool()> ready,
                             std::function<std::string()> why_not_ready)
    : api_(api), ready_(std::move(ready)), why_not_ready_(std::move(why_not_ready)) {}

// A request with a large body is authenticated before any handler runs. The callback may run on an
// I/O thread, so only the check that it returns may ask the node.
http::Admit ReadinessGate::admit() const {
  return [this, inner = api_.admit()](http::Request& request) {
    http::Admission admission = inner(request);
    if (admission.before_large_body) {
      admission.before_large_body =
          [this, check = std::move(admission.before_large_body)](const http::Request& head) {
            return ready_() ? check(head) : refuse_large_body(head);
          };
    }
    return admission;
  };
}

http::Handler ReadinessGate::handler() const {
  return [this](http::Request&& request) {
    if (ready_() || is_always_served(request.path())) return api_.handle(std::move(request));
    return refuse(request);
  };
}

Task<http::Response> ReadinessGate::refuse(const http::Request& request) const {
  http::Response response =
      http::error_response(503, cat("this node is not ready: ", why_not_ready_()));
  api_.context().http_metrics.served(request.match.route, request.method, 0, response.status,
                                     response.body.size(), Nanos(0));
  co_return response;
}

Task<std::optional<http::Response>> ReadinessGate::refuse_large_body(
    const http::Request& request) const {
  co_return co_await refuse(request);
}

}  // namespace narad::api
