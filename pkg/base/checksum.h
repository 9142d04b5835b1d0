#pragma once
// Checksums and hashes. Narad's formats use XXH3-64, seeded with the identity of the data's owner
// (the log id in segments, the origin in the ingress WAL), so that bytes from one log do not verify
// as part of another.
#include <cstdint>

#include "pkg/base/bytes.h"

namespace narad {

std::uint64_t xxh3(ByteView bytes, std::uint64_t seed);
// Returns the low 32 bits of xxh3().
inline std::uint32_t xxh3_low(ByteView bytes, std::uint64_t seed) {
  return static_cast<std::uint32_t>(xxh3(bytes, seed));
}

// 32-bit FNV-1a, the hash that maps a message key to a partition. Clients can observe the mapping,
// so it must not change.
std::uint32_t fnv1a32(std::string_view bytes);

}  // namespace narad
