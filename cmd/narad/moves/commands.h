#pragma once
// The commands of `narad cluster` that list and control single moves.
#include "cmd/narad/spec.h"

namespace narad::cli {

CommandSpec moves_group();
CommandSpec moves_promote_command();
CommandSpec throttle_command();

}  // namespace narad::cli
