#pragma once
// A handler for Boost.JSON's basic_parser that builds nothing. Private to this directory.
#include <boost/json/basic_parser_impl.hpp>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <string_view>

#include "pkg/base/text.h"

namespace narad::json {

// Leaves it to basic_parser to decide what is JSON, apart from one limit on numbers.
struct NullHandler {
  using error_code = boost::system::error_code;
  static constexpr std::size_t max_object_size = std::numeric_limits<std::size_t>::max();
  static constexpr std::size_t max_array_size = max_object_size;
  static constexpr std::size_t max_key_size = max_object_size;
  static constexpr std::size_t max_string_size = max_object_size;
  bool on_document_begin(error_code&) { return true; }
  bool on_document_end(error_code&) { return true; }
  bool on_array_begin(error_code&) { return true; }
  bool on_array_end(std::size_t, error_code&) { return true; }
  bool on_object_begin(error_code&) { return true; }
  bool on_object_end(std::size_t, error_code&) { return true; }
  bool on_string_part(std::string_view, std::size_t, error_code&) { return true; }
  bool on_string(std::string_view, std::size_t, error_code&) { return true; }
  bool on_key_part(std::string_view, std::size_t, error_code&) { return true; }
  bool on_key(std::string_view, std::size_t, error_code&) { return true; }
  bool on_number_part(std::string_view, error_code&) { return true; }
  bool on_int64(std::int64_t, std::string_view, error_code&) { return true; }
  bool on_uint64(std::uint64_t, std::string_view, error_code&) { return true; }
  // Refuses an exponent that overflows an int. Boost 1.81 does so itself, but 1.83 does not, and
  // nodes must agree on what is JSON.
  bool on_double(double, std::string_view number, error_code& ec) {
    const std::size_t last = number.size() - 1;
    std::size_t at = last;  // of the last character that is no digit
    while (at > 0 && number[at] >= '0' && number[at] <= '9') --at;
    if (last - at < 10 || number[at] == '.' || at == 0) return true;
    if (parse_number<int>(number.substr(at + 1))) return true;
    ec = boost::json::error::exponent_overflow;
    return false;
  }
  bool on_bool(bool, error_code&) { return true; }
  bool on_null(error_code&) { return true; }
  bool on_comment_part(std::string_view, error_code&) { return true; }
  bool on_comment(std::string_view, error_code&) { return true; }
};

}  // namespace narad::json
