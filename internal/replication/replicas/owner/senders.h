#pragma once
// Senders makes the owner's calls to its followers. Each follower has one task, with one call in
// flight. A call carries everything that was written since the last one, so calls grow as the load
// does. Only a follower that is far behind gets several at once (chunk_window.h). A part of Owner.
// Runs on the node's loop.
#include <cstddef>

#include "internal/replication/replicas/chunk_window.h"
#include "internal/replication/replicas/owner/owned_partition.h"
#include "internal/replication/replicas/owner/owner_tasks.h"
#include "internal/replication/replicas/owner_core.h"

namespace narad::replication {

class Commits;
class ConsumerMerger;
class FollowerSpace;
class LeaseSharing;
class LogReader;
class Mover;

class Senders {
 public:
  Senders(const OwnedPartition& owned, OwnerCore& core, Wakeups& wakeups, OwnerTasks& tasks,
          Commits& commits, LogReader& reader, FollowerSpace& space, LeaseSharing& lease_sharing,
          ConsumerMerger& merger, Mover& mover)
      : owned_(owned),
        core_(core),
        wakeups_(wakeups),
        tasks_(tasks),
        commits_(commits),
        reader_(reader),
        space_(space),
        lease_sharing_(lease_sharing),
        merger_(merger),
        mover_(mover) {}

  // Starts a task for each follower, which ends with the epoch. REQUIRES: an epoch has just begun.
  void start();

 private:
  Task<void> send_to(std::size_t follower);
  // Whether the follower is departing, and no written record waits for it.
  bool may_depart(std::size_t follower) const;
  Task<void> wait_for_news(std::size_t follower);
  // `fast` says whether the follower's last call was, and is updated.
  Task<Result<void>> send_once(std::size_t follower, bool& fast);
  // Returns whether the follower must keep the originals of freed records.
  Task<Result<bool>> lacks_stand_ins_for(PartitionReplica follower);
  // Reads the chunk of a call, and waits for the rate limits. `moves`: a move adds the follower.
  Task<Result<void>> add_chunk(const PartitionReplica& replica, AppendCall& call,
                               seglog::Position from, bool moves);
  // Sends the call's chunk and the following ones through the window, and leaves the last in
  // `call`.
  Task<Result<void>> send_ahead(const PartitionReplica& replica, ChunkWindow& window,
                                AppendCall& call, bool moves);

  const OwnedPartition& owned_;
  OwnerCore& core_;
  Wakeups& wakeups_;
  OwnerTasks& tasks_;
  Commits& commits_;
  LogReader& reader_;
  FollowerSpace& space_;
  LeaseSharing& lease_sharing_;
  ConsumerMerger& merger_;
  Mover& mover_;
  Context& context_ = owned_.context();
  Partition& log_ = owned_.log();
};

}  // namespace narad::replication
