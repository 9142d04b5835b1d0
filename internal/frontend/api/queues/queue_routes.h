#pragma once
// What the handlers in this directory share.
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/routes.h"
#include "internal/messages/formats/message_json.h"
#include "internal/messages/interface/queues.h"
#include "pkg/base/text.h"
#include "pkg/json/writer.h"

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

// Reads the page that the request's query names, and responds with its `body`.
using PageBody = std::string (*)(Context&, const http::Request&, const Topic&, const PeekQuery&,
                                 const messages::PeekedMessages&);
Task<http::Response> serve_page(Context& context, http::Request request, const char* action,
                                std::optional<std::chrono::milliseconds> counts_for, PageBody body);
// Adds next_page_token and unavailable_partitions to an open object.
void write_page_end(json::Writer& w, const messages::PeekedMessages& page);
// Returns a rate as a JSON number for each second.
inline std::string format_rate(std::uint64_t per_ks) {
  return cat(per_ks / 1000, '.', per_ks / 100 % 10, per_ks / 10 % 10, per_ks % 10);
}

// Returns the JSON object of a message with its state.
std::string peeked_json(const security::Caller& caller, const Topic& topic,
                        const messages::PlacedRecord& found, formats::MessageFormat format,
                        UnixMillis now);

}  // namespace narad::api
