#pragma once
// Decodes the JSON request bodies of the HTTP API into structs. The rules are the same for every
// route:
//
//  - The body is exactly one value, and unknown fields are rejected.
//  - Field names are matched without regard to ASCII case. If a name repeats, the last one wins.
//  - Integers must be in range and have no fraction, exponent or quotes.
//  - null leaves a field unchanged (an optional becomes empty). A null body acts as an empty
//  object.
//
//   NARAD_TRY(auto body, json::parse_body(std::move(text)));
//   CreateTopic out;
//   json::Decoder d(body.root());
//   d.field("name", out.name).field("partitions", out.partitions).raw("schema", out.schema);
//   d.each("grants", [&](json::Value v) { return decode_grant(v, out.grants.emplace_back()); });
//   NARAD_TRY(d.finish());   // on error, discard `out`: it may be partly filled
#include <concepts>
#include <cstdint>
#include <functional>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/json/document.h"

namespace narad::json {

// Parses one value nested at most kBodyDepthMax deep. Error texts begin with "invalid json: ".
Result<Document> parse_body(std::string text);
// The same with another limit, for a body that wraps a document with a depth limit of its own.
Result<Document> parse_body(std::string text, std::size_t depth_max);

class Decoder {
 public:
  // `where` is the path of a nested object for error messages ("grants[0]"); empty for the body.
  explicit Decoder(Value object, std::string where = {});

  Decoder& field(std::string_view name, std::string& out);
  Decoder& field(std::string_view name, bool& out);
  Decoder& field(std::string_view name, std::vector<std::string>& out);  // null element: ""
  template <std::integral T>
  Decoder& field(std::string_view name, T& out) {
    std::int64_t wide = static_cast<std::int64_t>(out);
    integer(name, wide, lowest<T>(), highest<T>());
    out = static_cast<T>(wide);
    return *this;
  }
  // Resets `out` if the field is absent or null.
  template <class T>
  Decoder& field(std::string_view name, std::optional<T>& out) {
    out.reset();
    const std::optional<Value> last = claim(name);
    if (!last || last->is(Kind::null)) return *this;
    field(name, out.emplace());
    return *this;
  }
  // Stores the value's original text, even if it is "null". Resets `out` if the field is absent.
  Decoder& raw(std::string_view name, std::optional<std::string>& out);
  // Calls `item` for each element of an array, unless the field is absent or null. An error from
  // `item` is recorded unchanged for finish().
  Decoder& each(std::string_view name, const std::function<Result<void>(Value)>& item);
  // Calls `item` with a nested object, unless the field is absent or null.
  Decoder& object(std::string_view name, const std::function<Result<void>(Value)>& item);

  // Returns the first recorded error or, if there is none, an error for the first unknown field.
  // The decoder's own errors are invalid_argument and begin with "invalid json: ".
  Result<void> finish();

 private:
  template <class T>
  static constexpr std::int64_t lowest() {
    return std::is_unsigned_v<T> ? 0 : static_cast<std::int64_t>(std::numeric_limits<T>::min());
  }
  template <class T>
  static constexpr std::int64_t highest() {
    constexpr auto cap = std::numeric_limits<std::int64_t>::max();
    return std::cmp_greater(std::numeric_limits<T>::max(), cap)
               ? cap
               : static_cast<std::int64_t>(std::numeric_limits<T>::max());
  }
  void integer(std::string_view name, std::int64_t& out, std::int64_t low, std::int64_t high);
  // Marks every member with that name as known, and returns the last one.
  std::optional<Value> claim(std::string_view name);
  // Calls `take` for each member of that name that is not null, in order.
  void each_value(std::string_view name, Kind wanted, const std::function<void(Value)>& take);
  void fail(std::string_view name, std::string_view problem);
  std::string path(std::string_view name) const;

  Value object_;
  std::string where_;
  std::vector<bool> known_;
  std::optional<Error> error_;
};

}  // namespace narad::json
