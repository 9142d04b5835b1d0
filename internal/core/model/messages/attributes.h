#pragma once
// What a message carries besides its id, key and payload: headers, a delay, a deduplication id, and
// where it was dead-lettered from. The WAL, the logs and the calls between nodes treat the encoded
// form as opaque bytes, which are empty for a message without attributes. Pure.
//
//   u8 flags: 1 has a delay, 2 returned, 4 has a deduplication id,
//     8 is a copy, 16 has receives, 32 carried, 64 has a chosen key
//   with a delay: i64 due time in Unix ms, varint delay in ms
//   varint number of origins, each {string topic, u64 incarnation, varint partition, varint offset,
//     u8 rejected, string detail, varint deliveries, i64 time first produced}
//   varint number of headers, each {string name, u8 binary, string value}
//   with a deduplication id: string id
//   if carried: varint first offset, i64 first commit time in Unix ms
//   with receives: a varint for each origin, its uncounted receives
//
// A string is a varint length and the bytes. Other flags, and anything after these fields, are
// ignored.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/messages/message_id.h"
#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad {

inline constexpr std::size_t kHeadersMax = 64;
inline constexpr std::size_t kHeaderNameBytesMax = 256;
inline constexpr std::size_t kHeadersBytesMax = 32 << 10;  // of all names and values
// SQS and the JSON batches let headers use what the payload leaves of its 1 MiB. This
// is the limit on both together.
inline constexpr std::size_t kHeadersAndPayloadBytesMax = (1 << 20) + kHeadersBytesMax;
inline constexpr std::chrono::milliseconds kMessageDelayMax = std::chrono::days(365);
// The longest wait that version 2 of `consumer.deliveries` holds.
inline constexpr std::chrono::milliseconds kShortDelayMax = std::chrono::days(7);
// A message remembers this many dead-letter topics in a chain. The latest are kept.
inline constexpr std::size_t kOriginsOfMessageMax = 8;

struct MessageHeader {
  std::string name;
  std::string value;
  bool binary = false;  // if false, the value is UTF-8
  friend bool operator==(const MessageHeader&, const MessageHeader&) = default;
};
using MessageHeaders = std::vector<MessageHeader>;

struct MessageDelay {
  UnixMillis due{0};  // by the clock of the node that accepted the message
  std::chrono::milliseconds length{0};
  friend bool operator==(const MessageDelay&, const MessageDelay&) = default;
};

// The record that a dead letter is a copy of.
struct DeadLetterOrigin {
  std::string topic;
  Incarnation incarnation{0};
  PartitionId partition{0};
  Offset offset{0};
  bool rejected = false;  // by a consumer; otherwise it used up its deliveries
  std::string detail;     // the consumer's reason; may be empty
  std::uint32_t deliveries = 0;
  UnixMillis produced_at{0};
  std::uint32_t uncounted_receives = 0;  // that were no deliveries

  std::string_view reason() const { return rejected ? "rejected" : "max_deliveries"; }
  friend bool operator==(const DeadLetterOrigin&, const DeadLetterOrigin&) = default;
};

// The original of a delayed message that was appended to its partition again, so that the segment
// of the original could be freed. Only clusters at feature level 13 wrote such records, which logs
// and buckets may still hold.
struct CarriedFrom {
  Offset offset{0};
  UnixMillis commit_time{0};
  friend bool operator==(const CarriedFrom&, const CarriedFrom&) = default;
};

struct MessageAttributes {
  std::vector<MessageHeader> headers;
  std::optional<MessageDelay> delay = {};
  std::vector<DeadLetterOrigin> origins = {};  // the latest is last
  // A redrive has returned the message to its source, whose children have it already.
  bool returned = false;
  // Counts only in a topic with a window. If it is empty, the text of the message's id does.
  std::string deduplication_id = {};
  // It describes one record. A copy in another partition must not have it.
  std::optional<CarriedFrom> carried = {};
  // The producer has chosen the key, although it looks like a generated one.
  bool chosen_key = false;
  friend bool operator==(const MessageAttributes&, const MessageAttributes&) = default;
};

// Returns invalid_argument unless the headers are within the limits, and their names are distinct
// and made of the characters of an HTTP field name.
Result<void> check_headers(const std::vector<MessageHeader>& headers,
                           std::size_t bytes_max = kHeadersBytesMax);
// Returns the size of all names and values.
std::size_t bytes_of(const MessageHeaders& headers);
// Returns the limit on that size beside a payload, where large headers are allowed.
constexpr std::size_t headers_room(std::size_t payload_bytes) {
  return kHeadersAndPayloadBytesMax -
         std::min(payload_bytes, kHeadersAndPayloadBytesMax - kHeadersBytesMax);
}

std::string encode_attributes(const MessageAttributes& attributes);
// Malformed bytes give no attributes, so that they never keep a message from its consumers.
MessageAttributes decode_attributes(std::string_view encoded);

// Returns the attributes of the copy of a record for a topic with a window. `place` is the
// derived_id() of the record's place. The producer's own id would not do: two messages that were
// sent with one id, a window apart, may be copied together.
std::string attributes_of_copy(std::string_view encoded, const MessageId& place);
// Marks the copy that fan-out makes for a child with a window. Its id cannot show that, because a
// producer may choose any id. Decoding drops the mark, so a dead letter or a redriven message has
// none. REQUIRES: `encoded` comes from attributes_of_copy().
void mark_as_copy(std::string& encoded);
// One topic may get a record as a copy, as a dead letter and by a redrive, so each way has its own
// deduplication ids.
std::string id_of_dead_letter(const MessageId& place);
std::string id_of_redriven(const MessageId& place);
// Returns MessageAttributes::deduplication_id, or else the text of `id`.
std::string deduplication_id_of(std::string_view encoded, const MessageId& id);

// These read only the first bytes of the encoded form.
//
// Returns when a delayed record may be delivered. That is never more than its delay after its
// commit, even if the accepting node's clock was far ahead.
std::optional<UnixMillis> due_time(std::string_view encoded, UnixMillis committed);
// Whether the record was returned or carried, so that the topic's children have it already.
bool is_returned(std::string_view encoded);
// Reads the rest only if the record was carried.
std::optional<CarriedFrom> carried_from(std::string_view encoded);
// Returns the offset that the record at `offset` had before any carry.
inline Offset first_offset(std::string_view encoded, Offset offset) {
  return carried_from(encoded).value_or(CarriedFrom{offset, UnixMillis(0)}).offset;
}
// Returns the commit time that readers see, which for a carried record is that of its original.
inline UnixMillis first_commit_time(std::string_view encoded, UnixMillis committed) {
  if (encoded.empty()) return committed;
  return carried_from(encoded).value_or(CarriedFrom{Offset(0), committed}).commit_time;
}
bool is_marked_as_copy(std::string_view encoded);
bool has_chosen_key(std::string_view encoded);

// Returns the value of the first header that has the name in any letter case, or an empty text.
std::string_view header_value(std::string_view encoded, std::string_view name);

}  // namespace narad
