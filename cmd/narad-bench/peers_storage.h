#pragma once
// Where the servers of the peers benchmark keep their data: on the machine's disk, or on a cloud
// volume each. All calls block, and throw std::runtime_error on any failure.
#include <cstdint>
#include <deque>
#include <functional>

#include "cmd/narad-bench/peers_measure.h"
#include "cmd/narad/e2e/child.h"

namespace narad::e2e::peers {

// Provides the runs with empty directories, and keeps each run's disk work out of the next run.
class Scratch {
 public:
  using Use = std::function<void(const Storage&)>;

  explicit Scratch(Disks disks);

  // Calls `use` with new storage for that many servers, which must have exited when it returns.
  void with_storage(std::size_t servers, const Use& use);

 private:
  void with_local_disk(std::size_t servers, const Use& use);

  const Disks disks_;
  // Deleting large files slows a disk that is mounted with `discard` for some seconds, so
  // directories are deleted in groups, with a pause afterwards.
  std::deque<TempDir> kept_;
  std::uintmax_t kept_bytes_ = 0;
};

}  // namespace narad::e2e::peers
