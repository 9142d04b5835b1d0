#pragma once
// The limits of the settings, and the rules between them. Private to this directory.
#include <string>
#include <vector>

#include "internal/core/config/config.h"

namespace narad {

// Returns all problems, each of the form "setting: text". Also converts the values that are not
// case-sensitive to lower case.
std::vector<std::string> validate(Config& config);

}  // namespace narad
