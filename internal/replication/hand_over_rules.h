#pragma once
// Chooses the replica to which a working owner gives its partition. Pure. hand_overs.h runs it.
#include <optional>
#include <vector>

#include "internal/metastore/replica_commands.h"
#include "internal/metastore/state.h"

namespace narad::replication {

// Returns the in-sync followers that could serve the partition, the best first.
std::vector<PartitionReplica> successors_of(const metastore::State& state, const Assignment& row);

struct WantedOwner {
  PartitionReplica replica;
  bool urgent = false;  // the present owner is being decommissioned
  friend bool operator==(const WantedOwner&, const WantedOwner&) = default;
};
// Returns the follower that should own the partition instead of its running owner, if there is one:
// the preferred replica, or any successor of an owner that is being decommissioned. A pause of
// moves applies.
std::optional<WantedOwner> wanted_owner(const metastore::State& state, const Assignment& row);

// Returns the change that makes `successor` the owner. If `leave` is set, the former owner leaves
// the in-sync set where `min_in_sync` allows it.
metastore::ReplicaChange handed_over(const TopicPartition& id, const Assignment& row,
                                     std::uint32_t min_in_sync, const PartitionReplica& successor,
                                     bool leave);

}  // namespace narad::replication
