#pragma once
// Succession hands an open partition over to another replica, and keeps it from serving while the
// outcome is unknown. Any in-sync follower may take over at any time, so no record depends on these
// steps. They keep the successor from delivering a message again. A part of Owner. Runs on the
// node's loop.
#include <vector>

#include "internal/replication/replicas/owner/owned_partition.h"
#include "internal/replication/replicas/owner/owner_tasks.h"
#include "internal/replication/replicas/owner_core.h"

namespace narad::replication {

class Collector;
class Commits;
class ConsumerFeed;

class Succession {
 public:
  Succession(const OwnedPartition& owned, OwnerCore& core, Wakeups& wakeups, OwnerTasks& tasks,
             Commits& commits, Collector& collector, ConsumerFeed& feed)
      : owned_(owned),
        core_(core),
        wakeups_(wakeups),
        tasks_(tasks),
        commits_(commits),
        collector_(collector),
        feed_(feed) {}

  // See Owner for these two.
  void begin_hand_over(std::vector<PartitionReplica> successors, bool leave);
  Task<void> hand_over_ended();
  // If the partition's hand-over was proposed while it was closed, serves nothing until that ends.
  void join_hand_over();
  // Gives the partition to a member whose log is ahead, before this node has begun an epoch.
  Task<Result<void>> give_to_longer_log(Row row, PartitionReplica successor);

  using Haste = storage::CopyGate::Haste;
  // Lets copies end and consumers settle their leases, and then holds commits, until
  // resume_serving(). REQUIRES: the caller has changed the core's Handing from `no` to `copying`.
  Task<void> suspend_serving(Haste haste);
  void resume_serving();
  // Whether no write is running in the row's epoch, and the last acks have been captured.
  bool is_quiet(const Assignment& row) const;

  // A change of owner is being proposed. A sealed journal stays sealed until note_outcome_known()
  // has been called for each proposal.
  void note_proposal() { ++open_proposals_; }
  void note_outcome_known();
  bool is_in_doubt() const { return open_proposals_ > 0; }

 private:
  Task<void> hand_over(std::vector<PartitionReplica> successors, bool leave);
  Task<void> await_hand_over();
  Task<void> await_current_view();
  Task<void> stay_sealed_until_known();

  const OwnedPartition& owned_;
  OwnerCore& core_;
  Wakeups& wakeups_;
  OwnerTasks& tasks_;
  Commits& commits_;
  Collector& collector_;
  ConsumerFeed& feed_;
  Context& context_ = owned_.context();
  Partition& log_ = owned_.log();
  delivery::StoredLeases& stored_leases_ = owned_.stored_leases();
  delivery::LeaseJournal& leases_ = owned_.stored_leases().journal();

  int open_proposals_ = 0;  // resignations and hand-overs whose outcome is not known yet
};

}  // namespace narad::replication
