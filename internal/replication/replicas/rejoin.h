#pragma once
// A follower that has restarted may serve without its owner only once it has seen the log complete
// (collection.h). It sees that when it is admitted to the in-sync set again. But a set that cannot
// spare it has never dropped it, and the owner of an idle partition makes no calls.
#include "internal/replication/replicas/context.h"

namespace narad::replication {

// Asks the owners of such partitions for a call, and returns when none is left.
Task<void> rejoin_idle_partitions(Context& context);

}  // namespace narad::replication
