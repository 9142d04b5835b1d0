#pragma once
// Building blocks for the text views: tolerant access to untrusted JSON responses, and aligned
// tables. Pure.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pkg/base/result.h"
#include "pkg/json/document.h"
#include "pkg/json/table.h"
#include "pkg/json/writer.h"

namespace narad::cli {

// Parses `body` as a JSON object. Returns `otherwise` if it is anything else.
Result<json::Document> read_object(std::string body, Error otherwise);

// Reads the members of a JSON object. A member that is missing or has the wrong type yields an
// empty, zero or false value, or nullopt. Strings are escaped so that they stay on one line.
class Fields {
 public:
  explicit Fields(json::Value object) : object_(object) {}
  std::string text(std::string_view name) const;
  bool flag(std::string_view name) const;
  std::optional<std::uint64_t> maybe(std::string_view name) const;
  std::uint64_t count(std::string_view name) const { return maybe(name).value_or(0); }
  std::optional<std::int64_t> difference(std::string_view name) const;  // may be negative
  std::int64_t time(std::string_view name) const;  // Unix seconds, capped at the year 9999
  std::vector<std::string> texts(std::string_view name) const;
  std::optional<Fields> object(std::string_view name) const;
  // Returns the objects in an array and skips other elements. Returns nullopt if there is no array.
  std::optional<std::vector<Fields>> objects(std::string_view name) const;
  // Reads all fields of a type of internal/frontend/responses, by the same rules.
  template <class T>
  T read() const {
    T out{};
    (void)json::Table::read(object_, {.tolerant = true, .escapes_text = true},
                            [&out](json::Table& t) { describe(out, t); });
    return out;
  }

 private:
  json::Value object_;
};

// Reads a response. Returns `otherwise` if it is no object, or lacks the array `list` if one is
// named.
template <class T>
Result<T> read_response(std::string body, const Error& otherwise, std::string_view list = {}) {
  NARAD_TRY(const json::Document document, read_object(std::move(body), otherwise));
  const Fields fields(document.root());
  if (!list.empty() && !fields.objects(list)) return otherwise;
  return fields.read<T>();
}

struct Column {
  std::string_view title;
  bool number = false;  // right-aligned
};
using Row = std::vector<std::string>;

// Returns the heading and the rows as aligned lines, without trailing spaces.
std::vector<std::string> align(const std::vector<Column>& columns, const std::vector<Row>& rows);
// Joins the lines, with a newline after each.
std::string together(const std::vector<std::string>& lines);

// Truncates `text` to at most `columns` bytes without splitting a UTF-8 character.
std::string cut(std::string text, std::size_t columns);

// Returns a time such as "2026-07-09T16:36:40Z", or "-" for 0.
std::string time_text(std::int64_t unix_s);
inline std::string time_text(UnixMillis time) { return time_text(time.value() / 1000); }

// Writes a member that is an array of strings.
void write_texts(json::Writer& w, std::string_view name, const std::vector<std::string>& texts);

}  // namespace narad::cli
