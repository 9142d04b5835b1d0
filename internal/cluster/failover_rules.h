#pragma once
// The leader's decisions about replicated partitions: who takes over from an owner that cannot
// serve, who leaves an in-sync set, and which disk replaces a lost one. Pure. failover.h runs them.
//
// Only a member of the in-sync set takes over a partition that has records, and the leader never
// adds to such a set. A wrong suspicion therefore costs time, but no record.
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "internal/cluster/presence.h"
#include "internal/metastore/replica_commands.h"
#include "internal/metastore/state.h"

namespace narad::cluster {

struct FailoverInputs {
  // By node id. A member without an entry has no Raft replica, as after a quorum recovery, when the
  // in-sync sets may be outdated. It counts as uncertain.
  std::map<std::string, Presence> nodes;
  bool drops_absent = true;  // whether absent followers are dropped this time
  // Limits the estimated size of one plan's changes. Encoded, they stay far below kCommandBytesMax.
  std::size_t bytes_max = 512u << 10;
};

// The most important reason for a change.
enum class ChangeReason : std::uint8_t {
  owner_down,
  owner_disk_lost,
  owner_disk_faulty,
  disk_returned,
  disk_replaced,
  follower_disk_lost,
  follower_absent,
  follower_returned,  // to a partition that was never used
};
std::string_view describe(ChangeReason reason);
constexpr bool is_failover(ChangeReason reason) {
  return reason <= ChangeReason::owner_disk_faulty;
}

struct PlannedChange {
  metastore::ReplicaChange change;
  ChangeReason reason = ChangeReason::owner_down;
  std::string node;  // the node that the reason is about
};

// Returns the changes for one ChangeReplicas entry. Failovers of used partitions precede all
// others. Call it again once they are applied, until it returns none.
std::vector<PlannedChange> plan_failover(const metastore::State& state,
                                         const FailoverInputs& inputs);

}  // namespace narad::cluster
