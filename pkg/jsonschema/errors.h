#pragma once
// Parts of error messages. Names, values and paths come from clients and can be as long as a
// request, so a message repeats only their beginning. Internal to this directory.
#include <string>
#include <string_view>

#include "pkg/base/result.h"
#include "pkg/json/document.h"
#include "pkg/jsonschema/budget.h"

namespace narad::jsonschema {

std::string beginning_of(std::string_view text);
// The same as a JSON string.
std::string quoted_beginning(std::string_view text);
// Like json::pointer_to(). A long pointer keeps its beginning and its end.
std::string short_pointer(json::Value root, json::Value at);

// Returns the error for a schema whose compilation has exhausted `budget`.
Error too_expensive(const Budget& budget);

}  // namespace narad::jsonschema
