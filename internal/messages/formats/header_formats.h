#pragma once
// The forms of a message's headers in requests and responses. The parsers return invalid_argument
// for anything that check_headers() refuses. Pure.
//
// HTTP fields: `X-Narad-Header-NAME: text` and `X-Narad-Binary-Header-NAME: base64`. Proxies change
// the case of field names, so NAME is put in lower case.
//
// JSON: an object whose values are strings, or {"base64":"…"} for binary ones.
//
// binary: for each header a u8 that is 1 if it is binary, a u16 name length, a u16 value length,
// the name and the value.
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/messages/attributes.h"

namespace narad::http {
class Headers;
}
namespace narad::json {
class Value;
}

namespace narad::formats {

Result<MessageHeaders> parse_header_fields(const http::Headers& fields);
// Adds the field `traceparent` as a header, if that keeps the headers valid. Tracing libraries add
// it to every request, so it never causes a refusal.
void add_trace_header(const http::Headers& fields, MessageHeaders& headers);
Result<MessageHeaders> parse_json_headers(json::Value object, std::size_t bytes_max);
// Whether binary_headers() can express them.
bool fit_binary_format(const MessageHeaders& headers);
Result<MessageHeaders> parse_binary_headers(std::string_view block);

void append_json_headers(std::string& out, const MessageHeaders& headers);
std::string binary_headers(const MessageHeaders& headers);

}  // namespace narad::formats
