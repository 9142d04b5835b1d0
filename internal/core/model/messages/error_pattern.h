#pragma once
// Reduces the text of an error to a pattern, in which "*" stands for what differs from one message
// to the next. Dead letters with one pattern have one cause. Pure.
//
// A redrive stores the id of a cause, which is a hash of its pattern. So the result of a released
// grouping must never change: add a grouping instead.
#include <cstdint>
#include <string>
#include <string_view>

namespace narad {

enum class Grouping : std::uint8_t {
  // Hides the words that have four or more digits. A stored redrive may filter by such a cause.
  long_numbers,
  // Hides numbers, ids, addresses, paths and quoted values.
  values,
};

// Both groupings keep what looks like an error code.
std::string pattern_of(std::string_view detail, Grouping grouping);

}  // namespace narad
