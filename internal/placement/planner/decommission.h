#pragma once
// The decommission check: decides whether a member may leave the cluster and lists every reason why
// it may not. One pure function validates an operator's request, reports what a drain is waiting
// for, and gates the leader's irreversible step of marking the member as leaving, so all three
// apply the same rules.
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/core/model/operations/operations.h"
#include "internal/core/wire/member_messages.h"
#include "internal/placement/planner/planner.h"
#include "pkg/raft/configuration.h"

namespace narad::placement {

inline constexpr std::size_t kMinVoters = 3;

// Inputs of the check that are not in the metastore's state.
struct DrainInputs {
  raft::Configuration configuration;  // the newest, committed or not
  std::string leader;                 // node id
  // The drain status in the member's last heartbeat to this leader; nullopt if none has arrived.
  std::optional<wire::DrainStatus> status;
  // False if the leader's facts were not fetched. A live member's ingress WAL is then not checked.
  bool has_leader_facts = true;
  std::size_t in_flight_max = PlannerLimits{}.in_flight_max;
  std::string lack_of_room = {};  // from the leader's last pass (misfit.h)
};

enum class DrainAsked : std::uint8_t {
  before,  // May a drain begin? Other draining members count as already gone.
  during,  // What blocks the drain? Only other members that are leaving count as gone.
};

// Returns every reason that keeps `node` in the cluster. If the member is dead, `wal_lost` (like
// the member's own stored flag) gives up the messages in its ingress WAL. REQUIRES: `node` is a
// member.
DrainVerdict check_drain(const metastore::State& state, const std::string& node,
                         const DrainInputs& inputs, DrainAsked asked, bool wal_lost = false);

// Returns true if the member may be marked as leaving: it is draining and no reason remains.
bool may_leave(const DrainVerdict& verdict);

// Returns the members that are draining but not yet leaving, in the order in which they should
// leave: dead members first, then by id.
std::vector<std::string> draining_members(const metastore::State& state);

}  // namespace narad::placement
