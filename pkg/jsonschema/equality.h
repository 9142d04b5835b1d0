#pragma once
// Equality of JSON values as JSON Schema defines it (core specification, section 4.2.2). Numbers
// are compared by value as 64-bit floats, and the order of object members is ignored. The functions
// are pure and do not recurse.
#include <optional>
#include <string>

#include "pkg/json/document.h"

namespace narad::jsonschema {

// Appends a canonical form of `value`, for comparison, sorting and lookup. Two forms are equal
// exactly when the values are. Stops early after appending more than `bytes_max` bytes; the
// truncated form differs from that of every value that fits. REQUIRES: every number fits a double.
void append_canonical(std::string& out, json::Value value, std::size_t bytes_max);

// Returns the index of an element that equals an earlier one (not necessarily the first such
// element), or nullopt. Takes O(n log n) time.
std::optional<std::size_t> find_duplicate(json::Value array);

// Returns whether `value` is an integer multiple of `unit`. Both are read as their shortest decimal
// form, so 0.0075 is a multiple of 0.0001. REQUIRES: both are finite, and unit > 0.
bool is_multiple(double value, double unit);

}  // namespace narad::jsonschema
