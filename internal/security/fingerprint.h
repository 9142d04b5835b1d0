#pragma once
// A Fingerprint is a 128-bit keyed hash of credentials (SipHash-2-4 with 128-bit output). Caches
// store fingerprints instead of passwords. The key is random, so an attacker cannot construct a
// collision. Pure.
#include <cstdint>
#include <functional>
#include <string_view>

namespace narad::security {

struct Fingerprint {
  std::uint64_t low = 0;
  std::uint64_t high = 0;
  // Compares in constant time, as for passwords.
  friend bool operator==(const Fingerprint& a, const Fingerprint& b) {
    return ((a.low ^ b.low) | (a.high ^ b.high)) == 0;
  }
};

struct FingerprintKey {
  std::uint64_t low = 0;
  std::uint64_t high = 0;
};

Fingerprint fingerprint(const FingerprintKey& key, std::string_view text);

}  // namespace narad::security

template <>
struct std::hash<narad::security::Fingerprint> {
  std::size_t operator()(const narad::security::Fingerprint& f) const noexcept { return f.low; }
};
