#pragma once
// Reads the files in a partition's directory that describe its fan-out links: the cursor files, and
// the marker of the move that brought the partition here. Blocking: call from a job.
#include <string>
#include <vector>

#include "internal/moves/cursor_rules.h"
#include "pkg/env/fs.h"

namespace narad::moves {

struct LinkFiles {
  LinkRecords records;
  std::vector<wire::Sidecar> cursors;  // the raw cursor files, as sent in a listing
  std::optional<wire::MoveMarker> marker;
};

// Cursor files are overwritten in place, so one that does not verify is read a second time. If it
// fails again, it is left out and named in `records.damaged`. Errors: disk errors from listing the
// directory or reading the marker.
Result<LinkFiles> read_link_files(FileSystem& fs, const std::string& directory, Incarnation parent);

}  // namespace narad::moves
