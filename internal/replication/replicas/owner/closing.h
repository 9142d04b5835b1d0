#pragma once
// Closing leaves a partition in a state from which the next owner can go on. It sends the followers
// what they lack, and then either lets the next opening resume the epoch, or withdraws a tail that
// cannot be committed. A part of Owner. Runs on the node's loop.
#include <optional>

#include "internal/replication/replicas/owner/owned_partition.h"
#include "internal/replication/replicas/owner/owner_tasks.h"
#include "internal/replication/replicas/owner_core.h"
#include "pkg/async/deadline.h"

namespace narad::replication {

class Collector;
class Commits;
class ConsumerFeed;
class Mover;

class Closing {
 public:
  Closing(const OwnedPartition& owned, OwnerCore& core, Wakeups& wakeups, OwnerTasks& tasks,
          Commits& commits, Collector& collector, ConsumerFeed& feed, const Mover& mover)
      : owned_(owned),
        core_(core),
        wakeups_(wakeups),
        tasks_(tasks),
        commits_(commits),
        collector_(collector),
        feed_(feed),
        mover_(mover) {}

  // See Owner::flush().
  Task<void> flush(Deadline deadline);
  // Flushes the partition and has it closed, so that its stuck tail is withdrawn.
  void begin_withdrawal();

  // These three require that the partition is closing, and that the owner's tasks have ended.
  // Lets the next opening go on in this epoch, if that is safe.
  void suspend_epoch();
  // Returns where the uncommitted records begin that the owner must not leave behind.
  std::optional<seglog::Position> tail_to_withdraw() const;
  // Removes those from the log, which is closed afterwards. REQUIRES: the epoch has ended.
  Task<void> withdraw(seglog::Position from);

 private:
  Task<void> close_to_withdraw();

  const OwnedPartition& owned_;
  OwnerCore& core_;
  Wakeups& wakeups_;
  OwnerTasks& tasks_;
  Commits& commits_;
  Collector& collector_;
  ConsumerFeed& feed_;
  const Mover& mover_;
  Context& context_ = owned_.context();
  Partition& log_ = owned_.log();
  delivery::StoredLeases& stored_leases_ = owned_.stored_leases();
  delivery::LeaseJournal& leases_ = owned_.stored_leases().journal();

  bool withdrawing_ = false;
};

}  // namespace narad::replication
