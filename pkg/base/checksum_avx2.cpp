// XXH3 for processors with AVX2. On x86-64 this file is compiled with -mavx2, so it must not
// include a header with inline functions that other files share: the linker could choose this
// file's copy.
#define XXH_INLINE_ALL
#include <xxhash.h>

namespace narad::detail {

XXH64_hash_t xxh3_avx2(const void* data, size_t size, XXH64_hash_t seed) {
  return XXH3_64bits_withSeed(data, size, seed);
}

}  // namespace narad::detail
