#pragma once
// The commands that run a node or read its settings, and `narad server report`.
#include "cmd/narad/spec.h"

namespace narad::cli {

CommandSpec serve_command();
CommandSpec config_group();
CommandSpec server_group();
CommandSpec server_report_command();

}  // namespace narad::cli
