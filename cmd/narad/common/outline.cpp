#include "cmd/narad/common/outline.h"

#include <algorithm>
#include <vector>

#include "cmd/narad/common/view_parts.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/json/document.h"

namespace narad::cli {
namespace {

using json::Kind;

bool is_scalar(json::Value v) { return !v.is(Kind::array) && !v.is(Kind::object); }

std::string scalar_text(json::Value v) {
  if (!v.is(Kind::string)) return v.is(Kind::null) ? "-" : std::string(v.raw());
  return v.as_string().empty() ? "-" : printable(v.as_string(), false);
}

// Returns the text of a scalar or of a list of scalars, and nullopt for anything deeper.
std::optional<std::string> on_one_line(json::Value v) {
  if (is_scalar(v)) return scalar_text(v);
  if (v.size() == 0) return "-";
  if (v.is(Kind::object)) return std::nullopt;
  std::string line;
  for (std::size_t i = 0; i < v.size(); ++i) {
    if (!is_scalar(v.element(i))) return std::nullopt;
    line += cat(i == 0 ? "" : ",", scalar_text(v.element(i)));
  }
  return line;
}

// Returns no lines if the array is not a list of flat objects.
std::vector<std::string> table_lines(json::Value array) {
  std::vector<std::string> titles;
  std::vector<Row> rows;
  for (std::size_t i = 0; i < array.size(); ++i) {
    const json::Value object = array.element(i);
    if (!object.is(Kind::object)) return {};
    Row& row = rows.emplace_back();
    for (std::size_t m = 0; m < object.size(); ++m) {
      const std::optional<std::string> cell = on_one_line(object.member(m).value);
      if (!cell) return {};
      const std::string title = printable(object.member(m).name, false);
      const auto column =
          static_cast<std::size_t>(std::ranges::find(titles, title) - titles.begin());
      if (column == titles.size()) titles.push_back(title);
      row.resize(titles.size(), "-");
      row[column] = *cell;
    }
  }
  for (Row& row : rows) row.resize(titles.size(), "-");
  std::vector<Column> columns;
  columns.reserve(titles.size());
  for (const std::string& title : titles) columns.push_back({title});
  return align(columns, rows);
}

// The parser bounds the depth of the recursion.
std::vector<std::string> outline_lines(json::Value v) {  // NOLINT(misc-no-recursion)
  if (const auto line = on_one_line(v)) return {*line};
  std::vector<std::string> lines = v.is(Kind::array) ? table_lines(v) : std::vector<std::string>();
  if (!lines.empty()) return lines;
  for (std::size_t i = 0; i < v.size(); ++i) {
    if (v.is(Kind::array)) {
      const char* mark = "- ";
      for (const std::string& line : outline_lines(v.element(i))) {
        lines.push_back(mark + line);
        mark = "  ";
      }
      continue;
    }
    const auto [name, value] = v.member(i);
    const std::optional<std::string> short_value = on_one_line(value);
    lines.push_back(cat(printable(name, false), ":", short_value ? " " + *short_value : ""));
    if (short_value) continue;
    for (const std::string& line : outline_lines(value)) lines.push_back("  " + line);
  }
  return lines;
}

}  // namespace

std::optional<std::string> outline(std::string body) {
  constexpr std::size_t kDepthMax = 200;
  const auto document = json::Document::parse(std::move(body), kDepthMax);
  if (!document) return std::nullopt;
  return together(outline_lines(document.value().root()));
}

}  // namespace narad::cli
