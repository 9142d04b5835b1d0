#pragma once
// What the handlers in this directory share.
#include "internal/frontend/api/routes.h"
#include "internal/messages/formats/message_json.h"
#include "internal/messages/interface/queues.h"

namespace narad::api {

// Returns the topic in the request's path. Errors: not_found, and unavailable if the request
// `needs_queues` and this listener has none.
inline Result<metastore::TopicRowPtr> find_queue(Context& context, const http::Request& request,
                                                 bool needs_queues = true) {
  metastore::TopicRowPtr row = context.broker.view()->topics.get(request.match.param("topic"));
  if (row == nullptr) return no_such_topic();
  if (needs_queues && context.options.queues == nullptr) {
    return Error(Errc::unavailable, "this node does not serve peeks, purges and redrives");
  }
  return row;
}

// Returns the JSON object of a message with its state.
std::string peeked_json(const Topic& topic, const messages::PlacedRecord& found,
                        formats::MessageFormat format, UnixMillis now);

}  // namespace narad::api
