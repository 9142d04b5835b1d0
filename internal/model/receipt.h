#pragma once
// A receipt handle identifies one lease. A consumer sends it back to ack, extend or nack the
// message. Pure.
#include <string>
#include <string_view>

#include "internal/model/names.h"

namespace narad {

struct ReceiptHandle {
  PartitionId partition{0};
  Offset offset{0};
  std::uint64_t nonce = 0;
  friend bool operator==(const ReceiptHandle&, const ReceiptHandle&) = default;
};

// Returns "<partition>:<offset>:<nonce>", such as "2:0:17".
std::string to_string(const ReceiptHandle& handle);

// Returns invalid_argument unless the text is exactly three decimal fields that each fit in 63
// bits, the last being at least 1. A partition number above 32 bits is well-formed and becomes the
// largest PartitionId, which no topic has, so using that handle fails with `gone`.
Result<ReceiptHandle> parse_receipt_handle(std::string_view text);

enum class SettleMode : std::uint8_t { ack, extend, nack };

}  // namespace narad
