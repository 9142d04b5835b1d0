#pragma once
// Fields reads the members of one JSON object into variables. It keeps the first error, and later
// reads do nothing. A Dialect says what it accepts and how it words its errors. Pure.
//
//   json::Fields f(document.root());
//   f.field("leader", out.leader, 255).field("index", out.index);
//   NARAD_TRY(f.finish());   // on error, discard `out`: it may be partly filled
#include <concepts>
#include <cstdint>
#include <functional>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "pkg/base/ids.h"
#include "pkg/json/document.h"

namespace narad::json {

// The rules and error texts of one format. They are part of that format, so they must not change.
struct Dialect {
  // Go's rules: names match in any ASCII case, every repetition of a name is checked, and null
  // counts as an empty object. Otherwise names match exactly, and only the last repetition is read.
  bool like_go = false;
  bool skips_null = false;  // a null member leaves its variable unchanged
  bool int64_only = false;  // even an unsigned number must fit std::int64_t
  bool refuses_unknown = false;

  Errc code = Errc::invalid_argument;
  std::string_view prefix{};  // of every error text
  // An empty text makes the case legal: a missing member leaves its variable unchanged, and a
  // number that is out of range is truncated. A text may contain {name}, {field} (the name in
  // quotes), {where} (the object's path and a colon), {wanted} and {found} (kinds), and {value}.
  std::string_view not_object{};
  std::string_view missing{};
  std::string_view wrong_kind{};
  std::string_view not_integer{};
  std::string_view out_of_range{};
};

// Every field that is read is required. Unknown fields are ignored, because a newer release may
// write more.
inline constexpr Dialect kRequiredFields{.not_object = "a JSON object was expected",
                                         .missing = "field {field} is missing",
                                         .wrong_kind = "field {field} is not {wanted}",
                                         .not_integer = "field {field} is not a whole number",
                                         .out_of_range = "field {field} is too large"};

class Fields {
 public:
  // `where` is the path of a nested object for error messages ("grants[0]").
  // REQUIRES: `dialect` outlives the reader.
  explicit Fields(std::optional<Value> object, const Dialect& dialect = kRequiredFields,
                  std::string where = {});

  Fields& field(std::string_view name, std::string& out, std::size_t bytes_max = SIZE_MAX);
  Fields& field(std::string_view name, bool& out);
  Fields& field(std::string_view name, std::vector<std::string>& out);  // null element: ""
  // An integer has no fraction, exponent or quotes.
  template <std::integral T>
  Fields& field(std::string_view name, T& out, std::uint64_t max = std::numeric_limits<T>::max()) {
    if (const auto n = integer(name, std::numeric_limits<T>::min(), max)) out = static_cast<T>(*n);
    return *this;
  }
  template <class Tag, class Rep>
  Fields& field(std::string_view name, StrongNumber<Tag, Rep>& out) {
    Rep plain = out.value();
    field(name, plain);
    out = StrongNumber<Tag, Rep>(plain);
    return *this;
  }
  // Resets `out` if the field is absent or null, in every dialect.
  template <class T>
  Fields& field(std::string_view name, std::optional<T>& out) {
    out.reset();
    return present(name) ? field(name, out.emplace()) : *this;
  }
  // 64 bits as 16 hex digits.
  Fields& id(std::string_view name, std::uint64_t& out);
  template <class Tag>
  Fields& id(std::string_view name, StrongNumber<Tag>& out) {
    std::uint64_t bits = out.value();
    id(name, bits);
    out = StrongNumber<Tag>(bits);
    return *this;
  }
  // Stores the value's original text, even if it is "null". Resets `out` if the field is absent.
  Fields& raw(std::string_view name, std::optional<std::string>& out);

  // Calls `item` for each element of an array, until there is an error. Fails if there are more
  // than `max`.
  Fields& each(std::string_view name, std::size_t max, const std::function<void(Value)>& item);
  // The same without a limit. An error from `item` is kept unchanged.
  Fields& each(std::string_view name, const std::function<Result<void>(Value)>& item);
  // The same for an array of objects. An element's error follows the name of the array.
  Fields& objects(std::string_view name, std::size_t max, const std::function<void(Fields&)>& item);
  // Calls `item` with a nested object. An error from `item` is kept unchanged.
  Fields& object(std::string_view name, const std::function<Result<void>(Value)>& item);
  std::optional<Value> object(std::string_view name) { return find(name, Kind::object); }

  // Returns the member, which must be of that kind.
  std::optional<Value> find(std::string_view name, Kind kind);
  // Returns the member, of any kind, unless it is absent or null. Works after an error too.
  std::optional<Value> present(std::string_view name);
  // Returns whether a member has exactly this name; always false after an error.
  bool has(std::string_view name) const;
  // Returns the first member that no read has named, if the dialect refuses unknown fields.
  std::optional<std::string_view> first_unknown() const;

  Fields& fail(std::string_view problem);
  Fields& fail(std::string_view name, std::string_view problem);  // 'field "name" problem'
  bool ok() const { return !error_; }
  std::string problem() const;  // the text of the first error, or ""
  // Returns the first error or, if there is none, an error for first_unknown().
  Result<void> finish();

 private:
  // Calls `take` for each member that the dialect reads for `name`, and marks it as known.
  template <class Take>
  void each_named(std::string_view name, Take take);
  // The same for the members of kind `wanted`. Reports a missing member and one of another kind.
  template <class Take>
  void read(std::string_view name, Kind wanted, Take take);
  std::optional<std::uint64_t> integer(std::string_view name, std::int64_t min, std::uint64_t max);
  // Fails with one of the dialect's texts, unless it is empty.
  void report(std::string_view text, std::string_view name, std::optional<Value> found = {},
              Kind wanted = Kind::object);

  const Dialect* dialect_;
  std::optional<Value> object_;  // empty if there is no object
  std::string where_;
  std::vector<bool> known_;  // by member; empty unless the dialect refuses unknown fields
  std::optional<Error> error_;
};

// Returns the value as a std::string_view, a bool or an integer, or nullopt if it is not one.
template <class T>
std::optional<T> as(Value value) {
  if constexpr (std::is_same_v<T, std::string_view>) {
    if (value.is(Kind::string)) return value.as_string();
  } else if constexpr (std::is_same_v<T, bool>) {
    if (value.is(Kind::boolean)) return value.as_bool();
  } else if constexpr (std::is_same_v<T, std::int64_t>) {
    if (value.is(Kind::number)) return value.as_int64();
  } else {
    static_assert(std::is_unsigned_v<T>);
    const auto n = value.is(Kind::number) ? value.as_uint64() : std::nullopt;
    if (n && std::in_range<T>(*n)) return static_cast<T>(*n);
  }
  return std::nullopt;
}

// The same for one member, for callers that need no error text. `object` may be of any kind.
template <class T>
std::optional<T> get(Value object, std::string_view name) {
  const auto value = object.is(Kind::object) ? object.find(name) : std::nullopt;
  return value ? as<T>(*value) : std::nullopt;
}

}  // namespace narad::json
