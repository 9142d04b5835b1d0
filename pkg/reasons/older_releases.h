#pragma once
// Releases up to 0.12.0 send no reasons, so their errors are recognised by their texts. Those texts
// are fixed, whatever this release says. Pure.
#include <string_view>

#include "pkg/base/error.h"

namespace narad::reasons {

// The server has refused a request, without effect, because it predates a part of it.
inline constexpr ErrorReason kPredatesRoute{"predates_route"};  // or it is not a broker at all
inline constexpr ErrorReason kPredatesAttributes{"predates_attributes"};  // ids, headers and delays
inline constexpr ErrorReason kPredatesKeyBase64{"predates_key_base64"};
inline constexpr ErrorReason kPredatesResetRetention{"predates_reset_retention"};

// Adds the reasons that `text` implies to `error`. `text` is the message of an HTTP error response
// that came without reasons.
Error from_older_server(Error error, int status, std::string_view text);
// The same for an error that another node has sent without reasons.
Error from_older_node(const Error& error);
// The same for the result of one ack at another node. Its format has no field for reasons.
Error from_settle_result(const Error& error);

}  // namespace narad::reasons
