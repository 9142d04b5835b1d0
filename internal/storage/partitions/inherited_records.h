#pragma once
// An owner commits the records that an earlier owner or process left uncommitted when it begins its
// epoch. An idle partition begins none until something opens it.
#include "internal/storage/partitions/partitions.h"

namespace narad::storage {

// Opens the partition if it may have such records, and waits briefly until they are committed.
// REQUIRES: `row` names this node as the owner.
Task<Result<void>> commit_inherited(Env& env, Partitions& partitions, TopicPartition id,
                                    Assignment row);

}  // namespace narad::storage
