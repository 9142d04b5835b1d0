#pragma once
// Scrub slowly reads the files of all replicas on this node, over and over, and has their damage
// repaired. It opens a partition only to repair it, and keeps nothing across a restart. Owned by
// the node; runs on its loop.
#include <string>
#include <vector>

#include "internal/replication/scrub/repairer.h"
#include "internal/storage/transfer/throttle.h"
#include "pkg/async/task_group.h"

namespace narad::scrub {

class Scrub {
 public:
  // Starts the scrub, unless `bytes_per_second` is 0. The references must outlive it.
  Scrub(Env& env, std::uint64_t bytes_per_second, metastore::Proposer& metastore,
        const storage::Partitions& partitions, Repairer& repairer);
  Task<void> stop() { return tasks_.stop(); }

 private:
  struct Replica {
    TopicPartition id;
    Incarnation incarnation{0};
    std::string directory;
  };

  Task<void> run();
  std::vector<Replica> list_replicas() const;
  Task<void> check_replica(Replica replica);
  // Returns false if the segment's committed bytes are damaged or cannot be read.
  Task<bool> is_intact(const Replica& replica, seglog::LogViewPtr view, Offset segment);

  Env& env_;
  metastore::Proposer& metastore_;
  const storage::Partitions& partitions_;
  Repairer& repairer_;
  transfer::Throttle throttle_;
  TaskGroup tasks_;
};

}  // namespace narad::scrub
