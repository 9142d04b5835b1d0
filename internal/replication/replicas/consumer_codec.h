#pragma once
// The format in which an owner sends consumer state to its followers (consumer_copy.h). Pure.
//
// A copy is a sequence of parts, each {varint length, bytes}: the content of `consumer.offset`,
// that of `consumer.deliveries`, and then one part for each cursor: {u64 attach epoch, u64 next
// offset, the child's name}. A part of only {u64 offset} follows for each
// mark of an unreadable record.
#include <string>
#include <string_view>
#include <vector>

#include "internal/storage/delivery/consumer_state.h"
#include "internal/storage/fanout_cursors/cursor_file.h"
#include "pkg/base/result.h"

namespace narad::replication {

struct ConsumerCopy {
  delivery::ConsumerPositions positions;
  delivery::DeliveryHistory history;
  UnixMillis taken_at{0};  // the delays in `history` count from this time
  std::vector<fanout::FanoutCursor> cursors;
  std::vector<Offset> unreadable = {};  // at most Listing::kUnreadableMarksMax
  friend bool operator==(const ConsumerCopy&, const ConsumerCopy&) = default;
};

std::string encode_consumer_copy(const ConsumerCopy& copy, Incarnation incarnation);
// Returns the number by which an owner and a follower name an encoded copy. It is never 0.
std::uint64_t digest_of_copy(std::string_view bytes);
// Returns the offset after the last record that the copy refers to.
Offset reach_of(const ConsumerCopy& copy);
// Fails with invalid_argument if the bytes are damaged or belong to another incarnation.
Result<ConsumerCopy> decode_consumer_copy(std::string_view bytes, Incarnation incarnation);

}  // namespace narad::replication
