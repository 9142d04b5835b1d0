#pragma once
// The check behind `narad cluster safe-to-stop`: decides whether a member can be stopped
// temporarily without affecting clients, moves or the quorum, and lists every reason why not. Pure.
//
// The verdict describes one moment. It may be out of date by the time the member stops, unless the
// member is held for the stop (metastore::HoldMember). Other held members count as already stopped.
#include <set>
#include <string>

#include "internal/cluster/metastore/state.h"
#include "internal/core/model/operations/operations.h"
#include "internal/core/wire/operation_messages.h"
#include "pkg/raft/configuration.h"

namespace narad::placement {

// A member whose heartbeat age exceeds this counts as unreachable. It is two heartbeat intervals,
// well before the member would be marked dead.
inline constexpr std::uint64_t kAnswersWithinMs = 10'000;

// `facts` come from the leader. `absent` are the voters that were asked just now and did not
// respond as a working voter; a heartbeat alone would show a stop only after kAnswersWithinMs.
// `as_relay` says which members reach each other only through the node, if any do.
// REQUIRES: `node` is a member.
StopVerdict check_stop(const metastore::State& state, const std::string& node,
                       const raft::Configuration& configuration, const wire::LeaderFacts& facts,
                       const std::set<std::string>& absent, const std::string& as_relay = {});

}  // namespace narad::placement
