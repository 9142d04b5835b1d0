#pragma once
// The commands that change the replicas of a partition.
// rules/replica_rules.h has the rules that they check. Pure values.
#include <string>
#include <vector>

#include "internal/core/model/topics/topic.h"

namespace narad::metastore {

// The new owner, replicas and in-sync set of one replicated partition. It is refused unless:
// - the assignment still has `version`;
// - the owner is in the old in-sync set, the new one and `replicas`;
// - the new in-sync set has at least Topic::min_in_sync members, and those that it gains are in
//   `replicas`;
// - a new owner and each new replica are on a disk that their member has;
// - the in-sync set gains members only within an epoch. A partition that was never used has no
//   records, so it may gain them, and change its owner, in any way. The owner may also take its
//   place in the set with it to the disk that Assignment::goal names.
// A change of the owner or of `replicas` begins a new epoch, and so does `new_epoch`. A change of
// the owner also sets Assignment::owned_by_move. A change that alters nothing still raises the
// version, which makes earlier proposals fail. A change that reaches the goal of a move ends it.
struct ReplicaChange {
  std::string name;
  Incarnation incarnation{0};
  PartitionId partition{0};
  RaftIndex version{0};  // Assignment::changed_at
  PartitionReplica owner;
  std::vector<PartitionReplica> replicas;
  std::vector<PartitionReplica> in_sync;
  bool new_epoch = false;
};

// Returns the change that keeps the assignment as it is, for the caller to edit.
inline ReplicaChange unchanged_replicas(const TopicPartition& id, const Assignment& row) {
  return {id.topic,    row.incarnation, id.partition, row.changed_at,
          row.owner(), row.replicas,    row.in_sync};
}

// Applies each change that is allowed, independently of the others. The result is done if all were
// applied, and otherwise the first refusal. The result of a single change carries its assignment.
struct ChangeReplicas {
  std::vector<ReplicaChange> changes;
  UnixMillis now{0};  // for the history of the moves that end
};

// An operator's promotion, which may lose records. The replica on `node` takes the owner's place in
// the in-sync set and becomes the owner in a new epoch, which is also Assignment::promoted_epoch.
// It may be the owner already. Either way, it sets Assignment::owned_by_move and zeroes the
// partition's attach offsets.
struct PromoteReplica {
  std::string name;
  Incarnation incarnation{0};
  PartitionId partition{0};
  RaftIndex version{0};  // Assignment::changed_at
  std::string node;
};

}  // namespace narad::metastore
