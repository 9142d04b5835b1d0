// Fuzzes the decoders of a consume response. A decoded batch must account for every byte of the
// input. The input is also read as the two ack headers, which a space separates, and as the
// responses that describe a queue.
#include <algorithm>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/client/consumed.h"
#include "pkg/client/queues.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  if (const auto messages = client::decode_received_batch(input, "t")) {
    std::size_t bytes = 8;
    bool has_origin = false;  // the length of its JSON is not kept
    for (const client::Received& m : messages.value()) {
      bytes += (input.starts_with("NRC2") ? 72 : 40) + m.key.size() + m.payload.size();
      for (const client::Header& h : m.headers) bytes += 5 + h.name.size() + h.value.size();
      has_origin = has_origin || m.dead_letter;
      NARAD_ASSERT(client::MessageId::parse(m.id.text()) == m.id);
    }
    NARAD_ASSERT(has_origin ? bytes < size : bytes == size);
  }
  const std::string_view acked = input.substr(0, input.find(' '));
  client::Consumed consumed;
  consumed.acks.resize(9);
  client::decode_ack_headers(acked, input.substr(std::min(size, acked.size() + 1)), consumed.acks);
  const std::size_t failed = consumed.failed_acks().size();
  NARAD_ASSERT(failed == 9 || parse_number<std::size_t>(acked) == 9 - failed);
  NARAD_ASSERT(consumed.acks_to_retry().size() <= failed);
  const auto check = [](const auto& result) {
    NARAD_ASSERT(result || !result.error().text().empty());
  };
  const std::string text(input);
  client::CauseSummary summary;
  check(client::add_causes(summary, text));
  check(client::decode_peek_page(text));
  check(client::decode_consumers(text));
  check(client::decode_keys(text));
  check(client::decode_redrive_preview(text));
  return 0;
}
