#pragma once
// Resignation looks for a successor when the owner's disk hangs or is full. Each call starts a
// task, unless one for the same trouble is running. A part of Owner. Runs on the node's loop.
#include <string>

#include "internal/replication/replicas/owner/owned_partition.h"
#include "internal/replication/replicas/owner/owner_tasks.h"

namespace narad::replication {

class FollowerSpace;
class Succession;

class Resignation {
 public:
  Resignation(const OwnedPartition& owned, OwnerTasks& tasks, FollowerSpace& space,
              Succession& succession)
      : owned_(owned), tasks_(tasks), space_(space), succession_(succession) {}

  // A write to the log or to the journal of leases does not return.
  void on_hung_write();
  // A write has found no space.
  void on_full_disk(const Error& why);
  // A commit was refused because the disk is nearly full.
  void seek_room(const Error& why);

 private:
  Task<void> resign_while_hung();
  // Returns false if the in-sync set cannot spare this node, or a search is running.
  bool begin_seeking_space();
  Task<void> resign_if_others_have_room(std::string why);
  Task<void> resign_while_full(std::string why);

  const OwnedPartition& owned_;
  OwnerTasks& tasks_;
  FollowerSpace& space_;
  Succession& succession_;
  Context& context_ = owned_.context();
  Partition& log_ = owned_.log();
  delivery::StoredLeases& stored_leases_ = owned_.stored_leases();
  delivery::LeaseJournal& leases_ = owned_.stored_leases().journal();

  bool resigning_ = false;      // because of a hung write
  bool seeking_space_ = false;  // it is looking for a successor with room
};

}  // namespace narad::replication
