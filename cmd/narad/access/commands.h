#pragma once
// The commands of `narad user` and `narad ctx`.
#include "cmd/narad/spec.h"

namespace narad::cli {

CommandSpec user_group();
CommandSpec ctx_group();

}  // namespace narad::cli
