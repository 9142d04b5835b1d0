#pragma once
// Applies the changes of a plan so that they can be undone, also after a crash. Every call blocks.
// `disks` begins with the data directory. REQUIRES: the caller holds the lock of every disk.
//
// A repair named NAME makes each of these steps durable before the next:
//   1. It copies each file that it changes to <disk>/.undo/NAME/disk<index>/, on the file's disk.
//   2. It writes <data>/.undo/NAME/journal (journal.h).
//   3. It creates <data>/REPAIRING, which keeps a node from starting.
//   4. It replaces or removes the files.
//   5. It removes REPAIRING.
// An undo repeats steps 3 to 5 with the saved files, and then removes the journal and the copies.
// So whenever REPAIRING exists, the newest journal describes how to restore the earlier state.
#include <string>
#include <vector>

#include "internal/offline/repair/journal.h"
#include "pkg/env/fs.h"

namespace narad::repair {

// Fails with unavailable if a disk lacks the space for the saved and the new files.
Result<void> check_space(FileSystem& fs, const std::vector<std::string>& disks, const Plan& plan);

// Applies the plan, and returns the undo directory in the data directory.
// REQUIRES: the plan has a step, and REPAIRING does not exist.
Result<std::string> apply_plan(FileSystem& fs, const std::vector<std::string>& disks,
                               const Plan& plan, UnixMillis now);

// The latest repair, verified to be safe to undo.
struct Undo {
  std::string name;  // of its undo directories
  std::vector<std::string>
      disks;  // by the journal's index; empty for a disk that it did not change
  Journal journal;
  bool interrupted = false;  // REPAIRING exists
};

// Changes nothing. Errors: not_found if there is no repair; conflict if anything was written since;
// invalid_argument if one of its disks is not in `disks`; data_loss if the journal or a saved file
// is damaged; unavailable if a disk is too full.
Result<Undo> prepare_undo(FileSystem& fs, const std::vector<std::string>& disks);

// Restores the content and modification time of every file. If the repair was interrupted and a
// file has content that the journal does not know, that content is kept in .undo/NAME.found/.
Result<void> apply_undo(FileSystem& fs, const Undo& undo);

}  // namespace narad::repair
