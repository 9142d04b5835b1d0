#pragma once
// Keeps a web page from using a visitor's browser, with its remembered login or its access to
// localhost, as a client of the broker. Other clients send none of these headers. Pure.
#include <optional>
#include <string>

#include "internal/api/options.h"
#include "pkg/http/message.h"

namespace narad::api {

// Why a request that changes something must be refused: a page of another origin made it.
std::optional<std::string> check_origin(const http::Headers& headers, const Options& options);

// Why a request to a development broker must be refused: its Host is a DNS name that somebody else
// may have pointed at this machine (DNS rebinding).
std::optional<std::string> check_host(const http::Headers& headers, const Options& options);

}  // namespace narad::api
