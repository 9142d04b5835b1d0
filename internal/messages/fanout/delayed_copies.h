#pragma once
// Checks the delayed messages that a parent already holds, before a child is attached that would
// get copies of them. A produce checks only the children that exist at its time. Runs on the node's
// loop, and changes nothing.
#include "internal/messages/interface/queues.h"
#include "pkg/env/env.h"

namespace narad::fanout {

// `child` has the name, the retention and the delay that the child would have. Asks the parent's
// owners only if that retention is shorter than the parent's. `queues` outlives the task.
// Errors, both with the reason nothing_changed: conflict if a copy would expire before it is due,
// and unavailable if that is not known.
Task<Result<void>> check_delayed_copies(Env& env, messages::Queues& queues,
                                        metastore::TopicRowPtr parent, Topic child);

}  // namespace narad::fanout
