#pragma once
// Makes the end of a file durable in place, where the disk has no room for a copy (fresh_copy.h).
#include <cstdint>
#include <string>

#include "pkg/base/ids.h"
#include "pkg/base/result.h"
#include "pkg/env/fs.h"

namespace narad::seglog {

struct ByteRange {
  std::uint64_t begin = 0;
  std::uint64_t end = 0;  // exclusive
};

// Truncates the file to `tail.end`, writes the bytes of `tail` over themselves, sets `mtime`, and
// syncs the file and its directory. The write is needed because a failed sync leaves pages that no
// later sync stores. A power failure can damage `tail`, if the disk does not write a sector
// atomically. Blocks. REQUIRES: the bytes before `tail` are durable, and (proof) those after it are
// no longer needed.
Result<void> rewrite_tail(FileSystem& fs, const std::string& path, ByteRange tail,
                          UnixMillis mtime);

}  // namespace narad::seglog
