#include "internal/core/model/messages/message_id.h"

#include <algorithm>
#include <charconv>

#include "pkg/base/bytes.h"
#include "pkg/base/checksum.h"
#include "pkg/base/text.h"

namespace narad {
namespace {

constexpr std::size_t kIdTextBytes = 36;
constexpr std::uint64_t kTimeMask = (std::uint64_t{1} << 48) - 1;

// Overwrites the bits of the version and the variant.
MessageId make_uuid(std::uint64_t high, std::uint64_t low, std::uint64_t version) {
  high = (high & ~std::uint64_t{0xf000}) | (version << 12);
  low = (low & (~std::uint64_t{0} >> 2)) | (std::uint64_t{1} << 63);
  MessageId id;
  for (std::size_t i = 0; i < 8; ++i) {
    id.bytes[i] = static_cast<char>(high >> (56 - 8 * i));
    id.bytes[8 + i] = static_cast<char>(low >> (56 - 8 * i));
  }
  return id;
}

// A permutation of the 64-bit numbers, so that consecutive ids differ in all their random digits.
std::uint64_t scramble(std::uint64_t n) {
  n *= 0x9e37'79b9'7f4a'7c15;
  return n ^ (n >> 32);
}

constexpr bool dash_precedes(std::size_t byte) {
  return byte == 4 || byte == 6 || byte == 8 || byte == 10;
}

}  // namespace

MessageId MessageId::from_bytes(std::string_view bytes) {
  MessageId id;
  if (bytes.size() == kBytes) std::ranges::copy(bytes, id.bytes.begin());
  return id;
}

std::optional<UnixMillis> MessageId::time() const {
  if (static_cast<std::uint8_t>(bytes[6]) >> 4 != 7) return std::nullopt;
  std::int64_t ms = 0;
  for (std::size_t i = 0; i < 6; ++i) ms = (ms << 8) | static_cast<std::uint8_t>(bytes[i]);
  return UnixMillis(ms);
}

void append_message_id(std::string& out, const MessageId& id) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::array<char, kIdTextBytes> text;
  char* to = text.data();
#pragma unroll
  for (std::size_t i = 0; i < MessageId::kBytes; ++i) {
    if (dash_precedes(i)) *to++ = '-';
    const auto byte = static_cast<std::uint8_t>(id.bytes[i]);
    *to++ = kDigits[byte >> 4];
    *to++ = kDigits[byte & 15];
  }
  out.append(text.data(), text.size());
}

std::string to_string(const MessageId& id) {
  std::string text;
  append_message_id(text, id);
  return text;
}

std::optional<MessageId> parse_message_id(std::string_view text) {
  if (text.size() != kIdTextBytes) return std::nullopt;
  MessageId id;
  const char* from = text.data();
  for (std::size_t i = 0; i < MessageId::kBytes; ++i, from += 2) {
    if (dash_precedes(i) && *from++ != '-') return std::nullopt;
    std::uint8_t byte = 0;
    if (std::from_chars(from, from + 2, byte, 16).ptr != from + 2) return std::nullopt;
    id.bytes[i] = static_cast<char>(byte);
  }
  return id.empty() ? std::nullopt : std::optional(id);
}

MessageId MessageIdSource::next(UnixMillis now) {
  const std::uint64_t unique = scramble(++counter_);
  const std::uint64_t time = static_cast<std::uint64_t>(now.value()) & kTimeMask;
  // The variant takes the two highest bits of `unique`, so they are repeated after the tag.
  return make_uuid((time << 16) | ((tag_ & 0x3ff) << 2) | (unique >> 62), unique, 7);
}

MessageId derived_id(Incarnation topic, PartitionId partition, Offset offset,
                     UnixMillis committed) {
  // After a reset, an offset may name another record. That one has another commit time.
  std::array<std::byte, 20> place;
  store_le(place.data(), std::uint32_t{partition.value()});
  store_le(place.data() + 4, std::uint64_t{offset.value()});
  store_le(place.data() + 12, std::int64_t{committed.value()});
  return make_uuid(xxh3(place, topic.value()), xxh3(place, ~topic.value()), 8);
}

}  // namespace narad
