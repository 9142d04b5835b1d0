#pragma once
// Reads a summary of a partition directory for the sweep, without changing it. Blocking: call from
// a job.
#include <string>

#include "internal/placement/moves/sweep/sweep_rules.h"
#include "pkg/env/fs.h"

namespace narad::moves {

// Returns the log id, the segments, and the offset at which recovery would continue: the highest of
// the end of the last segment's last intact frame, that segment's base, and the persisted high
// watermark. Errors: disk errors; `unavailable` if a newer release wrote the files.
// With the topic's incarnation, a replica's stored acks also count as committed.
Result<LocalCopy> read_local_copy(FileSystem& fs, const std::string& directory,
                                  Incarnation incarnation = Incarnation(0));

}  // namespace narad::moves
