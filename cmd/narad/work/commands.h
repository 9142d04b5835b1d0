#pragma once
// The command that runs a program for each message.
#include "cmd/narad/spec.h"

namespace narad::cli {

CommandSpec work_command();

}  // namespace narad::cli
