#pragma once
// PartitionInstaller implements Installer (internal/placement/moves/destination/runner.h): it
// renames staged copies into this node's partition directories, and back. Each operation runs under
// the topic's lock with the partition closed, and there checks the applied state and the
// directory's incarnation again. Runs on the node's loop.
#include <string>

#include "internal/placement/moves/destination/runner.h"
#include "internal/storage/datadir/data_dir.h"
#include "internal/storage/partitions/partitions.h"

namespace narad::moves::host {

class PartitionInstaller final : public Installer {
 public:
  // References outlive this.
  PartitionInstaller(Env& env, std::string node_id, const datadir::DataDir& data,
                     storage::Partitions& partitions, metastore::Proposer& metastore);

  MoveDisk disk(const std::string& id) const override;
  std::vector<MoveDisk> disks() const override;
  std::string partition_directory(const std::string& disk_id,
                                  const TopicPartition& partition) const override;
  // Errors of the next three methods: conflict (another incarnation, or another copy at the path),
  // unavailable (the disk is unusable, or an earlier incarnation of the topic is still being
  // removed), and disk errors.
  Task<Result<std::string>> prepare(TopicPartition partition, Incarnation incarnation,
                                    std::string disk_id) override;
  Task<Result<std::string>> install(TopicPartition partition, Incarnation incarnation,
                                    std::string disk_id, std::string staged) override;
  Task<Result<void>> uninstall(TopicPartition partition, Incarnation incarnation,
                               std::string disk_id, std::string staged, RaftIndex move_id) override;

 private:
  // Fails unless the state still shows this incarnation and no partition of another one is open.
  Result<void> still_this_incarnation(const TopicPartition& partition,
                                      Incarnation incarnation) const;
  Result<void> not_the_owner(const TopicPartition& partition, const std::string& disk_id) const;
  Result<datadir::Disk> usable(const std::string& disk_id) const;
  // Quarantines or removes a directory that an earlier ownership left at the path. Then, unless
  // `staged` is an empty string, renames it there. Returns the quarantine path, or an empty string.
  Task<Result<std::string>> put(TopicPartition partition, Incarnation incarnation,
                                datadir::Disk disk, std::string staged);

  Env& env_;
  const std::string node_id_;
  const datadir::DataDir& data_;
  storage::Partitions& partitions_;
  metastore::Proposer& metastore_;
};

}  // namespace narad::moves::host
