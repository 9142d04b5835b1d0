#pragma once
// The functions through which the planner learns the sizes of partitions. They run on the node's
// loop, and the referenced objects must outlive their calls.
#include <string>

#include "internal/messages/broker/local_broker.h"
#include "internal/messages/broker/remote_owners.h"
#include "internal/placement/planner/capacity.h"

namespace narad::broker {

// For a node without peers, which owns every partition.
placement::AskSize local_sizes(LocalBroker& local);
// Asks each partition's owner, which may be this node (`self`), and waits at most half a second.
placement::AskSize sizes_at_owners(Env& env, std::string self, LocalBroker& local,
                                   RemoteOwners& remote);

}  // namespace narad::broker
