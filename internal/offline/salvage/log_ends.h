#pragma once
// Finds segments that are missing at either end of a log, where they leave no gap between two
// files. Blocking and read-only.
#include <optional>
#include <string>
#include <vector>

#include "internal/offline/salvage/record.h"
#include "pkg/env/fs.h"

namespace narad::salvage {

// Offsets before a log's first segment that no file shows retention to have removed. Retention may
// have done so all the same: earlier releases left no record of it, and a crash can lose one.
struct MissingStart {
  Range offsets;
  UnixMillis last_commit{0};  // of those offsets; 0 if unknown
  // The directory contradicts retention: its record ends earlier, or a `.sum` file is left.
  bool contradicted = false;

  // Returns true if retention does not explain the offsets. `retention_ms` is the topic's setting,
  // or nothing if that is unknown. Records that would have expired by `now` anyway are no loss.
  bool is_loss(UnixMillis now, std::optional<std::int64_t> retention_ms) const;
};

// `names` are the entries of the log's directory. `copied_from` is the first offset that a move
// delivered to it, or 0.
std::optional<MissingStart> find_missing_start(FileSystem& fs, const std::string& directory,
                                               const std::vector<std::string>& names,
                                               Offset copied_from);

// Returns true if a `.sum` file shows that the last segment was sealed. A log writes `hwm`, then
// that file, then the next segment. Without a valid `hwm`, the next segment is therefore missing.
bool ends_with_sealed_segment(const std::vector<std::string>& names);

}  // namespace narad::salvage
