#pragma once
// Epochs begins and ends the epochs in which the owner writes. It compares the members' logs,
// writes the marker, and proposes changes of the in-sync set. divergence.h and OwnerCore decide. A
// part of Owner. Runs on the node's loop.
#include <vector>

#include "internal/replication/replicas/divergence.h"
#include "internal/replication/replicas/owner/owned_partition.h"
#include "internal/replication/replicas/owner/owner_tasks.h"
#include "internal/replication/replicas/owner_core.h"

namespace narad::replication {

class Collector;
class Commits;
class FollowerSpace;
class LeaseSharing;
class Senders;
class Succession;

class Epochs {
 public:
  Epochs(const OwnedPartition& owned, OwnerCore& core, Wakeups& wakeups, OwnerTasks& tasks,
         Commits& commits, FollowerSpace& space, LeaseSharing& lease_sharing, Collector& collector,
         Succession& succession, Senders& senders)
      : owned_(owned),
        core_(core),
        wakeups_(wakeups),
        tasks_(tasks),
        commits_(commits),
        space_(space),
        lease_sharing_(lease_sharing),
        collector_(collector),
        succession_(succession),
        senders_(senders) {}

  // Leads one epoch after the other. Returns once another node owns the partition.
  Task<void> run();
  // Whether an epoch has begun in this opening, which proves that the log is complete.
  bool has_led() const { return has_led_; }
  // Whether only the return of a silent member, or a promotion, lets an epoch begin.
  bool awaits_silent_member() const { return awaits_silent_member_ && owned_.current(); }

 private:
  // Returns true if this node now writes in the row's epoch, and false if it should look again.
  Task<Result<bool>> begin_epoch(Row row);
  // Returns true if this node may write its marker, and false if it should look again.
  Task<Result<bool>> compare_logs(Row row);
  Takeover judge(const Row& row, const std::vector<MemberAnswer>& others) const;
  Task<void> lead();
  Task<void> change_in_sync(Row row, std::vector<PartitionReplica> members);
  Task<void> recover_from(Error failure);

  const OwnedPartition& owned_;
  OwnerCore& core_;
  Wakeups& wakeups_;
  OwnerTasks& tasks_;
  Commits& commits_;
  FollowerSpace& space_;
  LeaseSharing& lease_sharing_;
  Collector& collector_;
  Succession& succession_;
  Senders& senders_;
  Context& context_ = owned_.context();
  Partition& log_ = owned_.log();
  delivery::StoredLeases& stored_leases_ = owned_.stored_leases();
  delivery::LeaseJournal& leases_ = owned_.stored_leases().journal();

  bool has_led_ = false;
  bool awaits_silent_member_ = false;
};

}  // namespace narad::replication
