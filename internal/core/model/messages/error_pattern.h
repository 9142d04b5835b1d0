#pragma once
// Reduces the text of an error to a pattern, in which "*" stands for what differs from one message
// to the next. Dead letters with one pattern have one cause. Pure.
//
// A redrive stores the id of a cause, which is a hash of its pattern. So the result of a released
// grouping must never change: add a grouping instead.
#include <cstdint>
#include <string>
#include <string_view>

#include "internal/core/model/feature_level.h"

namespace narad {

enum class Grouping : std::uint8_t {
  // Feature level 13: hides the words that have four or more digits.
  long_numbers,
  // Feature level 14: hides numbers, ids, addresses, paths and quoted values.
  values,
};

constexpr Grouping grouping_at(std::uint64_t feature_level) {
  return feature_level >= kDiscardFeatureLevel ? Grouping::values : Grouping::long_numbers;
}

// Both groupings keep what looks like an error code.
std::string pattern_of(std::string_view detail, Grouping grouping);

}  // namespace narad
