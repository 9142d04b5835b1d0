#pragma once
// JSON as people write it in configuration files: with // and /* */ comments, trailing commas and a
// byte order mark. Errors give a line and, for UTF-8 text, a column. Pure.
#include <functional>
#include <string>
#include <string_view>

#include "pkg/json/document.h"

namespace narad::json {

// Returns invalid_argument with a text such as "line 4, column 3: expected a comma before this".
Result<Document> parse_relaxed(std::string_view text, std::size_t depth_max);

// These read a file that may be too large for a Document, whose tree can take 14 times the memory
// of its text. The first returns valid JSON with the same lines and columns, or the errors of
// parse_relaxed().
Result<std::string> relaxed_to_json(std::string_view text, std::size_t depth_max);
// Calls `visit` with the text of each element of an array, or of each member of an object, until it
// fails. A name has its quotes, and an element has none. REQUIRES: `container` is a valid array or
// object without white space around it.
using VisitChild = std::function<Result<void>(std::string_view name, std::string_view value)>;
Result<void> for_each_child(std::string_view container, const VisitChild& visit);

// Returns "line L, column C" for an offset in `text`.
std::string position(std::string_view text, std::size_t offset);
// Returns "line L, column C" for the start of a value of `document`. Both count from 1.
std::string position_of(const Document& document, Value value);
// The same for the name of a member, given its value. REQUIRES: `value` is a member's value.
std::string position_of_name(const Document& document, Value value);

}  // namespace narad::json
