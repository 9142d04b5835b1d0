#pragma once
// Finds the copies that carries have made of a message. An owner remembers the copies that it
// makes, and reads the unsettled records from before it opened the partition once. Runs on the
// node's loop, and stores nothing. See docs/internals/freeing.md.
#include <optional>
#include <vector>

#include "internal/core/model/queues/receipt.h"
#include "internal/storage/partitions/partitions.h"
#include "pkg/async/turns.h"

namespace narad::broker {

// Whether messages may have been carried, also under earlier settings.
bool may_have_carried(const Topic& topic, const storage::Pin& pin);

// Keeps the unsettled messages at their offsets while the result exists. It holds nothing if the
// topic's messages are never carried.
Task<Mutex::Guard> hold_offsets(Env& env, const Topic& topic, const storage::Pin& pin);

struct CarriedCopy {
  Offset first{0};  // of its first original
  Offset offset{0};
  MessageId id;
  std::optional<UnixMillis> due;
};
// Returns the committed copies in the range, settled or not. Errors: those of a read.
Task<Result<std::vector<CarriedCopy>>> read_copies(const storage::Pin& pin,
                                                   delivery::OffsetRun range);
// Call for the copies of a carry before their originals are settled. REQUIRES: pin->carry.
void remember_copies(const storage::Pin& pin, const std::vector<CarriedCopy>& copies);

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
