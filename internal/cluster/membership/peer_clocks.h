#pragma once
// Reads the wall clocks of other members. A leader before release 0.14.0 sends no bounds of the
// time, and the time that it does send may be the caller's own, so an upgraded node must find them
// itself. Runs on the node's loop.
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/membership/node_clock.h"
#include "internal/cluster/peer/peers.h"

namespace narad::cluster {

// Returns MemberClocks::bounds() of this node and of those `nodes` that respond at once.
Task<std::optional<TimeBounds>> read_peer_clocks(Env& env, peer::Caller& caller,
                                                 const NodeClock& clock,
                                                 std::vector<std::string> nodes);

}  // namespace narad::cluster
