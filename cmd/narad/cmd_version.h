#pragma once
// The version of this binary, and `narad version`.
#include <string>

#include "cmd/narad/spec.h"

namespace narad::cli {

// Returns the version of this binary, such as "0.1.0".
std::string version_text();
// Returns the Git commit that this binary was built from, or "unknown". The build generates it.
const char* build_commit();
// Likewise, a line with the source package and the version of each library in this binary.
const char* linked_libraries();

CommandSpec version_command();

}  // namespace narad::cli
