#pragma once
// Finds the reasons of the two kinds of errors that arrive as a bare text. Pure.
#include <string_view>

#include "pkg/base/error.h"

namespace narad::reasons {

// The server has refused a request, without effect, because it has no such route. Its address may
// be wrong.
inline constexpr ErrorReason kNoSuchRoute{"no_such_route"};

// Adds kNoSuchRoute to `error` if `status` and `text` are those of an HTTP router's own refusal.
Error from_router_response(const Error& error, int status, std::string_view text);
// Adds the reasons that the result of one ack at another node implies. Its format has no field for
// them.
Error from_settle_result(const Error& error);

}  // namespace narad::reasons
