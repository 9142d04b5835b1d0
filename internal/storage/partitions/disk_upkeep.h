#pragma once
// DiskUpkeep is the loop that runs the checks of StorageWatch, DiskHealth and DamagedTopics,
// keeps the open partitions within the limit on open files, and refills the disks' space reserves.
// Owned by the node; runs on its event loop.
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "internal/storage/datadir/disk_reserve.h"
#include "internal/storage/partitions/damaged_topics.h"
#include "internal/storage/partitions/storage_watch.h"

namespace narad::storage {

class DiskUpkeep {
 public:
  // The referenced objects must outlive this one.
  struct Parts {
    Partitions& partitions;
    StorageWatch& watch;
    DamagedTopics& damaged;
    datadir::DiskReserve* reserve;   // null if the node keeps none
    std::function<bool()> wal_open;  // see StorageWatch::check()
    // Receive the number of partitions whose files are missing, and the size of the reserves.
    std::function<void(std::size_t partitions)> on_missing;
    std::function<void(std::uint64_t bytes)> on_refilled;
    std::function<bool()> metastore_failing;  // whether the metastore cannot write
    std::function<void()> on_faults;          // called when the fault of a disk has changed
  };
  DiskUpkeep(Env& env, Parts parts) : env_(env), parts_(std::move(parts)) {}

  // Runs the first check and the first refill.
  Task<void> start();
  // Repeats them until it is cancelled.
  Task<void> run();
  // Calls `on_faults` if the fault of a disk has changed.
  void report_faults();

 private:
  Task<void> check_disks();
  Task<void> refill_reserve();

  Env& env_;
  const Parts parts_;
  std::vector<std::string> faults_;  // as of the last check
  bool reserve_in_use_ = false;
};

}  // namespace narad::storage
