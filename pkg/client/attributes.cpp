#include "pkg/client/attributes.h"

#include "pkg/base/bytes.h"
#include "pkg/base/text.h"
#include "pkg/client/response_json.h"
#include "pkg/client/types.h"
#include "pkg/json/writer.h"

namespace narad::client {
namespace {

constexpr std::size_t kIdTextBytes = 36;

constexpr bool dash_precedes(std::size_t byte) {
  return byte == 4 || byte == 6 || byte == 8 || byte == 10;
}

// Returns -1 if `c` is not a hex digit.
constexpr int hex_digit_value(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  if (c >= 'a' && c <= 'f') return c - 'a' + 10;
  return c >= 'A' && c <= 'F' ? c - 'A' + 10 : -1;
}

std::size_t size_of_headers(const std::vector<Header>& headers) {
  std::size_t bytes = 0;
  for (const Header& header : headers) bytes += header.name.size() + header.value.size();
  return bytes;
}

}  // namespace

std::string MessageId::text() const {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string out;
  out.reserve(kIdTextBytes);
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    if (dash_precedes(i)) out += '-';
    const auto byte = static_cast<std::uint8_t>(bytes[i]);
    out += kDigits[byte >> 4];
    out += kDigits[byte & 15];
  }
  return out;
}

std::optional<MessageId> MessageId::parse(std::string_view text) {
  if (text.size() != kIdTextBytes) return std::nullopt;
  MessageId id;
  for (std::size_t i = 0, at = 0; i < id.bytes.size(); ++i, at += 2) {
    if (dash_precedes(i) && text[at++] != '-') return std::nullopt;
    const int high = hex_digit_value(text[at]), low = hex_digit_value(text[at + 1]);
    if (high < 0 || low < 0) return std::nullopt;
    id.bytes[i] = static_cast<char>(high * 16 + low);
  }
  return id;
}

bool are_large(const std::vector<Header>& headers) {
  return size_of_headers(headers) > kMessageHeadersBytesMax;
}

Result<void> check_message_headers(const std::vector<Header>& headers, std::size_t payload_bytes) {
  if (headers.size() > kMessageHeadersMax) {
    return Error(Errc::invalid_argument,
                 cat("a message may have at most ", kMessageHeadersMax, " headers"));
  }
  const std::size_t bytes = size_of_headers(headers);
  const std::size_t limit =
      kMessageHeadersBytesMax + kMessageBytesMax - std::min(payload_bytes, kMessageBytesMax);
  if (bytes > limit) {
    return Error(Errc::invalid_argument, cat("the names and values of the headers have ", bytes,
                                             " bytes, and the limit is ", limit));
  }
  for (const Header& header : headers) {
    if (header.binary || is_utf8(header.value)) continue;
    return Error(Errc::invalid_argument, cat("the value of header ", header.name,
                                             " is not UTF-8: send it as a binary header"));
  }
  return ok();
}

std::string encode_headers(const std::vector<Header>& headers) {
  std::string out;
  for (const Header& header : headers) {
    std::byte head[5] = {header.binary ? std::byte{1} : std::byte{0}};
    store_le(head + 1, static_cast<std::uint16_t>(header.name.size()));
    store_le(head + 3, static_cast<std::uint16_t>(header.value.size()));
    out.append(as_chars(head)).append(header.name).append(header.value);
  }
  return out;
}

void write_headers(json::Writer& w, const std::vector<Header>& headers) {
  w.begin_object();
  for (const Header& header : headers) {
    if (header.binary) {
      w.key(header.name).begin_object();
      w.member("base64", to_base64(as_bytes(header.value))).end_object();
    } else {
      w.member(header.name, header.value);
    }
  }
  w.end_object();
}

void write_dead_letter(json::Writer& w, const DeadLetter& origin) {
  w.begin_object().member("topic", origin.topic).member("partition", origin.partition);
  w.member("offset", origin.offset).member("reason", origin.reason);
  if (!origin.detail.empty()) w.member("detail", origin.detail);
  w.member("deliveries", origin.deliveries).member("produced_at_ms", origin.produced_at_ms);
  w.end_object();
}

Result<std::vector<Header>> decode_headers(std::string_view block) {
  std::vector<Header> headers;
  for (ByteReader in(as_bytes(block)); in.remaining() > 0;) {
    const std::uint8_t kind = in.u8();
    const std::uint16_t name_bytes = in.u16(), value_bytes = in.u16();
    headers.push_back({to_text(in.bytes(name_bytes)), to_text(in.bytes(value_bytes)), kind != 0});
    if (!in.ok()) return malformed("the headers of a message are truncated");
  }
  return headers;
}

Result<std::vector<Header>> read_headers(json::Value object) {
  if (!object.is(json::Kind::object)) return malformed("headers is not an object");
  std::vector<Header> headers;
  for (std::size_t i = 0; i < object.size(); ++i) {
    const auto [name, value] = object.member(i);
    if (value.is(json::Kind::string)) {
      headers.push_back({std::string(name), std::string(value.as_string())});
      continue;
    }
    const auto text = json::get<std::string_view>(value, "base64");
    const auto bytes = text ? parse_base64(*text) : std::nullopt;
    if (!bytes) return malformed("a header is neither a string nor valid base64");
    headers.push_back({std::string(name), to_text(*bytes), true});
  }
  return headers;
}

Result<DeadLetter> read_dead_letter(json::Value object) {
  DeadLetter origin;
  json::Fields r(object, kResponse);
  r.field("topic", origin.topic).field("partition", origin.partition);
  r.field("offset", origin.offset).field("reason", origin.reason).field("detail", origin.detail);
  r.field("deliveries", origin.deliveries).field("produced_at_ms", origin.produced_at_ms);
  NARAD_TRY(r.finish());
  return origin;
}

}  // namespace narad::client
