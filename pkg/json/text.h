#pragma once
// Pure functions on JSON text that do not build a tree: validation, string quoting, pretty-printing
// and compaction. Nesting depth is limited, which also bounds the size of the output.
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "pkg/base/result.h"

namespace narad::json {

// The deepest nesting at which a message payload is still treated as JSON. The limit bounds the
// stack use of Boost's recursive parser.
inline constexpr std::size_t kPayloadDepthMax = 1000;
// The deepest nesting allowed in a request body of the API.
inline constexpr std::size_t kBodyDepthMax = 64;

// Reasons of the errors of check() and Document::parse().
inline constexpr ErrorReason kTooDeep{"json_too_deep"};
inline constexpr ErrorReason kLoneSurrogate{"json_lone_surrogate"};

// Checks that `text` is valid UTF-8 and holds exactly one JSON value, optionally surrounded by
// white space. Escaped lone surrogates and exponents that overflow an integer are rejected. Returns
// invalid_argument with the problem and its byte offset.
Result<void> check(std::string_view text, std::size_t depth_max);

// Returns whether a payload can be embedded verbatim in a JSON response, that is, whether
// check(text, kPayloadDepthMax) succeeds.
bool is_payload(std::string_view text);

// Returns `text` as a quoted JSON string. See append_json_string() in pkg/base/text.h.
std::string quote(std::string_view text);

// Reformats `text` with two-space indentation, `"key": value`, `{}` and `[]` for empty containers,
// and no final newline. Key order, duplicates and the spelling of strings and numbers are
// preserved. Returns nullopt if `text` is not valid JSON or is nested deeper than kPayloadDepthMax.
std::optional<std::string> pretty(std::string_view text);
// Removes all white space outside strings. Returns nullopt if `text` is not valid JSON.
std::optional<std::string> compact(std::string_view text);

}  // namespace narad::json
