#pragma once
// Parses and builds the Authorization header of HTTP Basic authentication (RFC 7617). Pure
// functions.
#include <optional>
#include <string>
#include <string_view>

namespace narad::security {

struct Credentials {
  std::string username;  // without ':'
  std::string password;  // may contain ':' and may be empty
};

// Returns whether `text` contains an ASCII control character, which Basic credentials must not.
bool has_control(std::string_view text);

// Parses "Basic" (in any case), one space, and the padded base64 of "username:password", which must
// be UTF-8 without control characters. Returns nullopt for anything else.
std::optional<Credentials> parse_basic(std::string_view authorization);

// Returns the header value for these credentials.
// REQUIRES: the username contains no ':'.
std::string basic_header(std::string_view username, std::string_view password);

}  // namespace narad::security
