#include "internal/frontend/api/forwarded.h"

#include <algorithm>

#include "pkg/base/text.h"
#include "pkg/http/ascii.h"

namespace narad::api {
namespace {

constexpr std::size_t kForwardedEntryBytesMax = 300;

// Calls `visit` with the entries of all fields of that name, last first, until it returns false.
template <class Visit>
void each_entry_backwards(const http::Headers& headers, std::string_view name, Visit visit) {
  for (std::size_t i = headers.size(); i-- > 0;) {
    auto [field, list] = headers.at(i);
    for (bool more = http::equal_ignoring_case(field, name); more;) {
      const std::size_t comma = list.rfind(',');
      more = comma != list.npos;
      std::string_view entry = more ? list.substr(comma + 1) : list;
      list = list.substr(0, comma);
      entry.remove_prefix(std::min(entry.find_first_not_of(" \t"), entry.size()));
      if (!visit(entry.substr(0, entry.find_last_not_of(" \t") + 1))) return;
    }
  }
}

// Returns "" unless the entry consists of letters, digits and `punctuation`.
std::string_view last_plain_entry(const http::Headers& headers, std::string_view name,
                                  std::string_view punctuation) {
  std::string_view last;
  each_entry_backwards(headers, name, [&](std::string_view entry) {
    last = entry;
    return false;
  });
  const bool plain = std::ranges::all_of(last, [&](char c) {
    const char lower = to_lower(c);
    return (lower >= 'a' && lower <= 'z') || (c >= '0' && c <= '9') ||
           punctuation.find(c) != punctuation.npos;
  });
  return plain && last.size() <= kForwardedEntryBytesMax ? last : std::string_view();
}

// Some load balancers add the port: "10.0.0.1:4711", "[2001:db8::1]:4711".
std::optional<IpAddress> address_in_entry(std::string_view entry) {
  if (const auto address = parse_ip_address(entry)) return address;
  const std::size_t colon = entry.rfind(':');
  if (colon != entry.npos && parse_number<std::uint16_t>(entry.substr(colon + 1))) {
    entry = entry.substr(0, colon);
  }
  if (entry.starts_with('[') && entry.ends_with(']')) entry = entry.substr(1, entry.size() - 2);
  return parse_ip_address(entry);
}

}  // namespace

bool is_trusted_proxy(std::span<const IpNetwork> proxies, const IpAddress& address) {
  return std::ranges::any_of(proxies, [&](const IpNetwork& n) { return n.contains(address); });
}

std::optional<IpAddress> forwarded_client(const http::Headers& headers,
                                          std::span<const IpNetwork> proxies) {
  std::optional<IpAddress> client;
  each_entry_backwards(headers, "X-Forwarded-For", [&](std::string_view entry) {
    const auto address = address_in_entry(entry);
    if (address) client = address;
    return address && is_trusted_proxy(proxies, *address);
  });
  return client;
}

std::optional<std::string_view> forwarded_host(const http::Headers& headers) {
  const std::string_view host = last_plain_entry(headers, "X-Forwarded-Host", "-._:[]");
  return host.empty() ? std::nullopt : std::optional(host);
}

std::string_view forwarded_prefix(const http::Headers& headers) {
  const std::string_view prefix = last_plain_entry(headers, kForwardedPrefix, "-._~%/");
  // A URL that starts with two slashes names another host.
  if (!prefix.starts_with('/') || prefix.starts_with("//")) return {};
  return prefix.substr(0, prefix.find_last_not_of('/') + 1);
}

}  // namespace narad::api
