#pragma once
// Begins and cuts the files of a replica that is closed. The work blocks, and runs within
// storage::Partitions::with_closed().
#include "internal/replication/replicas/context.h"
#include "internal/replication/replicas/divergence.h"
#include "pkg/seglog/replica.h"

namespace narad::replication {

// Returns the disk, or unavailable if this node cannot use it.
Result<datadir::Disk> usable_disk(const Context& context, const std::string& id);

struct NewReplica {
  TopicPartition id;
  datadir::Disk disk;
  LogId log{0};
  seglog::Chunk first;  // the beginning of the owner's oldest segment
  OldFiles old = {};    // those that are in the way are quarantined, unless they are disposable
  seglog::Position first_marker = {};  // of the owner's log, like these marks
  Offset settled_below{0}, stand_ins_end{0};
};
// The directory has a copy from before the partition had replicas, such as the one that a move left
// on its source. Only the sweep can prove that it is redundant.
inline constexpr ErrorReason kAwaitsSweep{"awaits_sweep"};
storage::Partitions::Work beginning_of(const Context& context, const Row& row, NewReplica replica);

// Removes the log from `at` on, and the consumer state that refers to it. Returns what
// forget_consumers_from() does. Blocking.
Result<bool> cut_replica(FileSystem& fs, const std::string& directory, Incarnation incarnation,
                         seglog::Position at);

}  // namespace narad::replication
