#pragma once
// Turns another node's error response into an error that may be passed on to a client.
#include <string_view>

#include "pkg/base/error.h"

namespace narad::wire {

// The peer server did not execute the call: the caller is excluded or a stranger, or the call is
// unknown or too large.
inline constexpr ErrorReason kDeclined{"declined"};

// Returns the error of the call's handler. A response of the peer server itself is about the two
// nodes and never about the client's request, so it is `unavailable`, or `internal` for a 500.
Error error_of_refusal(int status, std::string_view body);

}  // namespace narad::wire
