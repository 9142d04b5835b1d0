#pragma once
// `narad cluster backup` and `narad cluster restore`.
#include "cmd/narad/spec.h"

namespace narad::cli {

CommandSpec backup_command();
CommandSpec restore_command();

}  // namespace narad::cli
