#include "pkg/base/checksum.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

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

std::uint32_t fnv1a32(std::string_view bytes) {
  std::uint32_t hash = 0x811c9dc5u;
  for (char c : bytes) {
    hash ^= static_cast<std::uint8_t>(c);
    hash *= 0x01000193u;
  }
  return hash;
}

}  // namespace narad
