#pragma once
// The table of keywords in the supported drafts. Internal to this directory.
#include <cstdint>
#include <string_view>

namespace narad::jsonschema {

enum class Draft : std::uint8_t {
  draft4 = 1,
  draft6 = 2,
  draft7 = 4,
  draft2019 = 8,
  draft2020 = 16
};
std::string_view to_string(Draft draft);

// The shape that the value of a keyword must have.
enum class Shape : std::uint8_t {
  anything,
  string,
  boolean,
  number,
  positive_number,
  exclusive_bound,  // a number; in draft 4 a boolean
  count,            // a non-negative integer
  strings,          // array of distinct strings
  array,
  types,  // a type name, or a non-empty array of distinct ones
  schema,
  schemas,       // non-empty array of schemas
  schema_map,    // object of schemas
  items,         // a schema; before 2020-12 also an array of schemas
  dependencies,  // object of schemas or arrays of distinct strings
  string_lists,  // object of arrays of distinct strings
};

struct Keyword {
  std::string_view name;
  std::uint8_t drafts;  // a set of Draft
  Shape shape;
  std::string_view instead;  // the alternative to suggest in drafts that lack it

  bool in(Draft draft) const { return (drafts & static_cast<std::uint8_t>(draft)) != 0; }
};

// Returns null if none of the drafts defines the keyword.
const Keyword* find_keyword(std::string_view name);

// The values of the keyword "type". A compiled schema has one bit for each, in this order.
inline constexpr std::string_view kTypeNames[] = {"null",   "boolean", "number", "integer",
                                                  "string", "array",   "object"};

}  // namespace narad::jsonschema
