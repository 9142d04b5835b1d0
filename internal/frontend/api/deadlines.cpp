#include "internal/frontend/api/deadlines.h"

#include <utility>

#include "internal/frontend/api/options.h"

namespace narad::api {
namespace {

http::Response late_response() {
  http::Response response = http::error_response(503, kLateText);
  response.headers.add("Retry-After", "1");
  return response;
}

// For an ack, 503 would promise that it was not applied.
http::Response late_ack_response() { return http::text_response(502, kLateText); }

}  // namespace

http::Admit with_deadlines(http::Admit inner, Nanos usual, Nanos max_consume_wait) {
  const Nanos wait = max_consume_wait > Nanos(0) ? max_consume_wait : kWaitCeiling;
  return [inner = std::move(inner), usual, wait](http::Request& request) {
    http::Admission admission = inner(request);
    admission.deadline = {usual, late_response};
    if (request.match.route == nullptr) return admission;
    const std::string_view route = request.match.route->pattern;
    if (route.ends_with("/ack") || route.ends_with("/ack:batch")) {
      admission.deadline.response = late_ack_response;
    } else if (route.ends_with("/consume")) {
      admission.deadline.after += wait;
    } else if (route.starts_with("POST /v1/cluster/") || route.ends_with("/purge") ||
               route.ends_with("/discard")) {
      admission.deadline.after += std::chrono::hours(1);
    }
    return admission;
  };
}

}  // namespace narad::api
