#pragma once
// Collector makes consumers wait until a new owner has the consumer state of the other replicas,
// and begins the journal of leases afterwards. collection.h decides how long that takes. A part of
// Owner. Runs on the node's loop.
#include <optional>
#include <string>
#include <vector>

#include "internal/replication/replicas/collection.h"
#include "internal/replication/replicas/divergence.h"
#include "internal/replication/replicas/owner/owned_partition.h"
#include "internal/replication/replicas/owner/owner_tasks.h"
#include "internal/replication/replicas/owner_core.h"
#include "pkg/async/deadline.h"

namespace narad::replication {

class LeaseSharing;

class Collector {
 public:
  // Has a damaged consumer state or journal rewritten.
  Collector(const OwnedPartition& owned, OwnerCore& core, Wakeups& wakeups, OwnerTasks& tasks,
            LeaseSharing& lease_sharing);

  // Call once.
  void start();
  // Whether leases and settlements are withheld, because too little has been collected.
  bool withholds() const { return withholds_; }
  // Whether that is so, and this node knows nothing about what the last owner has served.
  bool knows_nothing() const { return withholds_ && collection_.knowledge == Knowledge::none; }
  // Whether the owner's own consumer state was damaged, and consumers are not served yet.
  bool lacks_acks() const { return lacks_acks_; }

  // Takes the outcome of asking the members for their logs.
  void note_answers(const std::vector<MemberAnswer>& others);
  // Whether a member that has not answered since `asked_at` may be neither passed nor dropped.
  bool expects_members(const Row& row, Nanos asked_at) const;
  // The comparison of logs lets the owner write, without the members that were silent.
  void on_compared() { collection_.may_pass = collection_.may_pass || !silent_.empty(); }
  void on_epoch_begun() { led_since_ = context_.env.clock.mono(); }
  // Whether some member fails, and the collection needs it too much to drop it.
  bool keeps_failing_member(const Row& row) const;

  // Call before the owner leaves. It may have served while it was still collecting.
  void keep_granted_leases();
  // Tells the Context what the partition's next role on this node must know about this collection.
  void note_closing();

  // Returns the error for consumers, if they wait for a silent member.
  std::optional<Error> why_consumers_wait() const;
  std::string remedy_for_silence() const;
  // See ReplicaRole for these three.
  Task<void> await_serving();
  bool is_collecting() const;
  Task<void> await_collection(Deadline deadline);

 private:
  Knowledge knowledge_at_open() const;
  Collection collection_now(const Row& row, Nanos began) const;
  Task<void> collect();
  void begin_serving();
  bool may_begin_journal() const;

  const OwnedPartition& owned_;
  OwnerCore& core_;
  Wakeups& wakeups_;
  OwnerTasks& tasks_;
  LeaseSharing& lease_sharing_;
  Context& context_ = owned_.context();
  Partition& log_ = owned_.log();
  delivery::StoredLeases& stored_leases_ = owned_.stored_leases();
  delivery::LeaseJournal& leases_ = owned_.stored_leases().journal();

  Collection collection_;                 // what collection_now() cannot read elsewhere
  std::vector<PartitionReplica> silent_;  // when the members were last asked for their logs
  Nanos answers_noted_at_{0};
  Nanos led_since_{0};
  bool lacks_acks_ = false;
  bool has_led_before_ = false;  // this process, in this epoch, before the partition was closed
  bool withholds_ = false;
  bool is_stuck_ = false;  // requests need not wait for the collection
};

}  // namespace narad::replication
