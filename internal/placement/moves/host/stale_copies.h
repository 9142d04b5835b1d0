#pragma once
// StaleCopies implements StaleCopyStore (internal/placement/moves/sweep/sweep.h): it finds, reads,
// deletes and quarantines partition directories on this node's disks for the sweep. Runs on the
// node's loop.
#include <functional>
#include <set>
#include <string>

#include "internal/placement/moves/sweep/sweep.h"
#include "internal/storage/datadir/data_dir.h"
#include "internal/storage/partitions/partitions.h"

namespace narad::moves::host {

class StaleCopies final : public StaleCopyStore {
 public:
  // References outlive this.
  StaleCopies(Env& env, std::string node_id, const datadir::DataDir& data,
              storage::Partitions& partitions, metastore::Proposer& metastore,
              std::function<bool()> clock_trusted);

  Task<Result<std::vector<StaleCopy>>> stale_copies() override;
  Task<Result<LocalCopy>> inspect(StaleCopy copy) override;
  Task<Result<void>> reclaim(StaleCopy copy, LocalCopy seen) override;
  Task<Result<std::string>> quarantine(StaleCopy copy, LocalCopy seen, std::string why) override;
  bool clock_trusted() const override { return clock_trusted_(); }
  Task<Result<bool>> has_copy(TopicPartition partition) override;
  void allow(RaftIndex move) override { allowed_.insert(move); }
  void forbid(RaftIndex move) override { allowed_.erase(move); }
  // Makes the copy stale that is in the way of this node's new replica of the partition. Returns
  // false if it is already. REQUIRES: it is from before the partition had replicas.
  bool add_old_copy(const TopicPartition& id) { return old_copies_.insert(id).second; }

 private:
  // Returns `conflict` unless the applied state still shows the facts that classified the copy.
  Result<void> still_stale(const StaleCopy& copy) const;

  Env& env_;
  const std::string node_id_;
  const datadir::DataDir& data_;
  storage::Partitions& partitions_;
  metastore::Proposer& metastore_;
  const std::function<bool()> clock_trusted_;
  std::set<RaftIndex> allowed_;  // moves to this node that have no installed copy
  std::set<TopicPartition> old_copies_;
};

}  // namespace narad::moves::host
