#pragma once
// Reading a node's disk from outside, for what the oracle may demand after it was damaged or lost.
#include <functional>
#include <string>
#include <string_view>

#include "pkg/base/ids.h"
#include "pkg/env/fs.h"

namespace narad::simtest {

// Every record of a copy of a partition that verifies, whatever became of its directory.
void read_copy(FileSystem& fs, const std::string& directory,
               const std::function<void(Offset, std::string_view payload)>& found);

}  // namespace narad::simtest
