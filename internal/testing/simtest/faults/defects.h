#pragma once
// Planted bugs, which show that the simulation can detect real ones. Each imitates a release that
// forgot a step, by wrapping an interface: the file system, a commit target, the metastore or the
// commit gate. The simulation must find every one (world_test.cpp and .ci/move-bugs). None exists
// in the product. A bug that needs a change to the product's code is a patch in testdata/mutants.
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "internal/messages/dispatch/target.h"
#include "internal/messages/fanout/hooks.h"
#include "internal/placement/moves/host/move_hooks.h"
#include "pkg/env/fs.h"

namespace narad::simtest {

enum class Defect : std::uint8_t {
  none,
  // A file system that skips a step:
  accept_before_sync,      // 202 without the sync of the ingress WAL
  commit_before_sync,      // a partition's segments are never synced
  metastore_before_sync,   // SQLite's syncs do nothing
  no_directory_sync,       // names are never made durable
  ack_journal_not_synced,  // consumer.acks is written, not synced
  replaced_before_sync,    // files are renamed into place before their content is durable
  ack_journal_ignored,     // the most recent acks are not read back at open
  failed_sync_ignored,     // a failed sync is treated as a success
  // Dispatch:
  double_append,              // the owner does not recognise a repeated batch
  failure_taken_for_success,  // a failed commit counts as dispatched
  batch_cut_short,            // the last record of a batch is dropped but counts as dispatched
  // Moves:
  flip_without_epoch,      // a flip applies even if its freeze has ended
  flip_without_move_id,    // a flip applies to whichever move is in progress
  promote_without_mark,    // an owner is replaced although it has come back
  thaw_without_void,       // an expired freeze ends without a Raft entry
  no_check_after_sync,     // the gate is not checked again before the HWM advances
  displaced_copy_deleted,  // a copy is deleted instead of quarantined
  staged_not_synced,       // staging.json records unsynced data as synced
  // Violations of the checks on fsck, salvage and recovery:
  crash_damages_log,        // a crash changes a committed byte
  fsck_skips_payloads,      // fsck verifies only headers
  log_vanishes,             // the check of the whole cluster finds no partition directories
  removed_without_salvage,  // a quarantined copy is removed with its stranded records
  former_member_deletes,    // a member of an old epoch deletes its partitions when it stops
  disk_rolled_back,         // a node is restored from a snapshot that no fault accounts for
  // Fan-out:
  copy_left_out,          // the last record of a batch is not copied, and the cursor passes it
  cursor_starts_late,     // a new cursor starts at the watermark instead of the attach offset
  cursor_starts_at_zero,  // a new cursor copies records from before the attach
  copies_reversed,        // a batch is committed in reverse order
  copies_diverted,        // every copy goes to the child's first partition
  delay_cut_short,        // a record is copied after three quarters of its delay
  drops_not_counted,      // a cursor passes expired records without reporting them
  // Dead letters:
  dead_letter_left_out,      // the last record of a batch is acked but not committed
  dead_letter_acked_unsent,  // a failed commit counts as done
  dead_letter_key_lost,      // a record is committed without its key
  // Replication:
  mirrors_emptied,     // a lost disk takes the mirrored records of all nodes with it
  admitted_unchecked,  // an admission also admits the followers that have not caught up
  never_admitted,      // every admission fails
  all_rolled_back,     // every replica is rolled back at once
};

struct DefectInfo {
  Defect defect;
  std::string_view name;
  bool of_moves = false;  // only runs with moves expose it
  // Set for a defect that tests one check: a part of its violation.
  std::string_view violation = {};
  std::string_view scenario = "recovery";  // in which that check runs
  std::uint64_t first_seed = 1;  // where the search starts, if earlier seeds are slow and miss it
};
const std::vector<DefectInfo>& all_defects();
// Returns whether fsck runs. It does not with a planted bug that the oracle itself must find.
bool runs_fsck(Defect defect);

// Returns a file system that wraps `inner` and has the defect. `inner` must outlive it.
std::unique_ptr<FileSystem> plant(Defect defect, FileSystem& inner);
// Returns the move hooks that plant the defect (defects_moves.cpp).
moves::host::MoveHooks move_hooks(Defect defect);
// Returns the fan-out hooks that plant the defect (defects_copies.cpp).
fanout::Hooks fanout_hooks(Defect defect);
// Returns a commit target that wraps `inner` and has the defect, or null if the defect is of
// another kind. `inner` must outlive it.
std::unique_ptr<dispatch::CommitTarget> plant(Defect defect, dispatch::CommitTarget& inner);
// Likewise for the commits to dead-letter topics (defects_copies.cpp).
std::unique_ptr<dispatch::CommitTarget> plant_in_dead_letters(Defect defect,
                                                              dispatch::CommitTarget& inner);

}  // namespace narad::simtest
