// Feeds arbitrary bytes to the decoders of the call for digests, and to the parser of page tokens.
// Whatever decodes must survive an encode and decode round trip.
#include "internal/replication/scrub/digests.h"
#include "pkg/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace repair = narad::replica_repair;
  const std::string_view body(reinterpret_cast<const char*>(data), size);
  if (const auto step = repair::decode_step_digest(body))
    NARAD_ASSERT(repair::decode_step_digest(repair::encode(step.value())).value() == step.value());
  if (const auto frames = repair::parse_page_token(body, "log"))
    NARAD_ASSERT(repair::page_token(*frames, "log") == body);
  const auto call = repair::decode_digest_call(body);
  if (!call) return 0;
  const std::string written = repair::encode(call.value());
  NARAD_ASSERT(repair::encode(repair::decode_digest_call(written).value()) == written);
  const repair::Remaining& frames = call.value().frames;
  NARAD_ASSERT(repair::parse_page_token(repair::page_token(frames, body), body) == frames);
  return 0;
}
