#pragma once
// Applies http.trusted_proxies to the requests of a listener, before anything else reads them.
#include <string>
#include <vector>

#include "pkg/http/server.h"

namespace narad::api {

enum class ForwardedHost : std::uint8_t {
  replaces_host,
  ignored,  // for requests whose signature covers the Host header
};

// Returns a callback that adjusts each request and then calls `inner`. A request from one of
// `proxies` gets the client's address, with port 0, as its `peer`, and X-Forwarded-Host as its
// Host. Any other request loses X-Forwarded-Prefix, so a handler may believe that header. The
// callback may run on an I/O thread. REQUIRES: parse_ip_network() accepts each of `proxies`.
http::Admit behind_proxies(const std::vector<std::string>& proxies, ForwardedHost host,
                           http::Admit inner);

}  // namespace narad::api
