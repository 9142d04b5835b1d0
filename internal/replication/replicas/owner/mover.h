#pragma once
// Mover does the owner's share of a move of replicas: it paces the filling of new replicas, and
// takes the owner's own replica to another disk. A node has only one open replica of a partition,
// so only an owner can change its disk: it can hold commits while the copy is completed. A part of
// Owner. Runs on the node's loop.
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "internal/core/wire/move_messages.h"
#include "internal/replication/replicas/disk_copy.h"
#include "internal/replication/replicas/move_progress.h"
#include "internal/replication/replicas/owner/owned_partition.h"
#include "internal/replication/replicas/owner/owner_tasks.h"
#include "internal/replication/replicas/owner_core.h"

namespace narad::replication {

class LogReader;
class Succession;

class Mover {
 public:
  Mover(const OwnedPartition& owned, OwnerCore& core, Wakeups& wakeups, OwnerTasks& tasks,
        LogReader& reader, Succession& succession)
      : owned_(owned),
        core_(core),
        wakeups_(wakeups),
        tasks_(tasks),
        reader_(reader),
        succession_(succession) {}

  // Applies the move in the current row, if there is one.
  void follow();
  // Whether the partition has been moving at any time in this opening.
  bool has_seen_move() const { return move_ != nullptr; }
  bool is_changing_disks() const { return changing_disks_; }
  // Fills in how far the move has got with its copies.
  void report(wire::MoveReport& report) const;

  // Waits while the move that adds this follower is paused, or ahead of its own rate limit.
  Task<void> pace(std::size_t follower);
  // These two apply that limit to a chunk: the first returns its largest size, and the second
  // counts it. REQUIRES: has_seen_move().
  std::uint64_t at_once(std::uint64_t bytes_max) const;
  void copied(std::uint64_t bytes);
  // These two set and clear the error in the report.
  void note_failed_call(const std::string& node, const Error& why);
  void forget_failure();

 private:
  // Returns the disk to which the move takes this replica, or an empty string.
  std::string wanted_disk() const;
  Task<void> change_disks();
  Task<Result<void>> change_disk(std::string disk);
  Task<Result<void>> copy_log(DiskCopy& copy, bool throttled);
  Task<Result<void>> switch_to(DiskCopy& copy);

  const OwnedPartition& owned_;
  OwnerCore& core_;
  Wakeups& wakeups_;
  OwnerTasks& tasks_;
  LogReader& reader_;
  Succession& succession_;
  Context& context_ = owned_.context();
  Partition& log_ = owned_.log();
  delivery::LeaseJournal& leases_ = owned_.stored_leases().journal();

  std::unique_ptr<MoveProgress> move_;  // null until the partition first moves
  bool changing_disks_ = false;
};

}  // namespace narad::replication
