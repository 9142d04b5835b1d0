#pragma once
// Parses a broker's URL as a user would type it.
#include <string>
#include <string_view>

#include "pkg/base/result.h"
#include "pkg/env/net.h"

namespace narad::client {

struct ServerUrl {
  Endpoint endpoint;
  std::string base;  // the path prefix before "/v1/..."; empty or "/prefix"
  bool tls = false;  // https
};

// Parses "http://host:port/prefix" or the same with https. The scheme defaults to http, and the
// port to 80 (443 for https). Trailing slashes are dropped. Returns invalid_argument for any other
// form, such as a URL with user info, a query or no host.
Result<ServerUrl> parse_server_url(std::string_view text);

}  // namespace narad::client
