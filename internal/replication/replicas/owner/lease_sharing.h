#pragma once
// LeaseSharing keeps the journal of leases equal on all replicas. Every member of the in-sync set
// has all committed entries, so the owner could go on from its own file. It still takes the latest
// that a member has, because its own disk may have been damaged or rolled back. A part of Owner.
// Runs on the node's loop.
#include <cstddef>
#include <vector>

#include "internal/replication/replicas/divergence.h"
#include "internal/replication/replicas/owner/owned_partition.h"
#include "internal/replication/replicas/owner/owner_tasks.h"
#include "internal/replication/replicas/owner_core.h"

namespace narad::replication {

class Commits;

class LeaseSharing {
 public:
  LeaseSharing(const OwnedPartition& owned, OwnerCore& core, Wakeups& wakeups, OwnerTasks& tasks,
               storage::ReplicaRole& role, const Commits& commits)
      : owned_(owned),
        core_(core),
        wakeups_(wakeups),
        tasks_(tasks),
        role_(role),
        commits_(commits) {}

  // Returns whether the journal is damaged, or has less than this process has confirmed. It then
  // stays marked as suspect.
  bool doubt_own_journal();
  // Returns what is known about the journal of an ordered partition, given the members' answers.
  Completeness completeness(const std::vector<MemberAnswer>& others) const;
  // Lets the journal write in the current epoch, with or without its marker. REQUIRES: this node
  // owns the partition. An ordered partition also needs an epoch.
  void begin_journal();
  // Adds the entries that the follower lacks, or the request for its journal. REQUIRES: an epoch,
  // and the call has its chunk.
  void add_to_call(std::size_t follower, AppendCall& call);
  // Takes the journal that a follower has offered, if that is later than the owner's.
  void take_offer(const PartitionReplica& from, const HeldLeases& held);

 private:
  delivery::LeaseVersion confirmed_version() const;
  Task<void> store_changes();

  const OwnedPartition& owned_;
  OwnerCore& core_;
  Wakeups& wakeups_;
  OwnerTasks& tasks_;
  storage::ReplicaRole& role_;
  const Commits& commits_;
  Context& context_ = owned_.context();
  Partition& log_ = owned_.log();
  delivery::StoredLeases& stored_leases_ = owned_.stored_leases();
  delivery::LeaseJournal& leases_ = owned_.stored_leases().journal();
};

}  // namespace narad::replication
