#pragma once
// Ends the doubt about a carry whose commit has failed, and may still take effect. Until then the
// originals stand for the messages. Runs on the node's loop. The doubt is kept only in memory, so a
// crash may leave the copies. See docs/internals/freeing.md.
#include "internal/storage/partitions/partitions.h"

namespace narad::broker {

// Waits until the copies are committed, and settles either each copy or its original. Returns at
// once if there is no doubt or another call watches it, and early if the partition closes.
Task<void> watch_failed_carry(Env& env, storage::Pin pin);

// Call before a change of records that no crash may undo, with hold_offsets(). If one in the range
// has a copy in doubt, it closes the partition, which withdraws the copies, and fails with
// not_owner.
Task<Result<void>> withdraw_copies(storage::Partitions& partitions, const storage::Pin& pin,
                                   delivery::OffsetRun originals);

}  // namespace narad::broker
