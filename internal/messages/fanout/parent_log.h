#pragma once
// ParentLog tells the cursors of one partition its high watermark, without keeping the log open.
// While the log is open for another reason, ParentLog follows its commits. While it is closed, the
// watermark cannot change. The engine and the cursors share it; it runs on the node's loop.
#include <memory>
#include <optional>
#include <string>

#include "internal/cluster/metastore/children.h"
#include "internal/messages/fanout/links.h"
#include "internal/storage/partitions/partitions.h"

namespace narad::fanout {

// Returns the partition's directory, or `unavailable` if its disk cannot be used.
Result<std::string> directory_of(const storage::Partitions& partitions,
                                 const OwnedPartition& partition);

// Returns the range of the partition's committed records. It opens the log only if that was not
// closed cleanly and therefore needs recovery. Errors: as Partitions::open().
Task<Result<metastore::OffsetRange>> read_range(Env& env, storage::Partitions& partitions,
                                                OwnedPartition partition);

class ParentLog : public std::enable_shared_from_this<ParentLog> {
 public:
  // The references must outlive this object.
  ParentLog(Env& env, storage::Partitions& partitions, TaskGroup& tasks, OwnedPartition partition)
      : env_(env),
        partitions_(partitions),
        tasks_(tasks),
        partition_(std::move(partition)),
        changed_(env) {}

  // Follows the log if it was opened under this ownership. Call it if the partition is open at the
  // start, and whenever it is opened. If the log now ends below a watermark that was seen earlier,
  // its files were replaced, and this object retires.
  void opened(const storage::OpenPartition& partition);
  // Returns the current range, and makes hwm() and first_hwm() known. Errors: as read_range().
  Task<Result<metastore::OffsetRange>> load();

  // Stops following the log. The cursors end, and the engine starts new ones if any are needed.
  void retire();
  bool retired() const { return retired_; }

  const OwnedPartition& partition() const { return partition_; }
  Offset hwm() const { return log_ ? log_->hwm() : hwm_; }
  // Returns how many offsets from `next` on hold no message, or nullopt while that is not known.
  std::optional<std::uint64_t> count_absent(Offset next) const;
  // The high watermark before the commits of the first opening that this object saw. A stored
  // cursor above it refers to records that the log has lost, and whose offsets are used again.
  Offset first_hwm() const { return first_hwm_.value_or(Offset(0)); }
  // A total that grows by the size of each committed record.
  std::uint64_t committed_bytes() const { return committed_bytes_; }
  // Notified when hwm() may have grown, and on retire().
  Event& changed() { return changed_; }

 private:
  static Task<void> follow(std::shared_ptr<ParentLog> self, std::shared_ptr<Partition> log);

  Env& env_;
  storage::Partitions& partitions_;
  TaskGroup& tasks_;
  const OwnedPartition partition_;
  std::shared_ptr<Partition> log_;  // null while closed; not a pin, so it can be closed as idle
  Offset hwm_{0};                   // while closed
  std::optional<Offset> first_hwm_;
  std::uint64_t committed_bytes_ = 0;
  bool retired_ = false;
  Event changed_;
};

}  // namespace narad::fanout
