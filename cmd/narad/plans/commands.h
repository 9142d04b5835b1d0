#pragma once
// The commands of `narad cluster` for plans and pins.
#include "cmd/narad/spec.h"

namespace narad::cli {

CommandSpec plan_group();
CommandSpec pin_command();
CommandSpec unpin_command();

}  // namespace narad::cli
