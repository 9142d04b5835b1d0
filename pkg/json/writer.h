#pragma once
// Writer builds compact JSON in a string, with members in call order. Misuse, such as a member
// outside an object or an unclosed bracket at take(), is a bug and fails an assertion.
//
//   json::Writer w;
//   w.begin_object().member("name", t.name).member("partitions", n);
//   w.key("children").begin_array();
//   for (auto& c : children) w.value(c);
//   w.end_array().end_object();
//   body = w.take();
#include <concepts>
#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "pkg/base/ids.h"

namespace narad::json {

class Writer {
 public:
  Writer& begin_object() { return open('{'); }
  Writer& end_object() { return close('}'); }
  Writer& begin_array() { return open('['); }
  Writer& end_array() { return close(']'); }
  // Writes a member name. The next call must write its value.
  Writer& key(std::string_view name);

  Writer& value(std::string_view text);
  Writer& value(const char* text) { return value(std::string_view(text)); }
  Writer& value(const std::string& text) { return value(std::string_view(text)); }
  template <class T>
    requires std::is_arithmetic_v<T>
  Writer& value(T v) {
    if constexpr (std::is_same_v<T, bool>) {
      return raw(v ? "true" : "false");
    } else if constexpr (std::is_integral_v<T>) {
      return raw(std::to_string(v));
    } else {
      return number(static_cast<double>(v));
    }
  }
  template <class Tag, class Rep>
  Writer& value(StrongNumber<Tag, Rep> v) {
    return value(v.value());
  }
  Writer& null() { return raw("null"); }
  // Inserts `json` verbatim. It must be exactly one valid JSON value.
  Writer& raw(std::string_view json);

  template <class T>
  Writer& member(std::string_view name, const T& v) {
    key(name);
    return value(v);
  }

  // Returns the text and leaves the writer empty. REQUIRES: every bracket is closed.
  std::string take();

 private:
  Writer& open(char bracket);
  Writer& close(char bracket);
  Writer& number(double v);  // shortest form that round-trips; null if not finite
  void before_value();

  struct Level {
    char close;
    bool first = true;
    bool has_key = false;
  };
  std::string out_;
  std::vector<Level> levels_;
};

}  // namespace narad::json
