#pragma once
// Reads a partition directly from a simulated disk. This tells the oracle which records it may
// still require after a disk was damaged or lost.
#include <functional>
#include <string>
#include <string_view>

#include "pkg/base/ids.h"
#include "pkg/env/fs.h"

namespace narad::simtest {

// Calls `found` for each intact record in a copy of a partition, whatever the state of the
// directory.
void read_copy(FileSystem& fs, const std::string& directory,
               const std::function<void(Offset, std::string_view payload)>& found);

}  // namespace narad::simtest
