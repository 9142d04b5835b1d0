#pragma once
// The wait before the response to a change that a node would otherwise briefly ignore. Runs on the
// node's event loop.
#include <string>
#include <vector>

#include "internal/frontend/api/context.h"
#include "pkg/base/words.h"
#include "pkg/http/message.h"

namespace narad::api {

// Waits until the other members know of a change, such as a revoked key or a deleted topic. Adds a
// header that names those that may not. `context` outlives the task.
inline Task<http::Response> once_members_know(Context& context, http::Response response) {
  const std::vector<std::string> behind = co_await context.admin.await_members();
  if (!behind.empty()) response.headers.add("X-Narad-Unconfirmed-Nodes", joined(behind));
  co_return response;
}

}  // namespace narad::api
