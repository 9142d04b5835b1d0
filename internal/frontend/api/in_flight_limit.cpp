#include "internal/frontend/api/in_flight_limit.h"

#include <algorithm>

#include "internal/frontend/api/gate.h"
#include "pkg/base/text.h"
#include "pkg/env/net.h"

namespace narad::api {

InFlightLimit::Permit::Permit(InFlightLimit& limit, const http::Request& request,
                              std::size_t weight) {
  if (limit.weight_max_ == 0) return;
  const security::Caller& caller = call_of(request).caller;
  const std::string& identity = caller != nullptr ? caller->username : request.peer->host;
  weight_ = static_cast<std::uint32_t>(std::min<std::size_t>(weight, limit.weight_max_));
  entry_ = limit.weights_->try_emplace(identity, 0).first;
  granted_ = weight_ <= limit.weight_max_ - entry_->second;  // always true for a new entry
  if (!granted_) return;
  entry_->second += weight_;
  weights_ = limit.weights_;
}

InFlightLimit::Permit::~Permit() {
  if (weights_ == nullptr) return;
  entry_->second -= weight_;
  if (entry_->second == 0) weights_->erase(entry_);
}

http::Response InFlightLimit::refusal() const {
  http::Response response = http::error_response(
      429, cat("too many requests in flight: one user or address may have requests for ",
               weight_max_, " messages in progress on this node (", setting_, "); retry later"));
  response.headers.add("Retry-After", "1");
  return response;
}

}  // namespace narad::api
