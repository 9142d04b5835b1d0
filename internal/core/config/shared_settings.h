#pragma once
// The settings in which the nodes of a cluster should not differ. Pure.
#include <string>
#include <vector>

#include "internal/core/config/config.h"

namespace narad {

// Returns "KEY=VALUE" for every setting that is not listed as local to a machine. A secret appears
// as a fingerprint of 32 bits, and an address or a file as "enabled" or "disabled". Nodes of two
// releases compare the keys that both report, so the form of a value must never change.
std::vector<std::string> shared_settings(const Config& config);

}  // namespace narad
