#pragma once
// The deadlines of the API's requests. Handlers have shorter timeouts of their own for other nodes,
// so these end the requests that wait for a disk. The callback may run on an I/O thread.
#include <algorithm>
#include <string_view>

#include "pkg/http/server.h"

namespace narad::api {

inline constexpr std::string_view kLateText =
    "this node has not finished the request in time, and may still apply it: retry on another "
    "node, and check this node's /readyz";

// Returns the deadline of an ordinary request, given the setting http.write_timeout.
constexpr Nanos usual_deadline(Nanos write_timeout) {
  return std::clamp<Nanos>(write_timeout, std::chrono::seconds(30), std::chrono::hours(24));
}

// Gives each request that `inner` admits a deadline. A consume gets the longest wait on top of
// `usual`. An operator's command whose duration depends on the amount of data gets another hour.
http::Admit with_deadlines(http::Admit inner, Nanos usual, Nanos max_consume_wait);

}  // namespace narad::api
