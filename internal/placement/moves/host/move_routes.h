#pragma once
// The server side of the peer routes for moves: listings, chunks, digests and freezes of partitions
// that this node owns; reports on its incoming moves and quarantined copies; and, on the leader, a
// member's heartbeat age. The client side is remote_source.h. internal/core/wire/routes.md lists
// the routes with their lanes and deadlines.
#include <functional>
#include <string>

#include "internal/cluster/peer/server.h"
#include "internal/core/wire/operation_messages.h"
#include "internal/core/wire/quarantine_messages.h"
#include "internal/placement/moves/calls.h"

namespace narad::moves::host {

struct MoveHandlers {
  // This node as an owner. It ignores the `node` argument.
  SourceCalls* source = nullptr;
  std::function<wire::MoveReports()> reports;
  // not_leader if this node does not lead.
  std::function<Task<Result<wire::HeartbeatAgeAnswer>>(std::string node)> heartbeat_age;
  std::function<Task<Result<QuarantinedCopies>>()> quarantine = {};
  // Every copy that this node does not serve: staged, stale or quarantined.
  std::function<Task<Result<QuarantinedCopies>>()> copies = {};
  // Salvages or removes one of this node's quarantined copies.
  std::function<Task<Result<wire::CopyReport>>(wire::CopyRequest)> work_on_copy = {};
  // This node's load and the progress of its sweep. It ignores the `node` argument.
  StatusCalls* status = nullptr;
};

// Anything that `handlers` refers to must outlive `server`. REQUIRES: `server` is not listening
// yet.
void add_move_routes(peer::Server& server, MoveHandlers handlers);

}  // namespace narad::moves::host
