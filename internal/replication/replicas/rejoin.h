#pragma once
// A follower that has restarted may serve without its owner only once it has seen the log complete
// (collection.h), and the two may have stopped with different consumer state. An admission to the
// in-sync set settles both. But the follower may never have left that set, and the owner of an idle
// partition makes no calls.
#include "internal/replication/replicas/context.h"

namespace narad::replication {

// Asks the owners of such partitions for a call, and clears Context::is_rejoining when none is
// left.
Task<void> rejoin_idle_partitions(Context& context);

}  // namespace narad::replication
