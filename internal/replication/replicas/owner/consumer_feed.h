#pragma once
// ConsumerFeed captures copies of the owner's consumer state, and gives them to OwnerCore, which
// has them sent to the followers. A part of Owner. Runs on the node's loop.
#include "internal/replication/replicas/consumer_copy.h"
#include "internal/replication/replicas/owner/owned_partition.h"
#include "internal/replication/replicas/owner/owner_tasks.h"
#include "internal/replication/replicas/owner_core.h"
#include "pkg/async/deadline.h"
#include "pkg/async/event.h"

namespace narad::replication {

class Commits;

class ConsumerFeed {
 public:
  ConsumerFeed(const OwnedPartition& owned, OwnerCore& core, Wakeups& wakeups, Commits& commits)
      : owned_(owned), core_(core), wakeups_(wakeups), commits_(commits) {}

  // Captures a copy after each change, at a limited pace. Returns only by cancellation.
  Task<void> run();
  // Ends the current pause between two captures.
  void hasten() { capture_due_.notify_all(); }
  // Returns true once the core has a copy with all changes so far.
  Task<bool> capture_now(Deadline deadline);
  // See ReplicaRole::share_consumers().
  Task<Result<void>> share(Nanos timeout);
  // Has even an empty state sent from now on.
  void include_empty_state();

  // Whether the state is still that of the last copy.
  bool is_current() const { return capture_.is_current(); }
  // Whether the last copy has a cursor for the same link to a child.
  bool has_cursor(const fanout::FanoutCursor& cursor) const;

 private:
  const OwnedPartition& owned_;
  OwnerCore& core_;
  Wakeups& wakeups_;
  Commits& commits_;
  Context& context_ = owned_.context();
  Partition& log_ = owned_.log();

  ConsumerCapture capture_{context_.env, owned_.opened()};
  int awaiting_capture_ = 0;  // calls of capture_now()
  Event capture_due_{context_.env};
};

}  // namespace narad::replication
