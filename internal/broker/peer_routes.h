#pragma once
// What other nodes may ask of this one about messages: the routes of the cluster plane that answer
// from the partitions that live here (the other end is remote_owners.h). Listed with lanes and
// deadlines in docs/internals/peer-protocol.md.
#include "internal/broker/local_broker.h"
#include "internal/broker/long_poll_notifier.h"
#include "internal/peer/server.h"

namespace narad::broker {

// Everything outlives `server`. REQUIRES: `server` does not listen yet.
void add_broker_routes(peer::Server& server, LocalBroker& local, LongPollNotifier& notifier);

}  // namespace narad::broker
