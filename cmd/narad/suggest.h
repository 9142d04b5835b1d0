#pragma once
// Finds the command that a mistyped word was probably meant to be. Pure.
#include <string>
#include <string_view>

#include "cmd/narad/spec.h"

namespace narad::cli {

// 'unknown command "decomission" for "narad cluster"; did you mean "decommission"?' The question is
// left out if no command of the group is close.
std::string unknown_command(const CommandPath& group, std::string_view word);

}  // namespace narad::cli
