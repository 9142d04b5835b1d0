// Feeds arbitrary bytes to the decoders of the calls between replicas. Whatever decodes must
// survive an encode and decode round trip.
#include "internal/replication/replicas/messages.h"
#include "pkg/base/assert.h"

namespace {

template <class T>
void check(narad::Result<T> (*decode)(std::string_view), std::string_view body) {
  const narad::Result<T> read = decode(body);
  if (!read) return;
  const std::string written = narad::replication::encode(read.value());
  const narad::Result<T> again = decode(written);
  NARAD_ASSERT(again.has_value() && narad::replication::encode(again.value()) == written);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view body(reinterpret_cast<const char*>(data), size);
  check(&narad::replication::decode_ref, body);
  check(&narad::replication::decode_state, body);
  check(&narad::replication::decode_append, body);
  return 0;
}
