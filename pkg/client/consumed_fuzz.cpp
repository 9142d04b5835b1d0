// Fuzzes the decoders of a consume response. A decoded batch must account for every byte of the
// input. The input is also read as the two ack headers, which a space separates.
#include <algorithm>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/client/consumed.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  if (const auto messages = client::decode_received_batch(input, "t")) {
    std::size_t bytes = 8;
    for (const client::Received& m : messages.value())
      bytes += 40 + m.key.size() + m.payload.size();
    NARAD_ASSERT(bytes == size);
  }
  const std::string_view acked = input.substr(0, input.find(' '));
  client::Consumed consumed;
  consumed.acks.resize(9);
  client::decode_ack_headers(acked, input.substr(std::min(size, acked.size() + 1)), consumed.acks);
  const std::size_t failed = consumed.failed_acks().size();
  NARAD_ASSERT(failed == 9 || parse_number<std::size_t>(acked) == 9 - failed);
  NARAD_ASSERT(consumed.acks_to_retry().size() <= failed);
  return 0;
}
