#pragma once
// Finds the copy that a carry has made of a message, when only a receipt handle of the message is
// known. Runs on the node's loop, and stores nothing. See docs/internals/freeing.md.
#include <optional>

#include "internal/core/model/receipt.h"
#include "internal/storage/partitions/partitions.h"
#include "pkg/async/turns.h"

namespace narad::broker {

// Whether messages may have been carried, also under earlier settings.
bool may_have_carried(const Topic& topic, const storage::Pin& pin);

// Returns a copy of the record that the handle was made for, if one may be unsettled. The first
// calls after an opening read all unsettled records. Errors: those of a read, and unavailable if
// that has not ended by the deadline; the next call then goes on.
Task<Result<std::optional<StoredRecord>>> find_copy(Env& env, const storage::Pin& pin,
                                                    ReceiptHandle handle, Turns& turns,
                                                    Deadline deadline);

}  // namespace narad::broker
