#pragma once
// Locates the work directories for staging, quarantine and deletion, which topic and partition
// directories are renamed into or out of. Blocking: call these functions from a job.
//
// They normally lie at the top of a disk, as `.moves`, `.quarantine` and `.deleted`. A rename
// cannot cross volumes, though, and an operator may have mounted or linked in `topics/` or the
// directory of one topic. Such a directory gets its own `@moves`, `@quarantine` and `@deleted` when
// they are first needed. No topic name contains '@'. The space reserve of each volume is found in
// the same way.
#include <string>
#include <vector>

#include "pkg/env/fs.h"

namespace narad::datadir {

enum class WorkKind : std::uint8_t { staging, quarantine, deleted, reserve };

// Returns the work directory on the volume of `parent`, which is `<disk>/topics` or a topic's
// directory. Neither `parent` nor the result needs to exist yet.
Result<std::string> work_directory(FileSystem& fs, const std::string& disk, WorkKind kind,
                                   const std::string& parent);

// Returns every path at which the disk may have a work directory of that kind.
Result<std::vector<std::string>> work_directories(FileSystem& fs, const std::string& disk,
                                                  WorkKind kind);

}  // namespace narad::datadir
