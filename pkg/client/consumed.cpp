#include "pkg/client/consumed.h"

#include <algorithm>

#include "pkg/base/bytes.h"
#include "pkg/base/text.h"
#include "pkg/client/response_json.h"

namespace narad::client {
namespace {

constexpr std::size_t kMessageHeaderBytes = 40;
constexpr std::size_t kMessageHeaderBytesWithId = 72;
constexpr char kAcked = '.';

struct Outcome {
  char letter;
  int status;
  std::string_view code = {};
};
constexpr Outcome kOutcomes[] = {{kAcked, 204},
                                 {'A', 410, kAlreadyAcked},
                                 {'L', 410, kLeaseLost},
                                 {'M', 400},
                                 {'D', 404},
                                 {'R', 503},
                                 {'U', 502},
                                 {'E', 500}};

Error malformed_batch(std::string_view what) {
  return {Errc::data_loss, cat("the server's response is malformed: the binary batch ", what)};
}

Result<void> decode_attributes_of(Received& m, std::string_view headers, std::string_view origin) {
  NARAD_TRY(m.headers, decode_headers(headers));
  if (origin.empty()) return ok();
  NARAD_TRY(const auto document, parse_response(std::string(origin)));
  NARAD_TRY(m.dead_letter, read_dead_letter(document.root()));
  return ok();
}

std::vector<std::string> handles_with(const std::vector<AckResult>& acks, bool (*wanted)(int)) {
  std::vector<std::string> handles;
  for (const AckResult& ack : acks) {
    if (wanted(ack.status)) handles.push_back(ack.handle);
  }
  return handles;
}

}  // namespace

std::vector<std::string> Consumed::acks_to_retry() const {
  return handles_with(acks, [](int status) {
    return status == 0 || status == 421 || status == 502 || status == 503 || status == 504;
  });
}

std::vector<std::string> Consumed::failed_acks() const {
  return handles_with(acks, [](int status) { return status != 204; });
}

Result<std::vector<Received>> decode_received_batch(std::string_view body, std::string_view topic) {
  ByteReader in(as_bytes(body));
  const std::string_view magic = as_chars(in.bytes(4));
  const bool with_ids = magic == "NRC2";
  if (!with_ids && magic != "NRC1") return malformed_batch("does not begin with NRC1 or NRC2");
  const std::size_t header_bytes = with_ids ? kMessageHeaderBytesWithId : kMessageHeaderBytes;
  const std::uint32_t count = in.u32();
  if (!in.ok() || count > in.remaining() / header_bytes) return malformed_batch("is truncated");
  std::vector<Received> messages(count);
  for (Received& m : messages) {
    m.topic = topic;
    m.partition = PartitionId(in.u32());
    m.offset = Offset(in.u64());
    const std::uint64_t nonce = in.u64();
    m.receipt_handle = cat(m.partition, ':', m.offset, ':', nonce);
    const auto time_ms = static_cast<std::int64_t>(in.u64());
    // Rounds down, as the server does for JSON.
    m.timestamp_s = time_ms / 1000 - (time_ms % 1000 < 0 ? 1 : 0);
    m.delivery_count = in.u32();
    const std::uint32_t key_bytes = in.u32();
    const std::uint32_t payload_bytes = in.u32();
    std::uint32_t headers_bytes = 0, origin_bytes = 0;
    if (with_ids) {
      headers_bytes = in.u32();
      origin_bytes = in.u32();
      m.lease_expires_at_ms = static_cast<std::int64_t>(in.u64());
      std::ranges::copy(as_chars(in.bytes(m.id.bytes.size())), m.id.bytes.begin());
    }
    m.key = as_chars(in.bytes(key_bytes));
    m.payload = as_chars(in.bytes(payload_bytes));
    const std::string_view headers = as_chars(in.bytes(headers_bytes));
    const std::string_view origin = as_chars(in.bytes(origin_bytes));
    if (!in.ok()) return malformed_batch("is truncated");
    if (headers.empty() && origin.empty()) continue;
    NARAD_TRY(decode_attributes_of(m, headers, origin));
  }
  if (in.remaining() != 0) return malformed_batch("has bytes after its last message");
  return messages;
}

void decode_ack_headers(std::string_view acked, std::string_view outcomes,
                        std::vector<AckResult>& acks) {
  const auto count = parse_number<std::size_t>(acked);
  if (outcomes.empty() && count == acks.size()) {
    for (AckResult& ack : acks) ack.status = 204;
    return;
  }
  const auto listed = static_cast<std::size_t>(std::ranges::count(outcomes, kAcked));
  if (outcomes.size() != acks.size() || count != listed) return;
  for (std::size_t i = 0; i < acks.size(); ++i) {
    const Outcome* known = std::ranges::find(kOutcomes, outcomes[i], &Outcome::letter);
    if (known == std::end(kOutcomes)) continue;  // from a newer server
    acks[i].status = known->status;
    acks[i].code = known->code;
  }
}

}  // namespace narad::client
