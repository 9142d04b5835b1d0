#pragma once
// Shows any JSON document as text, for the commands that have no view of their own. Pure.
#include <optional>
#include <string>

namespace narad::cli {

// Returns one line for each member, indented by its depth. An array of objects whose members fit on
// a line becomes a table. Returns nullopt if `body` is not JSON.
std::optional<std::string> outline(std::string body);

}  // namespace narad::cli
