#pragma once
// A receipt handle identifies one lease. A consumer sends it back to ack, extend or nack the
// message. Pure.
#include <chrono>
#include <optional>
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

enum class SettleMode : std::uint8_t {
  ack,
  extend,
  nack,
  // The server gives back a message that no consumer has seen. Unlike a nack, the lease does not
  // count as a delivery, and the message is available again at once. Clients cannot request it.
  release,
};

// The longest delay of a nack, and the largest redelivery backoff of a topic.
inline constexpr std::chrono::milliseconds kRedeliveryDelayMax = std::chrono::hours(12);

// What to do with a lease.
struct Settlement {
  // NOLINTNEXTLINE(google-explicit-constructor): a mode alone is the usual settlement.
  Settlement(SettleMode m = SettleMode::ack, std::optional<std::chrono::milliseconds> d = {})
      : mode(m), delay(d) {}
  SettleMode mode;
  // Only for a nack: the wait before the next delivery, 0 to kRedeliveryDelayMax. It replaces the
  // topic's backoff.
  std::optional<std::chrono::milliseconds> delay;
};

// The two `gone` errors for a handle that is not a live lease. already_acked() says that a consumer
// has acked the message. lease_lost() covers every other case, including that nobody can tell.
Error lease_lost();
Error already_acked();
bool is_already_acked(const Error& error);

}  // namespace narad
