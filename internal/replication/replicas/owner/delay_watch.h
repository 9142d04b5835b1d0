#pragma once
// DelayWatch notices the calls, writes and commits of an owner that take too long, and tells the
// part that deals with each. It sets no timer while the partition is idle. A part of Owner. Runs on
// the node's loop.
#include "internal/replication/replicas/owner/owned_partition.h"
#include "internal/replication/replicas/owner/owner_tasks.h"
#include "internal/replication/replicas/owner_core.h"

namespace narad::replication {

class Closing;
class Commits;
class Resignation;

class DelayWatch {
 public:
  DelayWatch(const OwnedPartition& owned, OwnerCore& core, Wakeups& wakeups, Commits& commits,
             Resignation& resignation, Closing& closing)
      : owned_(owned),
        core_(core),
        wakeups_(wakeups),
        commits_(commits),
        resignation_(resignation),
        closing_(closing) {}

  // Returns only by cancellation.
  Task<void> run();

 private:
  // Returns whether anything is still to be timed.
  bool check_delays(Nanos awake_since);

  const OwnedPartition& owned_;
  OwnerCore& core_;
  Wakeups& wakeups_;
  Commits& commits_;
  Resignation& resignation_;
  Closing& closing_;
  Context& context_ = owned_.context();
  Partition& log_ = owned_.log();
  delivery::LeaseJournal& leases_ = owned_.stored_leases().journal();
};

}  // namespace narad::replication
