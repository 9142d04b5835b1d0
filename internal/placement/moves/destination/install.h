#pragma once
// Turns a staged copy into a partition that can be installed, by adding its consumer state, fan-out
// cursors and move marker. Also has the file operations that follow the install. Blocking: call
// from a job.
#include <optional>
#include <string>
#include <vector>

#include "internal/storage/transfer/staging.h"

namespace narad::moves {

struct FinishPlan {
  std::string self;         // node id
  std::uint64_t epoch = 0;  // of the flip; 0: a force-promote
  LogId fresh_log{0};       // random id for the empty log, if the source has none
  UnixMillis now{0};
  std::vector<ChildLink> links;  // from the local state; the source's may lag behind it
  MoveReceipt receipt;           // the state machine's part; begin_finish() adds the rest
  // Set after Staging::cut_after(): the partition ends where this copy does, not at the listed high
  // watermark.
  std::optional<CopyContents> partial = {};
  std::optional<AcceptedLoss> accepted_loss = {};
};
struct Finished {
  bool frontier_capped = false;  // the consumer frontier was past the high watermark
  Offset frontier_listed{0};
  std::uint32_t cursors_dropped = 0;  // cursor files that did not verify
  MoveMarker marker;
  std::vector<std::string> to_sync;  // the paths whose sync results end_finish() takes
};
// The methods of Staging with the same names, for a partition's files. The result of begin_finish()
// holds once end_finish() has succeeded. The directory is synced before the install, so an
// installed directory with a marker has all the other files.
Result<Finished> begin_finish(transfer::Staging& staging, const FinishPlan& plan);
Result<void> end_finish(transfer::Staging& staging, const std::vector<Result<void>>& synced);
// Does both, and syncs the files one after the other in between.
Result<Finished> finish(FileSystem& fs, transfer::Staging& staging, const FinishPlan& plan);

// Returns the marker of an installed copy at `directory`, or nothing if there is no valid one.
Result<std::optional<MoveMarker>> read_marker(FileSystem& fs, const std::string& directory);
// Makes the rename of an install durable by syncing both parent directories. A process may have
// ended between the rename and its sync.
Result<void> sync_install(FileSystem& fs, const std::string& directory, const std::string& staged);
// Removes staging.json from an installed copy after its flip.
Result<void> tidy_install(FileSystem& fs, const std::string& directory);

}  // namespace narad::moves
