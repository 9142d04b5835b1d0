#pragma once
// Commits records that do not come from the ingress WAL, for a caller that then acks their
// originals. Runs on the node's loop.
#include <chrono>

#include "internal/messages/dispatch/target.h"
#include "pkg/async/task.h"

namespace narad::dispatch {

// A repeated commit is stored twice, so this is only a last resort. The CommitTarget ends a commit
// much sooner if the owner fails.
inline constexpr Nanos kDirectCommitTimeout = std::chrono::minutes(10);

// Sends `batch` to the current owner of `to`. Succeeds only if the records are durable in a topic
// that still exists. After an error, they may have been committed all the same.
// Errors: those of CommitTarget::commit(), unavailable after the timeout, and gone.
Task<Result<void>> commit_directly(Env& env, CommitTarget& target, TopicPartition to,
                                   CommitBatch batch);

}  // namespace narad::dispatch
