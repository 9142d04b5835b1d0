#pragma once
// Checks against cross-site request forgery and DNS rebinding. Without them, a web page could use a
// visitor's browser, with its saved login or its access to localhost, as a client of the broker.
// The origin check relies on headers that only browsers send. Pure functions.
#include <optional>
#include <string>

#include "internal/frontend/api/options.h"
#include "pkg/http/message.h"

namespace narad::api {

// Returns the reason to refuse a state-changing request if a page of another, untrusted origin made
// it. Otherwise returns nullopt.
std::optional<std::string> check_origin(const http::Headers& headers, const Options& options);

// Returns the reason to refuse a request to a development broker if its Host is an untrusted DNS
// name, which an attacker may have pointed at this machine. Otherwise returns nullopt.
std::optional<std::string> check_host(const http::Headers& headers, const Options& options);

}  // namespace narad::api
