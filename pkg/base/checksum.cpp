#include "pkg/base/checksum.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "pkg/base/text.h"

namespace narad {

namespace detail {
XXH64_hash_t xxh3_avx2(const void* data, size_t size, XXH64_hash_t seed);
}

namespace {

bool detect_avx2() {
#if defined(__x86_64__)
  __builtin_cpu_init();
  return __builtin_cpu_supports("avx2") != 0;
#else
  return false;
#endif
}

// False until it is initialised, which is safe: both implementations give the same result.
const bool kHasAvx2 = detect_avx2();

// XXH3 uses vector instructions only for longer inputs.
constexpr std::size_t kScalarBytesMax = 240;

}  // namespace

std::uint64_t xxh3(ByteView bytes, std::uint64_t seed) {
  if (bytes.size() > kScalarBytesMax && kHasAvx2) {
    return detail::xxh3_avx2(bytes.data(), bytes.size(), seed);
  }
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), seed);
}

std::string with_checksum_line(std::string_view text, std::uint64_t seed) {
  return cat(text, '\n', to_hex16(xxh3(as_bytes(text), seed)), '\n');
}

std::optional<std::string_view> without_checksum_line(std::string_view file, std::uint64_t seed) {
  constexpr std::size_t kLineBytes = 18;  // line feed, 16 digits, line feed
  if (file.size() < kLineBytes) return std::nullopt;
  const std::string_view text = file.substr(0, file.size() - kLineBytes);
  if (file.substr(text.size()) != cat('\n', to_hex16(xxh3(as_bytes(text), seed)), '\n'))
    return std::nullopt;
  return text;
}

std::uint32_t fnv1a32(std::string_view bytes) {
  std::uint32_t hash = 0x811c9dc5u;
  for (char c : bytes) {
    hash ^= static_cast<std::uint8_t>(c);
    hash *= 0x01000193u;
  }
  return hash;
}

}  // namespace narad
