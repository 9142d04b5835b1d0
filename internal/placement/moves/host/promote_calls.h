#pragma once
// Both sides of the peer call that takes an operator's promotion request to the destination of a
// move. Runs on the node's loop.
#include <string>

#include "internal/cluster/peer/peers.h"
#include "internal/cluster/peer/server.h"
#include "internal/placement/moves/destination/runner.h"

namespace narad::moves::host {

// `runner` must outlive the server's requests. REQUIRES: `server` is not listening yet.
void add_promote_route(peer::Server& server, Runner& runner);

// Returns the result of Runner::promote() on `node`. Errors: those of that method; unknown_outcome
// if a request that accepts the loss may have been executed.
Task<Result<wire::Promotion>> ask_to_promote(peer::Caller& caller, std::string node,
                                             wire::PromoteRequest request);

// Implements operations::Admin::promote_move(): checks the request, and passes it to the move's
// destination. `runner` is that of node `self`. `peers` is null on a node without peers, and only
// then may `runner` be null.
Task<Result<wire::Promotion>> promote_at_destination(metastore::Proposer& metastore,
                                                     std::string self, Runner* runner,
                                                     peer::Caller* peers,
                                                     wire::PromoteRequest request);

}  // namespace narad::moves::host
