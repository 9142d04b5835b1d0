#pragma once
// The commands that print what is generated from the command table.
#include "cmd/narad/spec.h"

namespace narad::cli {

CommandSpec help_command();
CommandSpec completion_command();
CommandSpec man_command();

}  // namespace narad::cli
