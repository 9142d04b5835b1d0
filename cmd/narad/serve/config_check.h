#pragma once
// The checks of `narad config check`, for other commands. They read files, which blocks.
#include <string>
#include <vector>

#include "cmd/narad/common/terminal.h"
#include "internal/core/config/config.h"

namespace narad::cli {

// Returns the faults of addresses and certificates that a node would find only while it starts.
std::vector<std::string> config_problems(const Config& config);
// Does all that `narad config check --config FILE` does, and returns its exit status.
int check_config_file(const std::string& file, Terminal& terminal);

}  // namespace narad::cli
