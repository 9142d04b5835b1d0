#include "pkg/base/ip_address.h"

#include <arpa/inet.h>

#include <algorithm>

#include "pkg/base/text.h"

namespace narad {
namespace {

constexpr std::array<std::uint8_t, 12> kMappedPrefix = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};

IpAddress first_bits(IpAddress address, unsigned bits) {
  for (std::uint8_t& byte : address.bytes) {
    const unsigned kept = std::min(bits, 8u);
    byte &= static_cast<std::uint8_t>(0xff00u >> kept);
    bits -= kept;
  }
  return address;
}

}  // namespace

bool IpAddress::is_v4() const {
  return std::equal(kMappedPrefix.begin(), kMappedPrefix.end(), bytes.begin());
}

bool IpAddress::is_loopback() const {
  return is_v4() ? bytes[12] == 127 : first_bits(*this, 120) == IpAddress{} && bytes[15] == 1;
}

bool IpAddress::is_unspecified() const {
  return std::all_of(bytes.begin() + (is_v4() ? 12 : 0), bytes.end(),
                     [](std::uint8_t byte) { return byte == 0; });
}

std::optional<IpAddress> parse_ip_address(std::string_view text) {
  std::array<char, INET6_ADDRSTRLEN> terminated{};
  if (text.size() >= terminated.size() || text.find('\0') != text.npos) return std::nullopt;
  text.copy(terminated.data(), text.size());
  IpAddress address;
  const bool v6 = text.find(':') != text.npos;
  if (!v6) std::ranges::copy(kMappedPrefix, address.bytes.begin());
  if (inet_pton(v6 ? AF_INET6 : AF_INET, terminated.data(), &address.bytes[v6 ? 0 : 12]) != 1) {
    return std::nullopt;
  }
  return address;
}

std::string format_ip_address(const IpAddress& address) {
  std::array<char, INET6_ADDRSTRLEN> text{};
  const bool v4 = address.is_v4();
  inet_ntop(v4 ? AF_INET : AF_INET6, &address.bytes[v4 ? 12 : 0], text.data(), text.size());
  return text.data();
}

bool IpNetwork::contains(const IpAddress& address) const {
  return address.is_v4() == base.is_v4() && first_bits(address, prefix_bits) == base;
}

std::optional<IpNetwork> parse_ip_network(std::string_view text) {
  const std::size_t slash = text.find('/');
  const std::string_view written = text.substr(0, slash);
  const auto base = parse_ip_address(written);
  if (!base) return std::nullopt;
  if (slash == text.npos) return IpNetwork{*base};
  const unsigned width = written.find(':') == written.npos ? 32 : 128;
  const auto bits = parse_number<unsigned>(text.substr(slash + 1));
  if (!bits || *bits > width) return std::nullopt;
  const IpNetwork network{*base, 128 - width + *bits};
  return network.contains(*base) ? std::optional(network) : std::nullopt;
}

}  // namespace narad
