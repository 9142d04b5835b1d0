#pragma once
// Equality of JSON values as JSON Schema defines it (core specification, section 4.2.2). Numbers
// are compared by value, and the order of object members is ignored. The functions are pure and do
// not recurse.
#include <optional>
#include <string>

#include "pkg/json/document.h"
#include "pkg/jsonschema/number.h"

namespace narad::jsonschema {

// Appends a canonical form of `value`, for comparison, sorting and lookup. Two forms are equal
// exactly when the values are. Stops early after appending more than `bytes_max` bytes; the
// truncated form differs from that of every value that fits. Returns its cost in the steps of a
// Budget.
std::size_t append_canonical(std::string& out, json::Value value, Precision precision,
                             std::size_t bytes_max);

// Returns the index of an element that equals an earlier one (not necessarily the first such
// element), or nullopt. Takes O(n log n) time.
std::optional<std::size_t> find_duplicate(json::Value array, Precision precision);

}  // namespace narad::jsonschema
