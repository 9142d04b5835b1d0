#pragma once
// What the handlers in this directory share.
#include "internal/api/queues/queues.h"
#include "internal/api/routes.h"

namespace narad::api {

// Returns the topic in the request's path. Errors: not_found, and unavailable if this listener has
// no Queues.
inline Result<metastore::TopicRowPtr> find_queue(Context& context, const http::Request& request) {
  metastore::TopicRowPtr row = context.broker.view()->topics.get(request.match.param("topic"));
  if (row == nullptr) return Error(Errc::not_found, "topic not found");
  if (context.options.queues == nullptr) {
    return Error(Errc::unavailable, "this node does not serve peeks, purges and redrives");
  }
  return row;
}

}  // namespace narad::api
