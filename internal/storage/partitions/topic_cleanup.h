#pragma once
// Removes the directories of deleted topics, and quarantines directories of topics that the
// metastore does not know. A removal that fails is logged and retried; it never keeps the node from
// starting. Owned by the node; runs on its event loop.
#include <functional>
#include <string>
#include <vector>

#include "internal/storage/partitions/damaged_topics.h"
#include "internal/storage/partitions/partitions.h"

namespace narad::storage {

class TopicCleanup {
 public:
  // The referenced objects must outlive this one. `damage_changed` is called when damaged()
  // changes.
  TopicCleanup(Env& env, const datadir::DataDir& data, metastore::Proposer& metastore,
               std::function<void()> damage_changed);

  // Call at start-up. Finishes removals that a crash interrupted, logs the quarantined copies, and
  // lists the topic directories. Fails only if those cannot be listed.
  Task<Result<void>> find_directories();
  // Does the same for disks that became usable later, and makes one attempt to sweep them.
  Task<Result<void>> sweep_late_disks(std::vector<datadir::Disk> disks, Partitions& partitions);
  bool found_any() const { return !directories_.empty(); }

  // Makes one attempt to keep, remove or quarantine each listed directory that is not yet swept.
  Task<Result<void>> sweep(Partitions& partitions);
  Task<void> sweep_until_done(Partitions& partitions);
  // Returns true once every directory has had its first attempt.
  bool swept_once() const { return swept_once_; }
  Task<void> wait_for_first_sweep();
  DamagedTopics& damaged() { return damaged_; }

  // Removes the data of topics as their deletions are applied here. Runs until it is cancelled.
  Task<void> purge_loop(Partitions& partitions);

 private:
  struct FoundDirectory {
    datadir::Disk disk;
    std::string topic;
  };
  Task<Result<void>> sweep_directory(Partitions& partitions, const FoundDirectory& found);
  Task<bool> purge(Partitions& partitions, std::string deleted_id);
  Task<Result<void>> search(std::vector<datadir::Disk> disks);
  Task<void> finish_removals(std::vector<datadir::Disk> disks);

  Env& env_;
  const datadir::DataDir& data_;
  metastore::Proposer& metastore_;
  std::vector<FoundDirectory> directories_;  // not yet swept
  DamagedTopics damaged_;
  bool swept_once_ = false;
  Event first_sweep_ended_;
};

}  // namespace narad::storage
