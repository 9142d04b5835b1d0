#include "internal/offline/salvage/dump_line.h"

#include <algorithm>

#include "internal/offline/salvage/ndjson.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/base/utf8.h"
#include "pkg/json/text.h"

namespace narad::salvage {
namespace {

constexpr std::size_t kPreviewBytes = 160;

}  // namespace

DumpLine::DumpLine(bool json, std::string_view type) : json_(json), text_(type) {
  if (json_) object_.begin_object().member("type", type);
}

void DumpLine::append_text(std::string_view name, std::string_view value) {
  text_ += cat(" ", name, "=", printable(value, false));
}

DumpLine& DumpLine::raw(std::string_view name, std::string_view value) {
  if (json_) {
    object_.key(name).raw(value);
  } else {
    append_text(name, value);
  }
  return *this;
}

DumpLine& DumpLine::number(std::string_view name, std::uint64_t value) {
  return raw(name, cat(value));
}

DumpLine& DumpLine::id(std::string_view name, std::uint64_t value) {
  return text(name, to_hex16(value));
}

DumpLine& DumpLine::time(std::string_view name, UnixMillis value) {
  return text(name, format_rfc3339(value));
}

DumpLine& DumpLine::text(std::string_view name, std::string_view value) {
  const bool bare = !value.empty() && std::ranges::all_of(value, [](char c) {
    return c > ' ' && c < '\x7f' && c != '"' && c != '\\';
  });
  return bare && !json_ ? raw(name, value) : raw(name, json::quote(value));
}

DumpLine& DumpLine::flag(std::string_view name, bool value) {
  return value ? raw(name, "true") : *this;
}

DumpLine& DumpLine::message(std::string_view key, std::string_view payload) {
  if (is_utf8(key)) {
    text("key", key);
  } else {
    text("key_base64", to_base64(as_bytes(key)));
  }
  number("bytes", payload.size());
  if (json_) {
    write_value(object_, payload);
    return *this;
  }
  std::size_t shown = std::min(payload.size(), kPreviewBytes);
  // Do not end inside a UTF-8 sequence, which has at most three continuation bytes.
  for (int n = 0; n < 3 && shown < payload.size() && continues_character(payload[shown]); ++n)
    --shown;
  append_text("value", payload.substr(0, shown));
  if (shown < payload.size()) text_ += "...";
  return *this;
}

std::string DumpLine::take() {
  return (json_ ? object_.end_object().take() : std::move(text_)) + '\n';
}

}  // namespace narad::salvage
