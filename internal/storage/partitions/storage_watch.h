#pragma once
// Detects files that vanish under a running node: a removed or replaced data directory, an
// unmounted disk, a deleted partition directory. Open files keep working after they are unlinked,
// so no write would fail, and the node would go on promising durability for data that a restart
// cannot find. A follower whose files have vanished is closed, so that it confirms nothing more and
// the partition's owner copies the log to it again. Owned by the node; runs on its event loop.
#include <string>
#include <vector>

#include "internal/cluster/metastore/selection.h"
#include "internal/storage/partitions/partitions.h"

namespace narad::storage {

class StorageWatch {
 public:
  static constexpr Nanos kInterval = std::chrono::seconds(3);

  // The referenced objects must outlive this one.
  StorageWatch(Env& env, const datadir::DataDir& data, Partitions& partitions,
               metastore::Proposer& metastore);

  // Runs one check. `wal_open` means that the ingress WAL has been opened, so it must have a
  // segment. The first call, and then every fifth, also checks the partitions that are not open.
  // Those calls, and the first after any change of an assignment, also quarantine old logs
  // (old_logs.h). Closed partitions are left out until the metadata has caught up once, and the
  // first call after that checks them.
  Task<void> check(bool wal_open);

  // Returns why the data directory is no longer the one that the node started with; empty if it is.
  const std::string& data_dir_lost() const { return data_dir_lost_; }
  // Returns this node's used partitions whose files are missing, sorted.
  std::vector<TopicPartition> missing() const;
  // Returns one line for each kind of problem, for /readyz.
  std::vector<std::string> troubles() const;

 private:
  struct Findings;
  struct Probe;
  std::vector<Probe> probes(const metastore::State& state, bool closed_too);
  bool any_was_reset();
  bool still_owns(const TopicPartition& id, const Assignment& row) const;
  Task<void> close_follower(Probe probe, bool missing);
  Task<void> take(Findings found, std::vector<Probe> probed);

  Env& env_;
  const datadir::DataDir& data_;
  Partitions& partitions_;
  metastore::Proposer& metastore_;
  metastore::Selection used_{[](const Topic&, const Assignment& a) { return a.used; }};
  metastore::Selection reset_{[](const Topic&, const Assignment& a) { return a.log != LogId(0); }};
  std::vector<FileStat> identities_;  // of the WAL's and the metastore's directories, at the start
  std::uint64_t checks_ = 0;
  // Until the metadata has caught up once, it may be older than the directories: a start replays
  // entries whose moves and deletions have long been carried out.
  bool has_caught_up_ = false;
  RaftIndex searched_{0};  // Versions::assignments at the last search for old logs
  std::string data_dir_lost_;
  std::map<std::string, std::string> vanished_disks_;  // disk id to reason
  std::map<TopicPartition, Assignment> missing_;       // with the assignment when found missing
};

}  // namespace narad::storage
