// Feeds arbitrary bytes to the readers of a mirror's files and calls. Whatever decodes must survive
// an encode and decode round trip.
#include "internal/replication/mirror/format.h"
#include "pkg/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad;
  using namespace narad::mirror;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const OriginId origin(0x0123456789abcdef);  // that of the golden file
  const RecordVisitor ignore = [](const ingress::Frame&, ByteView) {};
  if (const auto name = parse_file_name(text)) NARAD_ASSERT(file_name(*name) == text);
  if (const auto header = decode_file_header(origin, as_bytes(text));
      header && header.value().bytes != 0) {
    const Bytes again = encode_file_header(origin, header.value().source);
    NARAD_ASSERT(decode_file_header(origin, again).value().source == header.value().source);
  }
  scan_records(origin, as_bytes(text), [&](const ingress::Frame& frame, ByteView) {
    std::string body;
    add_to_write(body, origin, frame.sequence, *ingress::to_message(frame.message));
    NARAD_ASSERT(decode_write(body, ignore).has_value());
  });
  (void)decode_write(text, ignore);
  if (const auto asked = decode_question(text)) {
    NARAD_ASSERT(decode_question(encode_question(asked.value())).value() == asked.value());
  }
  if (const auto claim = decode_claim(text)) {
    const std::string written = encode_claim(claim.value());
    NARAD_ASSERT(encode_claim(decode_claim(written).value()) == written);
  }
  return 0;
}
