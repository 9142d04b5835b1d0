#pragma once
// DiskHealth knows the fault of each disk of this node (internal/core/model/disks/disk_fault.h).
// The node reports the faults to the leader, so that its faulty disks are given no partitions. A
// fault ends with the first check that no longer finds it. Owned by Partitions; runs on the node's
// event loop. Nothing here survives a restart.
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "internal/cluster/metastore/metastore.h"
#include "internal/cluster/metastore/selection.h"
#include "internal/storage/partitions/disk_probe.h"

namespace narad::storage {

// What the sweep decided about a stale copy that an unwritable disk did not let it act on.
enum class StuckCopy : std::uint8_t {
  redundant,    // the partition's owner has all of its records
  unconfirmed,  // it would have been quarantined
};
using StuckCopies = std::map<std::string, StuckCopy>;  // by directory

class DiskHealth {
 public:
  // The referenced objects must outlive this one.
  DiskHealth(Env& env, const datadir::DataDir& data, metastore::Proposer& metastore,
             std::uint32_t max_disk_percent)
      : env_(env), data_(data), metastore_(metastore), max_disk_percent_(max_disk_percent) {}

  // Probes every disk. The first call, and then every fifth, tries a write on each. `node_failing`
  // means that the node has lost its data directory or cannot write its metadata.
  Task<void> check(bool node_failing);
  // Sets the ids of the stalled disks, and returns whether they have changed. They get the fault
  // `failing`, and the node's other disks `node_failing` (stall_watch.h).
  bool set_stalled(std::set<std::string> disks);

  std::uint32_t max_disk_percent() const { return max_disk_percent_; }

  // The bytes of finished work that would certainly be freed if a copy needed their space. They
  // count as room.
  void set_freeable(std::map<std::string, std::uint64_t> by_disk) {
    freeable_ = std::move(by_disk);
  }
  std::uint64_t freeable(const std::string& disk_id) const {
    const auto at = freeable_.find(disk_id);
    return at != freeable_.end() ? at->second : 0;
  }

  // Returns the fault of a disk, or an empty string.
  std::string_view fault(const std::string& disk_id) const;
  // Returns the fault of each disk that the node registers, in order, or nothing if all are
  // healthy.
  std::vector<std::string> faults() const;
  // Fails with unavailable if a mount could hide a partition that is stored on the disk now. The
  // other faults need no such check, because they make the write fail.
  Result<void> check_mounted(const datadir::Disk& disk) const;
  // The same for a replica, which may be stored in a replaced data directory.
  Result<void> check_mounted_for_replica(const datadir::Disk& disk) const;
  // Returns one line for each disk that refuses partitions, for /readyz.
  std::vector<std::string> troubles() const;

  // Remembers the sweep's decision until the disk can be written again. Returns false, and
  // remembers nothing, unless the disk is unwritable.
  bool note_stuck(const std::string& disk_id, const std::string& directory, StuckCopy decision);
  StuckCopies stuck_copies() const;

 private:
  struct Known {
    DiskFinding found;
    std::string_view logged;
    StuckCopies stuck;
  };
  std::vector<DiskProbe> probes(bool writes);
  bool data_dir_replaced() const;
  std::string_view cause(const std::string& disk_id) const;
  void log_changes();

  Env& env_;
  const datadir::DataDir& data_;
  metastore::Proposer& metastore_;
  const std::uint32_t max_disk_percent_;
  metastore::Selection used_{[](const Topic&, const Assignment& a) { return a.used; }};
  std::uint64_t checks_ = 0;
  std::map<std::string, Known> disks_;  // by id
  bool node_failing_ = false;
  std::set<std::string> stalled_;
  std::map<std::string, std::uint64_t> freeable_;
  // The last result of data_dir_replaced(), for this version of the assignments and number of
  // disks.
  mutable bool replaced_ = false;
  mutable std::optional<std::pair<RaftIndex, std::size_t>> replaced_as_of_;
  mutable bool owns_only_known_disks_ = false;
};

}  // namespace narad::storage
