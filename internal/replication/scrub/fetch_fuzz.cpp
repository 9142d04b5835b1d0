// Feeds arbitrary bytes to the decoders of the call that fetches frames. Whatever decodes must
// survive an encode and decode round trip, and no replica may offer more than was asked for.
#include <memory>

#include "internal/replication/scrub/fetch.h"
#include "pkg/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace scrub = narad::scrub;
  const std::string_view body(reinterpret_cast<const char*>(data), size);
  if (const auto frames = scrub::decode_fetched(body)) {
    const std::string written = scrub::encode(frames.value());
    NARAD_ASSERT(scrub::encode(scrub::decode_fetched(written).value()) == written);
  }
  const auto decoded = scrub::decode_fetch_call(body);
  if (!decoded) return 0;
  const scrub::FetchCall& call = decoded.value();
  const std::string written = scrub::encode(call);
  NARAD_ASSERT(scrub::encode(scrub::decode_fetch_call(written).value()) == written);

  narad::seglog::LogView own;
  own.log = call.log;
  own.hwm = narad::Offset(1000);
  own.active.bytes = 100'000;
  own.markers = std::make_shared<const narad::seglog::Markers>(call.markers);
  const scrub::LogRange range = scrub::offer(own, narad::Offset(500), call, size % 2 == 0).range;
  NARAD_ASSERT(range.from == range.to || range.to <= call.wanted.to);
  NARAD_ASSERT(range.from != range.to || range.contains(range));
  return 0;
}
