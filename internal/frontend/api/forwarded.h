#pragma once
// The rules for the X-Forwarded-* headers, with which a reverse proxy describes the request that it
// received. Any client can send them, so they count only from a trusted address. Pure.
#include <optional>
#include <span>
#include <string_view>

#include "pkg/base/ip_address.h"
#include "pkg/http/message.h"

namespace narad::api {

inline constexpr std::string_view kForwardedPrefix = "X-Forwarded-Prefix";

bool is_trusted_proxy(std::span<const IpNetwork> proxies, const IpAddress& address);

// Returns the client in X-Forwarded-For. Each proxy appends the address that called it, so the list
// is read from its end, up to the first address that is not a trusted proxy; the client may have
// invented the ones before that. An entry that is not an address ends the search at the proxy that
// wrote it. Returns nullopt if the last entry is not an address.
std::optional<IpAddress> forwarded_client(const http::Headers& headers,
                                          std::span<const IpNetwork> proxies);

// Returns the last entry of X-Forwarded-Host, or nullopt unless it is a host with an optional port.
std::optional<std::string_view> forwarded_host(const http::Headers& headers);

// Returns the last entry of X-Forwarded-Prefix without a final slash, such as "/narad". Returns ""
// unless it is an absolute path of letters, digits and "-._~%/".
std::string_view forwarded_prefix(const http::Headers& headers);

}  // namespace narad::api
