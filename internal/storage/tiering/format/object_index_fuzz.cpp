// Arbitrary bytes as an object's index, with the checksum that they have and with a correct one.
#include <cstddef>
#include <cstdint>

#include "internal/storage/tiering/format/object_index.h"
#include "pkg/base/assert.h"
#include "pkg/base/checksum.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad;
  using namespace narad::tiering;
  const ByteView given(reinterpret_cast<const std::byte*>(data), size);
  (void)decode_index_of({}, given);
  if (size < kFooterBytes) return 0;
  Bytes bytes(given.begin(), given.end());
  store_le(bytes.data() + size - 16, xxh3(given.first(size - 16), 0));
  const auto index = decode_index(bytes);
  if (!index) return 0;
  NARAD_ASSERT(decode_index(as_bytes(encode_index(index.value()))).value() == index.value());
  const Chunk& last = index.value().chunks.back();
  NARAD_ASSERT(index.value().chunk_of(last.base) + 1 == index.value().chunks.size());
  return 0;
}
