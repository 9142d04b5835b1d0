#pragma once
// A receipt handle identifies one lease. A consumer sends it back to ack, extend or nack the
// message. Pure.
#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "internal/core/model/messages/message.h"
#include "internal/core/model/names.h"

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

// A client's name for a consume of an ordered topic, which is stored with its leases.
struct ReceiveAttempt {
  std::uint64_t id = 0;  // 0: none
  // Take no new lease. Return those that the attempt still holds, and start their time again.
  bool repeats = false;
};

enum class SettleMode : std::uint8_t {
  ack,
  extend,
  nack,
  // Gives the message back. Unlike a nack, the lease does not count as a delivery, and the message
  // is available again at once, unless there is a delay.
  release,
  reject,  // sends the message to the dead-letter topic
};

// The longest lease that a request may ask for.
inline constexpr std::chrono::milliseconds kVisibilityMax = std::chrono::hours(12);
inline constexpr std::size_t kRejectReasonBytesMax = 256;
// The longest delay of a nack, and the largest redelivery backoff of a topic.
inline constexpr std::chrono::milliseconds kRedeliveryDelayMax = std::chrono::hours(12);

// What to do with a lease.
struct Settlement {
  // NOLINTNEXTLINE(google-explicit-constructor): a mode alone is the usual settlement.
  Settlement(SettleMode m = SettleMode::ack, std::optional<std::chrono::milliseconds> d = {})
      : mode(m), delay(d) {}
  SettleMode mode;
  // The wait before the next delivery, 0 to kRedeliveryDelayMax. For a nack, it replaces the
  // topic's backoff.
  std::optional<std::chrono::milliseconds> delay;
  // Only for an extend: the lease's new length, in place of the topic's visibility timeout.
  std::optional<std::chrono::milliseconds> visibility;
  // Only for an ack or an extend: it may succeed after the lease has ended.
  bool late = false;
  std::string reason;  // for a reject or a nack; may be empty

  bool snoozes() const { return mode == SettleMode::release && delay; }
  bool needs_queue_level() const { return mode == SettleMode::reject || visibility || late; }
};

// The low 32 bits of a handle's nonce identify the lease. The others identify the record, because
// its offset may name another record once the partition has lost data. A late ack or extend has no
// lease to check, so it checks those.
std::uint64_t handle_nonce(const StoredRecord& record, std::uint64_t lease);
inline bool is_handle_of(const ReceiptHandle& handle, const StoredRecord& record) {
  return handle.offset == record.offset && handle.nonce == handle_nonce(record, handle.nonce);
}

// The two `gone` errors for a handle that is not a live lease. already_acked() says that a consumer
// has acked the message. lease_lost() covers every other case, including that nobody can tell.
Error lease_lost();
Error already_acked();
bool is_already_acked(const Error& error);

}  // namespace narad
