// Reads arbitrary X-Forwarded-* headers. The first line of the input is a trusted network, and each
// further line is a field. Nothing that a client sends may hide the address that a proxy appends.
#include <cstdint>
#include <string>
#include <vector>

#include "internal/frontend/api/forwarded.h"
#include "pkg/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad;
  std::string_view text(reinterpret_cast<const char*>(data), size);
  std::vector<IpNetwork> proxies;
  if (const auto network = parse_ip_network(text.substr(0, text.find('\n')))) {
    NARAD_ASSERT(network->contains(network->base));
    proxies.push_back(*network);
  }
  http::Headers headers;
  while (text.find('\n') != text.npos) {
    text.remove_prefix(text.find('\n') + 1);
    for (const char* name : {"X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Prefix"}) {
      headers.add(name, text.substr(0, text.find('\n')));
    }
  }
  if (const auto client = api::forwarded_client(headers, proxies)) {
    NARAD_ASSERT(parse_ip_address(format_ip_address(*client)) == client);
    NARAD_ASSERT(!client->is_loopback() || !client->is_unspecified());
  }
  NARAD_ASSERT(api::forwarded_host(headers).value_or("").find_first_of("/@ ") == text.npos);
  const std::string_view prefix = api::forwarded_prefix(headers);
  NARAD_ASSERT(prefix.find_first_of("\"\\{:") == text.npos && !prefix.starts_with("//"));
  NARAD_ASSERT(prefix.empty() || (prefix.starts_with('/') && !prefix.ends_with('/')));

  const auto appended = parse_ip_address("192.0.2.1");
  headers.add("X-Forwarded-For", "192.0.2.1");
  NARAD_ASSERT(api::is_trusted_proxy(proxies, *appended) ||
               api::forwarded_client(headers, proxies) == appended);
  return 0;
}
