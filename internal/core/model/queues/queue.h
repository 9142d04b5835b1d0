#pragma once
// Values that describe a partition as a work queue: the states of its messages, and the limits on
// waiting messages and on deliveries. Pure.
#include <array>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include <chrono>
#include "internal/core/model/messages/message.h"
#include "internal/core/model/messages/message_filter.h"
#include "internal/core/model/queues/consumer.h"
#include "pkg/base/error.h"

namespace narad {

// A produce with a delay is refused while this many messages of its partition wait.
inline constexpr std::uint64_t kDelayedMessagesMax = 1'000'000;
// While this many wait, a partition delivers no message for the first time. The difference covers
// retries, and the messages that were accepted before their node learned of the count.
inline constexpr std::uint64_t kWaitingMessagesMax = 1'250'000;

// A limit that keeps a partition from delivering a message that is ready. Each is one bit of
// DeliveryLimits.
enum class DeliveryLimit : std::uint8_t {
  in_flight = 1,
  acked_ahead = 2,
  waiting = 4,
  order = 8,
  paused = 16,
  key_in_flight = 32,
  key_rate = 64,
};
using DeliveryLimits = std::uint8_t;
inline constexpr std::array kDeliveryLimits{DeliveryLimit::in_flight, DeliveryLimit::acked_ahead,
                                            DeliveryLimit::waiting,   DeliveryLimit::order,
                                            DeliveryLimit::paused,    DeliveryLimit::key_in_flight,
                                            DeliveryLimit::key_rate};
constexpr std::string_view to_string(DeliveryLimit limit) {
  if (limit == DeliveryLimit::in_flight) return "max_in_flight_per_partition";
  if (limit == DeliveryLimit::acked_ahead) return "max_acked_ahead_per_partition";
  if (limit == DeliveryLimit::paused) return "paused";
  if (limit == DeliveryLimit::key_in_flight) return "max_in_flight_per_key";
  if (limit == DeliveryLimit::key_rate) return "max_rate_per_key";
  return limit == DeliveryLimit::waiting ? "waiting_messages" : "ordered_backoff";
}

// The state of an unsettled message. An exhausted one waits for its dead-letter topic.
enum class MessageState : std::uint8_t { ready, leased, delayed, exhausted };
inline constexpr std::array kMessageStates{MessageState::ready, MessageState::leased,
                                           MessageState::delayed, MessageState::exhausted};
constexpr std::string_view to_string(MessageState state) {
  constexpr std::array<std::string_view, 4> kNames{"ready", "leased", "delayed", "exhausted"};
  return kNames[static_cast<std::size_t>(state)];
}

// Selects unsettled records of one partition, from an offset on.
struct PeekRange {
  Offset from{0};
  std::uint32_t records_max = 1;
  std::uint64_t bytes_max = 4 << 20;  // one record may exceed it
  std::optional<MessageState> state = {};
  MessageFilter filter = {};
  bool counts = false;  // the page has the causes of the records, and not the records

  bool is_search() const { return counts || !filter.empty(); }
};

inline constexpr std::size_t kSearchIdsMax = 1000;

// Selects the unsettled records of one partition that have one of the ids.
struct IdSearch {
  std::vector<MessageId> ids;  // 1 to kSearchIdsMax
  Offset from{0};
  Offset end{UINT64_MAX};
  std::uint32_t records_max = 1000;
  std::uint64_t bytes_max = 4 << 20;  // one record may exceed it
  bool with_content = false;  // otherwise a result has only its offset, id, commit time and origins
};

// Settles some records of one partition, or gives them a new due time.
struct MessageChange {
  MessageId id;                                         // a record with another id is left alone
  std::vector<Offset> offsets;                          // at most kSearchIdsMax
  std::optional<std::chrono::milliseconds> delay = {};  // from now; unset: settle them
  bool force = false;                                   // with a delay: end a lease
};

// The reasons why a message cannot be rescheduled.
inline Error message_is_leased() {
  return Error(Errc::conflict,
               "a consumer holds the message: try again when its lease has ended, "
               "reschedule it with force, or delete it");
}
inline Error message_is_exhausted() {
  return Error(Errc::conflict,
               "the message is on its way to the dead-letter topic: redrive it from there");
}

struct PeekedRecord {
  StoredRecord record;
  MessageState state = MessageState::ready;
  std::uint32_t deliveries = 0;  // so far, including a live lease
  std::uint64_t wait_ms = 0;     // until its lease or its delay ends
  bool behind_key = false;       // it is ready, but its key is not
  std::string reason = {};       // of its last nack or reject
  HolderPtr holder = {};
};

// A page may be empty and still have a successor.
struct PeekPage {
  std::vector<PeekedRecord> records;
  std::optional<Offset> next;  // unset at the end of the partition
  // Only a search has these.
  std::uint64_t examined = 0;  // unsettled records
  CauseCounts counts = {};
};

}  // namespace narad
