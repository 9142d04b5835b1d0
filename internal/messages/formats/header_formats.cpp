#include "internal/messages/formats/header_formats.h"

#include "pkg/base/bytes.h"
#include "pkg/base/text.h"
#include "pkg/http/ascii.h"
#include "pkg/http/message.h"
#include "pkg/json/document.h"

namespace narad::formats {
namespace {

constexpr std::string_view kTextFieldPrefix = "X-Narad-Header-";
constexpr std::string_view kBinaryFieldPrefix = "X-Narad-Binary-Header-";
constexpr std::string_view kTraceField = "traceparent";

// Returns the rest of `name` in lower case, if it begins with `prefix`.
std::optional<std::string> name_after(std::string_view prefix, std::string_view name) {
  if (!http::equal_ignoring_case(name.substr(0, prefix.size()), prefix)) return std::nullopt;
  return lower_case(name.substr(prefix.size()));
}

Result<MessageHeaders> checked_headers(MessageHeaders headers,
                                       std::size_t bytes_max = kHeadersBytesMax) {
  NARAD_TRY(check_headers(headers, bytes_max));
  return headers;
}

}  // namespace

Result<MessageHeaders> parse_header_fields(const http::Headers& fields) {
  MessageHeaders headers;
  for (std::size_t i = 0; i < fields.size(); ++i) {
    const auto [field, value] = fields.at(i);
    if (field.size() < kTextFieldPrefix.size() || field[1] != '-') continue;
    if (auto name = name_after(kTextFieldPrefix, field)) {
      headers.push_back({std::move(*name), std::string(value)});
    } else if (auto binary_name = name_after(kBinaryFieldPrefix, field)) {
      const std::optional<Bytes> bytes = parse_base64(value);
      if (!bytes) return bad_input(cat(field, " is not padded base64"));
      headers.push_back({std::move(*binary_name), to_text(*bytes), true});
    }
  }
  return checked_headers(std::move(headers));
}

void add_trace_header(const http::Headers& fields, MessageHeaders& headers) {
  const std::optional<std::string_view> value = fields.get(kTraceField);
  if (!value || value->empty()) return;
  headers.push_back({std::string(kTraceField), std::string(*value)});
  if (!check_headers(headers)) headers.pop_back();
}

Result<MessageHeaders> parse_json_headers(json::Value object, std::size_t bytes_max) {
  MessageHeaders headers;
  if (object.is(json::Kind::null)) return headers;
  if (!object.is(json::Kind::object)) return bad_input("headers is not an object");
  for (std::size_t i = 0; i < object.size() && i <= kHeadersMax; ++i) {
    const auto [name, value] = object.member(i);
    if (value.is(json::Kind::string)) {
      headers.push_back({std::string(name), std::string(value.as_string())});
      continue;
    }
    const bool one_member = value.is(json::Kind::object) && value.size() == 1;
    const auto text = one_member ? value.find("base64") : std::nullopt;
    const auto bytes =
        text && text->is(json::Kind::string) ? parse_base64(text->as_string()) : std::nullopt;
    if (!bytes) {
      return bad_input(
          R"(the value of a header must be a string, or {"base64":"..."} with padded base64)");
    }
    headers.push_back({std::string(name), to_text(*bytes), true});
  }
  return checked_headers(std::move(headers), bytes_max);
}

Result<MessageHeaders> parse_binary_headers(std::string_view block) {
  MessageHeaders headers;
  for (ByteReader in(as_bytes(block)); in.remaining() > 0 && headers.size() <= kHeadersMax;) {
    const std::uint8_t kind = in.u8();
    const std::uint16_t name_bytes = in.u16(), value_bytes = in.u16();
    headers.push_back({to_text(in.bytes(name_bytes)), to_text(in.bytes(value_bytes)), kind == 1});
    if (!in.ok() || kind > 1) return bad_input("the headers are malformed");
  }
  return checked_headers(std::move(headers));
}

void append_json_headers(std::string& out, const MessageHeaders& headers) {
  out += '{';
  for (const MessageHeader& header : headers) {
    if (&header != headers.data()) out += ',';
    append_json_string(out, header.name);
    out += ':';
    if (header.binary) {
      out += cat(R"({"base64":")", to_base64(as_bytes(header.value)), R"("})");
    } else {
      append_json_string(out, header.value);
    }
  }
  out += '}';
}

bool fit_binary_format(const MessageHeaders& headers) {
  return std::ranges::all_of(headers, [](const auto& h) { return h.value.size() <= UINT16_MAX; });
}

std::string binary_headers(const MessageHeaders& headers) {
  Bytes bytes;
  ByteWriter out(bytes);
  for (const MessageHeader& header : headers) {
    out.u8(header.binary ? 1 : 0);
    out.u16(static_cast<std::uint16_t>(header.name.size()));
    out.u16(static_cast<std::uint16_t>(header.value.size()));
    out.bytes(as_bytes(header.name));
    out.bytes(as_bytes(header.value));
  }
  return to_text(bytes);
}

}  // namespace narad::formats
