#pragma once
// The settings in which the nodes of a cluster should not differ. Pure.
#include <string>
#include <vector>

#include "internal/core/config/config.h"

namespace narad {

// Returns "KEY=VALUE" for each. A secret appears as a fingerprint of 32 bits, and the address of a
// listener as "enabled" or "disabled".
std::vector<std::string> shared_settings(const Config& config);

}  // namespace narad
