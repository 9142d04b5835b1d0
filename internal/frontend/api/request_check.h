#pragma once
// Refuses a request that has a part which its route would not read: a query parameter, a body, or a
// header field that asks for another outcome. docs/http-api.md states the rules for clients. Pure.
#include "internal/frontend/api/route_inputs.h"
#include "pkg/base/result.h"
#include "pkg/http/message.h"

namespace narad::api {

// Returns invalid_argument unless a route with these inputs reads all of the request. It allocates
// nothing for a usual request.
Result<void> check_request(const RouteInputs& inputs, const http::Request& request);

}  // namespace narad::api
