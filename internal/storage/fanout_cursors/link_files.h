#pragma once
// Reads the files in a partition's directory that describe its fan-out links: the cursor files, and
// the marker of the move that brought the partition here. Blocking: call from a job.
#include <string>
#include <vector>

#include "internal/storage/fanout_cursors/cursor_rules.h"
#include "pkg/env/fs.h"

namespace narad::fanout {

struct LinkFiles {
  LinkRecords records;
  std::vector<Sidecar> cursors;  // the raw cursor files, as sent in a listing
  std::optional<MoveMarker> marker;
};

// Cursor files are overwritten in place, so one that does not verify is read a second time. If it
// fails again, it is left out and named in `records.damaged`. Errors: disk errors from listing the
// directory or reading the marker.
Result<LinkFiles> read_link_files(FileSystem& fs, const std::string& directory, Incarnation parent);

// Reads the cursor file of one child, and the marker. REQUIRES: nothing is writing that file.
// Errors: a disk error from the cursor file, so that a passing failure does not make a good cursor
// count as lost.
Result<LinkRecords> read_link(FileSystem& fs, const std::string& directory, Incarnation parent,
                              const std::string& child);

}  // namespace narad::fanout
