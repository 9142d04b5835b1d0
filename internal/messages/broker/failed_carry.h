#pragma once
// Ends the doubt about a carry whose commit has failed, and may still take effect. Until then the
// originals stand for the messages, and no request waits. Runs on the node's loop. The doubt is
// kept only in memory, so a crash may leave the copies. See docs/internals/freeing.md.
#include <vector>

#include "internal/storage/partitions/partitions.h"

namespace narad::broker {

// Waits until the copies are committed, and settles either each copy or its original. Returns at
// once if there is no doubt or another call watches it, and early if the partition closes.
Task<void> watch_failed_carry(Env& env, storage::Pin pin);

// Call when the records get a new due time, which a copy in doubt lacks.
void note_rescheduled(const storage::Pin& pin, const std::vector<Offset>& offsets);

}  // namespace narad::broker
