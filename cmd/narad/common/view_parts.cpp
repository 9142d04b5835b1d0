#include "cmd/narad/common/view_parts.h"

#include <algorithm>

#include "cmd/narad/common/format.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"
#include "pkg/json/fields.h"
#include "pkg/json/text.h"

namespace narad::cli {

Result<json::Document> read_object(std::string body, Error otherwise) {
  auto document = json::Document::parse(std::move(body), json::kBodyDepthMax);
  if (!document || !document.value().root().is(json::Kind::object)) return otherwise;
  return document;
}

std::string Fields::text(std::string_view name) const {
  return printable(json::get<std::string_view>(object_, name).value_or(""), false);
}

bool Fields::flag(std::string_view name) const {
  return json::get<bool>(object_, name).value_or(false);
}

std::optional<std::uint64_t> Fields::maybe(std::string_view name) const {
  const auto n = json::get<std::int64_t>(object_, name);
  if (!n || *n < 0) return std::nullopt;
  return static_cast<std::uint64_t>(*n);
}

std::optional<std::int64_t> Fields::difference(std::string_view name) const {
  return json::get<std::int64_t>(object_, name);
}

std::int64_t Fields::time(std::string_view name) const {
  constexpr std::uint64_t kMax = 253'402'300'799;
  return static_cast<std::int64_t>(std::min(count(name), kMax));
}

std::vector<std::string> Fields::texts(std::string_view name) const {
  std::vector<std::string> out;
  json::Fields(object_).each(name, SIZE_MAX, [&](json::Value item) {
    if (item.is(json::Kind::string)) out.push_back(printable(item.as_string(), false));
  });
  return out;
}

std::optional<Fields> Fields::object(std::string_view name) const {
  const auto v = json::Fields(object_).object(name);
  if (!v) return std::nullopt;
  return Fields(*v);
}

std::optional<std::vector<Fields>> Fields::objects(std::string_view name) const {
  std::vector<Fields> out;
  json::Fields fields(object_);
  fields.each(name, SIZE_MAX, [&](json::Value item) {
    if (item.is(json::Kind::object)) out.emplace_back(item);
  });
  if (!fields.ok()) return std::nullopt;
  return out;
}

std::vector<std::string> align(const std::vector<Column>& columns, const std::vector<Row>& rows) {
  std::vector<std::size_t> widths;
  for (std::size_t c = 0; c < columns.size(); ++c) {
    std::size_t width = columns[c].title.size();
    for (const Row& row : rows) width = std::max(width, row[c].size());
    widths.push_back(width);
  }
  const auto line = [&](const auto& cell) {
    std::string out;
    for (std::size_t c = 0; c < columns.size(); ++c) {
      const std::string text(cell(c));
      out += columns[c].number ? right(text, widths[c]) : left(text, widths[c]);
      out += "  ";
    }
    out.erase(out.find_last_not_of(' ') + 1);
    return out;
  };
  std::vector<std::string> lines{line([&](std::size_t c) { return columns[c].title; })};
  for (const Row& row : rows) lines.push_back(line([&](std::size_t c) { return row[c]; }));
  return lines;
}

std::string together(const std::vector<std::string>& lines) {
  std::string out;
  for (const std::string& line : lines) out += cat(line, "\n");
  return out;
}

std::string cut(std::string text, std::size_t columns) { return shortened(text, columns); }

std::string time_text(std::int64_t unix_s) {
  if (unix_s == 0) return "-";
  std::string text = format_rfc3339(UnixMillis(unix_s * 1000));
  if (text.ends_with(".000Z")) text.replace(text.size() - 5, 5, "Z");
  return text;
}

void write_texts(json::Writer& w, std::string_view name, const std::vector<std::string>& texts) {
  w.key(name).begin_array();
  for (const std::string& text : texts) w.value(text);
  w.end_array();
}

}  // namespace narad::cli
