#pragma once
// LogReader reads an owner's log from disk for another copy: that of a follower, or that on another
// disk. A part of Owner. Runs on the node's loop.
#include <cstdint>

#include "internal/replication/replicas/owner/owned_partition.h"
#include "pkg/seglog/chunk.h"

namespace narad::replication {

class Commits;

class LogReader {
 public:
  LogReader(const OwnedPartition& owned, Commits& commits) : owned_(owned), commits_(commits) {}

  // Reads a chunk, and first has any damage in it repaired from the other replicas. Errors: gone if
  // retention has removed `from`; unavailable if the log ends before it; data_loss if uncommitted
  // records are damaged, which also closes the partition; those of the disk and of the repair.
  Task<Result<seglog::Chunk>> read(seglog::Position from, std::uint64_t bytes_max);
  // Returns whether another copy of the log must keep the originals of freed records.
  Task<Result<bool>> lacks_stand_ins();

 private:
  const OwnedPartition& owned_;
  Commits& commits_;
  Context& context_ = owned_.context();
  Partition& log_ = owned_.log();
};

}  // namespace narad::replication
