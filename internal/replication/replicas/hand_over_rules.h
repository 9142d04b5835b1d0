#pragma once
// Chooses the replica to which a working owner gives its partition. Pure. hand_overs.h runs it.
#include <optional>
#include <vector>

#include "internal/cluster/metastore/replica_commands.h"
#include "internal/cluster/metastore/state.h"

namespace narad::replication {

// Returns the in-sync followers that could serve the partition, the best first.
std::vector<PartitionReplica> successors_of(const metastore::State& state, const Assignment& row,
                                            bool tiered = false);

// Whether the partition needs nothing from its owner, unless that is being decommissioned: it does
// not move, its preferred replica owns it, and no replica lacks records. REQUIRES: it is
// replicated.
bool is_settled(const Assignment& row);

struct WantedOwner {
  PartitionReplica replica;
  bool urgent = false;  // the present owner must give it up
  friend bool operator==(const WantedOwner&, const WantedOwner&) = default;
};
// Returns the follower that should own the partition instead of its running owner, if there is one:
// the preferred replica, or any successor of an owner that is being decommissioned or lacks the
// object store for a `tiered` partition. A pause of moves applies. There is none while the
// partition moves.
std::optional<WantedOwner> wanted_owner(const metastore::State& state, const Assignment& row,
                                        bool tiered = false);

// What the owner does next for the move of a partition's replicas.
struct MoveStep {
  enum class Kind : std::uint8_t {
    wait,       // for a replica to catch up, or for the end of a pause
    copy,       // its own replica to the disk of `replica`
    hand_over,  // to `replica`, which must be the owner to change its disk
    finish,     // `replica` becomes or stays the owner, and the goal's replicas are the only ones
  };
  Kind kind = Kind::wait;
  PartitionReplica replica = {};
};
MoveStep next_move_step(const metastore::State& state, const Assignment& row,
                        std::uint32_t min_in_sync);

// Returns the change by which the owner takes its replica to another of its disks.
metastore::ReplicaChange moved_to_disk(const TopicPartition& id, const Assignment& row,
                                       const std::string& disk);

// Like handed_over(), and it also finishes the partition's move if that is its next step.
metastore::ReplicaChange planned_hand_over(const metastore::State& state, const TopicPartition& id,
                                           const PartitionReplica& successor, bool leave);

// Returns the change that makes `successor` the owner. If `leave` is set, the former owner leaves
// the in-sync set where `min_in_sync` allows it.
metastore::ReplicaChange handed_over(const TopicPartition& id, const Assignment& row,
                                     std::uint32_t min_in_sync, const PartitionReplica& successor,
                                     bool leave);

}  // namespace narad::replication
