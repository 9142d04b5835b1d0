#pragma once
// "Did you mean" suggestions for mistyped commands. Pure.
#include <string>
#include <string_view>

#include "cmd/narad/spec.h"

namespace narad::cli {

// Returns a message such as 'unknown command "decomission" for "narad cluster"; did you mean
// "decommission"?'. The suggestion is omitted if no command in the group is similar.
std::string unknown_command(const CommandPath& group, std::string_view word);

}  // namespace narad::cli
