// Feeds arbitrary bytes to the decoders of the call for digests, and to the parser of page tokens.
// Whatever decodes must survive an encode and decode round trip.
#include "internal/replication/scrub/digests.h"
#include "pkg/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace scrub = narad::scrub;
  const std::string_view body(reinterpret_cast<const char*>(data), size);
  if (const auto step = scrub::decode_step_digest(body))
    NARAD_ASSERT(scrub::decode_step_digest(scrub::encode(step.value())).value() == step.value());
  if (const auto frames = scrub::parse_page_token(body, "log"))
    NARAD_ASSERT(scrub::page_token(*frames, "log") == body);
  const auto call = scrub::decode_digest_call(body);
  if (!call) return 0;
  const std::string written = scrub::encode(call.value());
  NARAD_ASSERT(scrub::encode(scrub::decode_digest_call(written).value()) == written);
  const scrub::Remaining& frames = call.value().frames;
  NARAD_ASSERT(scrub::parse_page_token(scrub::page_token(frames, body), body) == frames);
  return 0;
}
