#include "internal/core/model/messages/attributes.h"

#include <algorithm>
#include <utility>

#include "pkg/base/bytes.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"

namespace narad {
namespace {

constexpr std::uint8_t kHasDelay = 1;
constexpr std::uint8_t kReturned = 2;
constexpr std::uint8_t kHasDeduplicationId = 4;
constexpr std::uint8_t kIsCopy = 8;
constexpr std::uint8_t kHasReceives = 16;
constexpr std::uint8_t kCarried = 32;
constexpr std::uint8_t kChosenKey = 64;

bool is_header_name_character(char c) {
  const bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
  return letter || (c >= '0' && c <= '9') ||
         std::string_view("!#$%&'*+-.^_`|~").find(c) != std::string_view::npos;
}

Result<void> check_header(const MessageHeader& header) {
  if (header.name.empty() || header.name.size() > kHeaderNameBytesMax) {
    return bad_input(cat("a header name must have 1 to ", kHeaderNameBytesMax, " bytes"));
  }
  if (!std::ranges::all_of(header.name, is_header_name_character)) {
    std::string name;
    append_json_string(name, shortened(header.name, 64, "..."));
    return bad_input(
        cat("the header name ", name, " may contain only letters, digits and !#$%&'*+-.^_`|~"));
  }
  if (!header.binary && !is_utf8(header.value)) {
    return bad_input(
        cat("header ", header.name, " is not valid UTF-8: send it as a binary header"));
  }
  return ok();
}

void put_attribute_text(ByteWriter& out, std::string_view text) {
  out.varint(text.size());
  out.bytes(as_bytes(text));
}

std::string take_attribute_text(ByteReader& in) { return to_text(in.bytes(in.varint())); }

MessageDelay take_delay(ByteReader& in) {
  const UnixMillis due(static_cast<std::int64_t>(in.u64()));
  const std::uint64_t length = in.varint();
  if (std::cmp_greater(length, kMessageDelayMax.count())) in.fail();
  return {due, std::chrono::milliseconds(in.ok() ? length : 0)};
}

DeadLetterOrigin take_origin(ByteReader& in) {
  DeadLetterOrigin origin;
  origin.topic = take_attribute_text(in);
  origin.incarnation = Incarnation(in.u64());
  origin.partition = PartitionId(static_cast<std::uint32_t>(in.varint()));
  origin.offset = Offset(in.varint());
  origin.rejected = in.u8() != 0;
  origin.detail = take_attribute_text(in);
  origin.deliveries = static_cast<std::uint32_t>(in.varint());
  origin.produced_at = UnixMillis(static_cast<std::int64_t>(in.u64()));
  return origin;
}

}  // namespace

std::size_t bytes_of(const MessageHeaders& headers) {
  std::size_t bytes = 0;
  for (const MessageHeader& header : headers) bytes += header.name.size() + header.value.size();
  return bytes;
}

Result<void> check_headers(const std::vector<MessageHeader>& headers, std::size_t bytes_max) {
  if (headers.size() > kHeadersMax) {
    return bad_input(cat("a message may have at most ", kHeadersMax, " headers"));
  }
  for (auto header = headers.begin(); header != headers.end(); ++header) {
    NARAD_TRY(check_header(*header));
    if (std::ranges::find(headers.begin(), header, header->name, &MessageHeader::name) != header) {
      return bad_input(cat("header ", header->name, " is given more than once"));
    }
  }
  const std::size_t bytes = bytes_of(headers);
  if (bytes <= bytes_max) return ok();
  return bad_input(cat(
      "the names and values of the headers have ", bytes, " bytes, and the limit is ", bytes_max,
      bytes_max == kHeadersBytesMax ? ": put larger data in the payload" : " beside this payload"));
}

std::string encode_attributes(const MessageAttributes& attributes) {
  if (attributes == MessageAttributes()) return {};
  Bytes bytes;
  ByteWriter out(bytes);
  const bool has_receives = std::ranges::any_of(
      attributes.origins,
      [](const DeadLetterOrigin& origin) { return origin.uncounted_receives > 0; });
  out.u8((attributes.delay ? kHasDelay : 0) | (attributes.returned ? kReturned : 0) |
         (attributes.deduplication_id.empty() ? 0 : kHasDeduplicationId) |
         (attributes.carried ? kCarried : 0) | (has_receives ? kHasReceives : 0) |
         (attributes.chosen_key ? kChosenKey : 0));
  if (attributes.delay) {
    out.u64(static_cast<std::uint64_t>(attributes.delay->due.value()));
    out.varint(static_cast<std::uint64_t>(attributes.delay->length.count()));
  }
  out.varint(attributes.origins.size());
  for (const DeadLetterOrigin& origin : attributes.origins) {
    put_attribute_text(out, origin.topic);
    out.u64(origin.incarnation.value());
    out.varint(origin.partition.value());
    out.varint(origin.offset.value());
    out.u8(origin.rejected ? 1 : 0);
    put_attribute_text(out, origin.detail);
    out.varint(origin.deliveries);
    out.u64(static_cast<std::uint64_t>(origin.produced_at.value()));
  }
  out.varint(attributes.headers.size());
  for (const MessageHeader& header : attributes.headers) {
    put_attribute_text(out, header.name);
    out.u8(header.binary ? 1 : 0);
    put_attribute_text(out, header.value);
  }
  if (!attributes.deduplication_id.empty()) put_attribute_text(out, attributes.deduplication_id);
  if (attributes.carried) {
    out.varint(attributes.carried->offset.value());
    out.u64(static_cast<std::uint64_t>(attributes.carried->commit_time.value()));
  }
  if (has_receives) {
    for (const DeadLetterOrigin& origin : attributes.origins) out.varint(origin.uncounted_receives);
  }
  return to_text(bytes);
}

MessageAttributes decode_attributes(std::string_view encoded) {
  MessageAttributes out;
  ByteReader in(as_bytes(encoded));
  const std::uint8_t flags = in.u8();
  out.returned = (flags & kReturned) != 0;
  out.chosen_key = (flags & kChosenKey) != 0;
  if ((flags & kHasDelay) != 0) out.delay = take_delay(in);
  for (std::uint64_t n = in.varint(); n > 0 && in.ok(); --n) out.origins.push_back(take_origin(in));
  for (std::uint64_t n = in.varint(); n > 0 && in.ok(); --n) {
    MessageHeader& header = out.headers.emplace_back();
    header.name = take_attribute_text(in);
    header.binary = in.u8() != 0;
    header.value = take_attribute_text(in);
  }
  if ((flags & kHasDeduplicationId) != 0) out.deduplication_id = take_attribute_text(in);
  if ((flags & kCarried) != 0)
    out.carried = {Offset(in.varint()), UnixMillis(static_cast<std::int64_t>(in.u64()))};
  if ((flags & kHasReceives) != 0) {
    for (DeadLetterOrigin& origin : out.origins)
      origin.uncounted_receives = static_cast<std::uint32_t>(in.varint());
  }
  return in.ok() ? out : MessageAttributes();
}

std::string attributes_of_copy(std::string_view encoded, const MessageId& place) {
  MessageAttributes attributes = decode_attributes(encoded);
  attributes.deduplication_id = to_string(place);
  return encode_attributes(attributes);
}

void mark_as_copy(std::string& encoded) {
  encoded.front() = static_cast<char>(static_cast<std::uint8_t>(encoded.front()) | kIsCopy);
}

std::string id_of_dead_letter(const MessageId& place) { return "dead-" + to_string(place); }
std::string id_of_redriven(const MessageId& place) { return "redriven-" + to_string(place); }

std::string deduplication_id_of(std::string_view encoded, const MessageId& id) {
  const bool has_own = (ByteReader(as_bytes(encoded)).u8() & kHasDeduplicationId) != 0;
  std::string own = has_own ? decode_attributes(encoded).deduplication_id : std::string();
  return own.empty() ? to_string(id) : own;
}

std::optional<UnixMillis> due_time(std::string_view encoded, UnixMillis committed) {
  ByteReader in(as_bytes(encoded));
  if ((in.u8() & kHasDelay) == 0) return std::nullopt;
  const MessageDelay delay = take_delay(in);
  if (!in.ok()) return std::nullopt;
  return std::min(delay.due, committed.plus(delay.length.count()));
}

bool is_returned(std::string_view encoded) {
  return (ByteReader(as_bytes(encoded)).u8() & (kReturned | kCarried)) != 0;
}

std::optional<CarriedFrom> carried_from(std::string_view encoded) {
  if ((ByteReader(as_bytes(encoded)).u8() & kCarried) == 0) return std::nullopt;
  return decode_attributes(encoded).carried;
}

bool is_marked_as_copy(std::string_view encoded) {
  return (ByteReader(as_bytes(encoded)).u8() & kIsCopy) != 0;
}

bool has_chosen_key(std::string_view encoded) {
  return (ByteReader(as_bytes(encoded)).u8() & kChosenKey) != 0;
}

std::string_view header_value(std::string_view encoded, std::string_view name) {
  ByteReader in(as_bytes(encoded));
  if ((in.u8() & kHasDelay) != 0) (void)take_delay(in);
  for (std::uint64_t n = in.varint(); n > 0 && in.ok(); --n) (void)take_origin(in);
  for (std::uint64_t n = in.varint(); n > 0 && in.ok(); --n) {
    const std::string_view found = as_chars(in.bytes(in.varint()));
    (void)in.u8();
    const std::string_view value = as_chars(in.bytes(in.varint()));
    if (in.ok() && std::ranges::equal(found, name, {}, to_lower, to_lower)) return value;
  }
  return {};
}

}  // namespace narad
