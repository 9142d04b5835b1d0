#pragma once
// Questions about where a partition's replicas are, and where a move takes them. Pure.
#include <string>
#include <vector>

#include "internal/core/model/topics/topic.h"

namespace narad {

// In a list that says where replicas should be, an empty disk stands for any disk of the node.
using ReplicaList = std::vector<PartitionReplica>;

std::vector<std::string> nodes_in(const ReplicaList& replicas);
// Returns the node's entry, or null.
const PartitionReplica* entry_on(const ReplicaList& replicas, std::string_view node);

// Whether `actual` has the nodes of `wanted` in the same order, on the disks that `wanted` names.
bool satisfies(const ReplicaList& actual, const ReplicaList& wanted);

// Return the copies of a partition of any kind: without those that its move is adding, and as they
// will be when the move has ended.
ReplicaList original_replicas(const Assignment& row);
ReplicaList planned_replicas(const Assignment& row);

bool is_adding(const Assignment& row, std::string_view node);
// Return the nodes that gain a replica through the move in progress, and those that lose theirs.
std::vector<std::string> adding_nodes(const Assignment& row);
std::vector<std::string> removing_nodes(const Assignment& row);
// Whether the move in progress has bytes to copy, unlike a hand-over or a removal.
bool copies_a_replica(const Assignment& row);

// One source and one destination that stand for a move. For replicas, they are the first that is
// removed and the first that is added, or else the two disks of a node, or else the two owners.
struct MoveEnds {
  PartitionReplica from;
  PartitionReplica to;
};
// Without a move, `to` is empty.
MoveEnds ends_of(const Assignment& row);

// Returns the replicas that make `first` the preferred owner. Unless its node has a replica, it
// takes the place of the owner's. REQUIRES: row.replicated().
ReplicaList replicas_led_by(const Assignment& row, const PartitionReplica& first);

// Whether the disk holds a replica, or the copy of one that is moving there from another disk.
bool uses_disk(const Assignment& row, const PartitionReplica& place);
// Whether the change leaves a replica's files on the node that the assignment no longer uses.
bool loses_a_copy(const Assignment& before, const Assignment& now, std::string_view node);

}  // namespace narad
