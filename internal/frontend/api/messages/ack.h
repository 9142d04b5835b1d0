#pragma once
// The parts of ack.cpp that a consume with acks uses. They run on the node's event loop. Private to
// this directory.
#include "internal/frontend/api/messages/ack_list.h"
#include "internal/frontend/api/routes.h"

namespace narad::api {

// Returns a 415 response if the request has a Content-Type other than JSON.
std::optional<http::Response> check_json_type(const http::Request& request);

// Acks every handle as ack:batch does. If the caller is cancelled meanwhile, for example because
// the client has disconnected, all acks are completed first and the cancellation is thrown
// afterwards. The broker's timeouts bound that delay. REQUIRES: `topic` outlives the task.
Task<AckReport> apply_acks(Context& context, const Topic& topic, HandleList list);

}  // namespace narad::api
