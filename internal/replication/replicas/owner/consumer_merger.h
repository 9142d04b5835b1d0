#pragma once
// ConsumerMerger merges the consumer state that each follower has stored into the owner's, because
// that may be damaged or older. A part of Owner. Runs on the node's loop.
#include <deque>
#include <string_view>

#include "internal/replication/replicas/consumer_codec.h"
#include "internal/replication/replicas/owner/owned_partition.h"
#include "internal/replication/replicas/owner/owner_tasks.h"
#include "internal/replication/replicas/owner_core.h"

namespace narad::replication {

class Collector;
class Commits;
class ConsumerFeed;

class ConsumerMerger {
 public:
  ConsumerMerger(const OwnedPartition& owned, OwnerCore& core, Wakeups& wakeups, OwnerTasks& tasks,
                 const Commits& commits, const Collector& collector, ConsumerFeed& feed)
      : owned_(owned),
        core_(core),
        wakeups_(wakeups),
        tasks_(tasks),
        commits_(commits),
        collector_(collector),
        feed_(feed) {}

  // Takes the encoded state that a follower has offered, and merges it in the background. Ignores
  // an offer that cannot be decoded, or that refers to records beyond the owner's log.
  void take_offer(const PartitionReplica& from, std::string_view bytes);

 private:
  Task<void> merge_offers();
  Task<void> merge(ConsumerCopy offer);

  const OwnedPartition& owned_;
  OwnerCore& core_;
  Wakeups& wakeups_;
  OwnerTasks& tasks_;
  const Commits& commits_;
  const Collector& collector_;
  ConsumerFeed& feed_;
  Context& context_ = owned_.context();
  Partition& log_ = owned_.log();
  delivery::LeaseJournal& leases_ = owned_.stored_leases().journal();

  std::deque<ConsumerCopy> offers_;  // the first is being merged
};

}  // namespace narad::replication
