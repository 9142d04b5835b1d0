#pragma once
// Checksums and hashes. Narad's formats use XXH3-64, seeded with the identity of the data's owner
// (the log id in segments, the origin in the ingress WAL), so that bytes from one log do not verify
// as part of another.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "pkg/base/bytes.h"

namespace narad {

std::uint64_t xxh3(ByteView bytes, std::uint64_t seed);
// Returns the low 32 bits of xxh3().
inline std::uint32_t xxh3_low(ByteView bytes, std::uint64_t seed) {
  return static_cast<std::uint32_t>(xxh3(bytes, seed));
}

// Returns a file of two lines: `text`, and its xxh3() as 16 hex digits.
std::string with_checksum_line(std::string_view text, std::uint64_t seed);
// Returns the text of such a file, or nullopt if the checksum does not match.
std::optional<std::string_view> without_checksum_line(std::string_view file, std::uint64_t seed);

// 32-bit FNV-1a, the hash that maps a message key to a partition. Clients can observe the mapping,
// so it must not change.
std::uint32_t fnv1a32(std::string_view bytes);

}  // namespace narad
