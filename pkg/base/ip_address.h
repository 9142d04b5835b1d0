#pragma once
// IPv4 and IPv6 addresses and networks, and their text forms. Pure.
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace narad {

struct IpAddress {
  // An IPv4 address is stored in its mapped form, ::ffff:a.b.c.d, which is also how a listener on
  // both families reports it.
  std::array<std::uint8_t, 16> bytes{};

  bool is_v4() const;
  bool is_loopback() const;
  bool is_unspecified() const;  // 0.0.0.0 or ::
  friend bool operator==(const IpAddress&, const IpAddress&) = default;
};

// Parses an address without brackets, port or zone.
std::optional<IpAddress> parse_ip_address(std::string_view text);
// Returns the canonical form: "10.0.0.1" or "2001:db8::1".
std::string format_ip_address(const IpAddress& address);

struct IpNetwork {
  IpAddress base;
  unsigned prefix_bits = 128;  // of the 16 bytes

  // An IPv6 network contains no IPv4 address, even if it is ::/0.
  bool contains(const IpAddress& address) const;
};

// Parses "10.0.0.0/24", "2001:db8::/32" or a single address. Returns nullopt if the address has a
// bit set after the prefix, because "10.0.0.5/8" is more likely a mistake than a network.
std::optional<IpNetwork> parse_ip_network(std::string_view text);

}  // namespace narad
