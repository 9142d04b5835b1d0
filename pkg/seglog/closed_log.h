#pragma once
// Describes a log that is not open, from its file names and its `hwm` file. Blocks, and changes
// nothing.
#include <string>

#include "pkg/base/result.h"
#include "pkg/env/fs.h"
#include "pkg/seglog/view.h"

namespace narad::seglog {

struct ClosedLog {
  LogView view;  // without markers and positions; `log` is 0 if the `hwm` file cannot be decoded
  Offset committed{0};  // as stored
  bool clean = false;   // if not, the log may end after view.hwm
};

// Fails with not_found if the directory has no segment.
Result<ClosedLog> view_closed(FileSystem& fs, const std::string& directory);

}  // namespace narad::seglog
