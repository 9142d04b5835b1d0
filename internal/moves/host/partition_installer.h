#pragma once
// Where moves put the copies that arrive at this node: the partition directories of its disks
// (internal/moves/runner.h). Each act runs under the topic's lock with the partition closed, and
// looks at the applied state and at the directory's incarnation again there (INS-4, INS-5, INC-2).
// Lives on the node's loop.
#include <string>

#include "internal/datadir/data_dir.h"
#include "internal/moves/runner.h"
#include "internal/storage/partitions.h"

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
  // Errors, here and below: conflict (another incarnation, another copy at the path), unavailable
  // (the disk; an earlier life of the topic is still being removed), and what the disk said.
  Task<Result<std::string>> prepare(TopicPartition partition, Incarnation incarnation,
                                    std::string disk_id) override;
  Task<Result<std::string>> install(TopicPartition partition, Incarnation incarnation,
                                    std::string disk_id, std::string staged) override;
  Task<Result<void>> uninstall(TopicPartition partition, Incarnation incarnation,
                               std::string disk_id, std::string staged, RaftIndex move_id) override;

 private:
  // The state still shows this life of the topic, and nothing of another one is open here.
  Result<void> still_this_life(const TopicPartition& partition, Incarnation incarnation) const;
  Result<void> not_the_owner(const TopicPartition& partition, const std::string& disk_id) const;
  Result<datadir::Disk> usable(const std::string& disk_id) const;
  // Sets aside or removes what an earlier ownership left at the path, and renames `staged` there
  // unless it is empty. Answers where that is now, or nothing.
  Task<Result<std::string>> put(TopicPartition partition, Incarnation incarnation,
                                datadir::Disk disk, std::string staged);

  Env& env_;
  const std::string node_id_;
  const datadir::DataDir& data_;
  storage::Partitions& partitions_;
  metastore::Proposer& metastore_;
};

}  // namespace narad::moves::host
