#pragma once
// Finds the carried copies of a message. At feature level 13, an owner appended a delayed message
// again and settled the original, so that its segment could be freed. Logs and buckets still hold
// such copies, and a crash may have left both records unsettled. An owner reads the unsettled
// records from before it opened the partition once. Runs on the node's loop, and stores nothing.
// See docs/internals/freeing.md.
#include <optional>
#include <vector>

#include "internal/core/model/queues/receipt.h"
#include "internal/storage/partitions/partitions.h"
#include "pkg/async/turns.h"

namespace narad::broker {

// Whether messages may have been carried, also under earlier settings.
bool may_have_carried(const Topic& topic, const storage::Pin& pin);

// These two fail with the errors of a read, and with unavailable if they have not read enough
// within a few seconds, or by the deadline. The next call then goes on.
//
// Returns the unsettled records with that id that are or were at the offsets, wherever a carry has
// put them.
Task<Result<PeekPage>> find_carried(Env& env, const storage::Pin& pin, MessageId id,
                                    std::vector<Offset> offsets, Turns& turns);
// Returns a copy of the record that the handle was made for, if one may be unsettled.
Task<Result<std::optional<StoredRecord>>> find_copy(Env& env, const storage::Pin& pin,
                                                    ReceiptHandle handle, Turns& turns,
                                                    Deadline deadline);

}  // namespace narad::broker
