#pragma once
// The leader's in-memory state, shared by its MembershipService, Controller and Balancer: heartbeat
// ages, the contents of each member's last heartbeat, and a signal that a dead mark's outcome is
// known. The Controller resets it at each election. Used on the node's loop.
#include <map>
#include <set>
#include <string>

#include "internal/cluster/membership/liveness.h"
#include "internal/cluster/membership/member_clocks.h"
#include "internal/core/wire/member_messages.h"
#include "pkg/async/event.h"

namespace narad::cluster {

struct Leadership {
  explicit Leadership(Env& env, LivenessTiming timing = {})
      : liveness(timing), mark_resolved(env), began(env) {}
  std::uint64_t term = 0;  // the term that this state belongs to; 0: this node is not the leader
  Liveness liveness;
  // By member id, from its last heartbeat in this term.
  std::map<std::string, wire::DrainStatus> drains;
  std::map<std::string, wire::MemberCapacity> capacities;
  std::map<std::string, NodeRelease> releases;
  // By member id: why the last pass found no place for its copies, if that was a lack of room.
  std::map<std::string, std::string> lacks_of_room;
  MemberClocks clocks;
  // Members with a new Raft replica, whose rows may still list their former disks.
  std::set<std::string> rejoining;
  Event mark_resolved;  // notified after each Liveness::mark_ended()
  Event began;          // notified when this node has become the leader
};

}  // namespace narad::cluster
