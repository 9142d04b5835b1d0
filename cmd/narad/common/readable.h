#pragma once
// Shows the API's JSON to a person at a terminal. Scripts must not rely on it. Pure.
#include <optional>
#include <string>

namespace narad::cli {

// Like outline(), with durations, sizes, times and grants as the flags take them. It leaves out the
// members that say nothing, a partition's less useful figures, and the warnings, which go to
// standard error.
std::optional<std::string> readable_outline(std::string body);

}  // namespace narad::cli
