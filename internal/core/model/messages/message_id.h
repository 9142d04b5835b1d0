#pragma once
// A message's id is a UUID (RFC 9562). The node that accepts a message gives it one of version 7,
// which begins with the time. A record that was stored without one has an id of version 8, which is
// derived from its place. Pure.
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "pkg/base/ids.h"

namespace narad {

struct MessageId {
  static constexpr std::size_t kBytes = 16;

  // Returns an empty id unless `bytes` has the right size.
  static MessageId from_bytes(std::string_view bytes);
  // All zeros stand for no id.
  bool empty() const { return *this == MessageId(); }
  std::string_view view() const { return {bytes.data(), bytes.size()}; }
  // Returns the time in an id of version 7.
  std::optional<UnixMillis> time() const;
  friend auto operator<=>(const MessageId&, const MessageId&) = default;

  std::array<char, kBytes> bytes{};
};

// The text has lower-case digits in groups of 8, 4, 4, 4 and 12.
void append_message_id(std::string& out, const MessageId& id);
std::string to_string(const MessageId& id);
// Accepts either letter case. Returns nullopt for all zeros.
std::optional<MessageId> parse_message_id(std::string_view text);

// Makes ids that never repeat within one source, whatever the clock does.
class MessageIdSource {
 public:
  // The arguments are random bits.
  MessageIdSource(std::uint64_t start, std::uint64_t tag) : counter_(start), tag_(tag) {}
  MessageId next(UnixMillis now);

 private:
  std::uint64_t counter_;
  std::uint64_t tag_;
};

// Returns the id of a record that was stored without one. Clients keep ids, so this must not
// change.
MessageId derived_id(Incarnation topic, PartitionId partition, Offset offset, UnixMillis committed);

}  // namespace narad
