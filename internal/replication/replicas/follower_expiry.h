#pragma once
// A follower's own check of what its owner has deleted as expired. The owner's clock or file times
// may be wrong, and the follower's copy may then be the last one. Runs on the node's loop.
#include <memory>

#include "internal/replication/replicas/context.h"
#include "internal/replication/replicas/messages.h"

namespace narad::replication {

// Removes the segments below the owner's `oldest` that have expired by this node's trusted clock,
// or nearly so. The others stay until this node's own retention removes them.
Task<void> follow_expiry(Context& context, std::shared_ptr<Partition> log, Offset oldest);

// Removes the segments that the owner has freed, and takes over its mark. The first says whether
// the second has work. REQUIRES: the log is a prefix of the owner's.
bool lags_in_freeing(const Partition& log, const AppendCall& call);
Task<void> follow_freeing(std::shared_ptr<Partition> log, const AppendCall& call);

// Whether no record of the log is needed, because all are settled or have about expired. The log
// ends before the owner's begins, and its records from `shared_end` on were never committed.
Task<bool> has_expired_here(Context& context, std::shared_ptr<Partition> log, Offset shared_end);

}  // namespace narad::replication
