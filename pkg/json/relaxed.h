#pragma once
// JSON as people write it in configuration files: with // and /* */ comments, trailing commas and a
// byte order mark. Errors give a line and a column. Pure.
#include <string>
#include <string_view>

#include "pkg/json/document.h"

namespace narad::json {

// Returns invalid_argument with a text such as "line 4, column 3: expected a comma before this".
Result<Document> parse_relaxed(std::string_view text, std::size_t depth_max);

// Returns "line L, column C" for the start of a value of `document`. Both count from 1.
std::string position_of(const Document& document, Value value);
// The same for the name of a member, given its value. REQUIRES: `value` is a member's value.
std::string position_of_name(const Document& document, Value value);

}  // namespace narad::json
