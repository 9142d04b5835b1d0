#include "internal/frontend/api/trusted_proxies.h"

#include <memory>
#include <utility>

#include "internal/frontend/api/forwarded.h"
#include "pkg/base/assert.h"
#include "pkg/env/net.h"
#include "pkg/http/ascii.h"

namespace narad::api {
namespace {

http::Headers headers_without(const http::Headers& headers, std::string_view unwanted) {
  http::Headers kept;
  for (std::size_t i = 0; i < headers.size(); ++i) {
    const auto [name, value] = headers.at(i);
    if (!http::equal_ignoring_case(name, unwanted)) kept.add(name, value);
  }
  return kept;
}

void apply_forwarded(std::span<const IpNetwork> proxies, ForwardedHost host,
                     http::Request& request) {
  const auto sender = proxies.empty() ? std::nullopt : parse_ip_address(request.peer->host);
  if (!sender || !is_trusted_proxy(proxies, *sender)) {
    if (request.headers.get(kForwardedPrefix)) {
      request.headers = headers_without(request.headers, kForwardedPrefix);
    }
    return;
  }
  if (const auto client = forwarded_client(request.headers, proxies)) {
    request.peer = std::make_shared<const Endpoint>(Endpoint{format_ip_address(*client), 0});
  }
  if (host == ForwardedHost::ignored) return;
  const auto named = forwarded_host(request.headers);
  if (!named || named == request.headers.get("Host")) return;
  http::Headers changed = headers_without(request.headers, "Host");
  changed.add("Host", *named);
  request.headers = std::move(changed);
}

}  // namespace

http::Admit behind_proxies(const std::vector<std::string>& proxies, ForwardedHost host,
                           http::Admit inner) {
  std::vector<IpNetwork> networks;
  for (const std::string& proxy : proxies) {
    const auto network = parse_ip_network(proxy);
    NARAD_ASSERT(network.has_value(), proxy);
    networks.push_back(*network);
  }
  return [networks = std::move(networks), host, inner = std::move(inner)](http::Request& request) {
    apply_forwarded(networks, host, request);
    return inner(request);
  };
}

}  // namespace narad::api
