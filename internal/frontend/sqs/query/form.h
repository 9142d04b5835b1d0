#pragma once
// Reads a request of the Query protocol, whose parameters are in its URL and its body.
#include <string>

#include "pkg/base/result.h"
#include "pkg/http/message.h"

namespace narad::sqs {

// A full batch has about 400 parameters.
inline constexpr std::size_t kFormParametersMax = 2000;
inline constexpr std::size_t kFormNameBytesMax = 256;
inline constexpr std::size_t kFormNamePartsMax = 8;
inline constexpr std::uint32_t kFormMemberNumberMax = 1000;

inline bool uses_query(const http::Request& request) {
  return !request.headers.get("X-Amz-Target");
}

// Returns the parameter Action, or an empty text.
std::string action_in_form(const http::Request& request);
// Returns the body that the request would have in the JSON protocol. With `at_queue`, a path other
// than "/" stands in for a missing QueueUrl.
Result<std::string> form_as_json(const http::Request& request, std::string_view action,
                                 bool at_queue);

}  // namespace narad::sqs
