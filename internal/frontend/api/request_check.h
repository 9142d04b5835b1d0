#pragma once
// Finds the parts of a request that its route would not read. If ignoring such a part could change
// the outcome, the request is refused before its handler runs. Other unknown query parameters are
// accepted and reported. docs/http-api.md states the rules for clients. Pure.
#include <cstdint>
#include <string>
#include <string_view>

#include "internal/frontend/api/route_inputs.h"
#include "pkg/base/result.h"
#include "pkg/http/message.h"

namespace narad::api {

inline constexpr std::string_view kIgnoredParametersHeader = "X-Narad-Ignored-Parameters";

// What a route does. It determines which stray parameters are dangerous.
enum class RouteEffect : std::uint8_t { read, produce, consume, settle, change, cluster_change };

// The check for one route.
class RequestCheck {
 public:
  // `administrative`: the route changes topics, users or the cluster.
  RequestCheck(std::string_view pattern, bool administrative);

  // Returns true if the route reads every part of the request, so that run() can be skipped. It
  // makes one pass over the query and allocates nothing.
  bool is_plain(const http::Request& request) const;
  // Returns the value for kIgnoredParametersHeader, which is empty if nothing is ignored, or
  // invalid_argument. REQUIRES: the request has matched this route.
  Result<std::string> run(const http::Request& request) const;

 private:
  class Inspection;
  bool reads_body(bool has_receipt_handle) const;

  const RouteInputs* inputs_;
  RouteEffect effect_;
  bool destroys_;
  bool strict_;  // it refuses every unknown parameter
};

}  // namespace narad::api
