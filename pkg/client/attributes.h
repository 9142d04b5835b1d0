#pragma once
// What a message carries besides its key and payload: an id, headers, and the origin of a dead
// letter. Pure.
#include <array>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad::json {
class Value;
class Writer;
}  // namespace narad::json

namespace narad::client {

// A UUID. It is the same in every copy of a message, so a consumer can use it to drop duplicates.
struct MessageId {
  std::array<char, 16> bytes{};

  // All zeros stand for no id.
  bool empty() const { return *this == MessageId(); }
  // Returns lower-case hex digits in groups of 8, 4, 4, 4 and 12.
  std::string text() const;
  // Accepts the form that text() returns, in either letter case.
  static std::optional<MessageId> parse(std::string_view text);
  friend bool operator==(const MessageId&, const MessageId&) = default;
};

struct Header {
  std::string name;  // made of the characters of an HTTP field name; letter case matters
  std::string value{};
  bool binary = false;  // if false, the value is UTF-8
  friend bool operator==(const Header&, const Header&) = default;
};
// Returns the header that gives a message its priority in a fair topic: 1 (first) to 5 (last).
inline Header priority_header(int priority) { return {"Narad.Priority", std::to_string(priority)}; }
inline constexpr std::size_t kMessageHeadersMax = 64;
inline constexpr std::size_t kMessageHeadersBytesMax = 32 << 10;  // of all names and values
inline constexpr std::chrono::milliseconds kDelayMax = std::chrono::days(365);

// The message that a dead letter is a copy of.
struct DeadLetter {
  std::string topic;
  PartitionId partition{0};
  Offset offset{0};
  std::string reason{};  // "max_deliveries" or "rejected"
  std::string detail{};  // the reason of the reject or of the last nack; may be empty
  std::uint32_t deliveries = 0;
  std::int64_t produced_at_ms = 0;  // Unix time at which the message was first produced
  friend bool operator==(const DeadLetter&, const DeadLetter&) = default;
};

// Returns invalid_argument if the headers exceed the limits above, or a text is not UTF-8. The
// server also checks the names.
// Beyond kMessageHeadersBytesMax, they may use what the payload leaves of its 1 MiB. Such large
// headers do not fit into a binary batch.
Result<void> check_message_headers(const std::vector<Header>& headers,
                                   std::size_t payload_bytes = SIZE_MAX);
bool are_large(const std::vector<Header>& headers);

// The binary form has, for each header, a u8 that is 1 if it is binary, a u16 name length, a u16
// value length, the name and the value. REQUIRES: the headers are valid, and not large.
std::string encode_headers(const std::vector<Header>& headers);

// These write one JSON value, as the API does.
void write_headers(json::Writer& w, const std::vector<Header>& headers);
void write_dead_letter(json::Writer& w, const DeadLetter& origin);

// The decoders return data_loss if their input is malformed.
Result<std::vector<Header>> decode_headers(std::string_view block);
Result<std::vector<Header>> read_headers(json::Value object);
Result<DeadLetter> read_dead_letter(json::Value object);

}  // namespace narad::client
