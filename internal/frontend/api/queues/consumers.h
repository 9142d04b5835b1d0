#pragma once
// Describes the sender of a consume request for the list of a topic's consumers. The SQS endpoint
// uses it too.
#include "internal/messages/interface/consumers.h"
#include "pkg/http/message.h"

namespace narad::api {

// The result refers to the request and to `user`.
messages::Poller poller_of(const http::Request& request, std::string_view user);

}  // namespace narad::api
