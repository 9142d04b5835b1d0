#pragma once
// The peer routes through which other nodes commit to and read from this node's partitions.
// remote_owners.h is the client side. owner_calls.h describes the calls.
#include "internal/cluster/peer/server.h"
#include "internal/messages/broker/local_broker.h"
#include "internal/messages/broker/long_poll_notifier.h"

namespace narad::broker {

// `local` and `notifier` must outlive `server`. REQUIRES: `server` is not listening yet.
void add_broker_routes(peer::Server& server, LocalBroker& local, LongPollNotifier& notifier);

}  // namespace narad::broker
