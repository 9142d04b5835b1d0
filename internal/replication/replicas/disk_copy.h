#pragma once
// DiskCopy is the copy of an owner's replica on another disk of its node, while a move takes the
// replica there. It is written in the partition's final directory on that disk, which no assignment
// uses until the owner has proposed the change. After a crash, the next copy continues from it.
// Runs on the node's loop, one call at a time. Every call fails once the move no longer names the
// disk.
#include <memory>
#include <optional>

#include "internal/replication/replicas/context.h"
#include "internal/replication/replicas/divergence.h"
#include "pkg/seglog/log.h"

namespace narad::replication {

class DiskCopy {
 public:
  DiskCopy(Context& context, TopicPartition id, Incarnation incarnation, datadir::Disk disk)
      : context_(context), id_(std::move(id)), incarnation_(incarnation), disk_(std::move(disk)) {}

  const std::string& disk() const { return disk_.id; }

  // Keeps what the directory has in common with `source`, which must have a marker. If the source
  // lacks stand-ins, a directory with records that the source has freed is quarantined instead.
  Task<Result<void>> open(seglog::LogViewPtr source, bool lacks_stand_ins);
  // Returns nullopt if the copy has to begin again, at the source's oldest segment.
  std::optional<seglog::Position> end(const seglog::LogView& source) const;
  // `chunk` continues at end(source).
  Task<Result<void>> append(seglog::LogViewPtr source, seglog::Chunk chunk);
  // Stores the high watermark and the consumer state (consumer_copy.h), and closes the copy.
  // `leases` is the journal of an ordered partition, or empty. REQUIRES: end() has a value.
  Task<Result<void>> close(Offset committed, std::string consumers, Bytes leases);

 private:
  // Shared with the blocking jobs, which outlive a cancelled call.
  struct Files {
    std::unique_ptr<seglog::SegmentedLog> log;
    OldFiles old;  // what a new beginning does with the files that open() found
  };

  Task<Result<void>> run(storage::Partitions::Work work);

  Context& context_;
  const TopicPartition id_;
  const Incarnation incarnation_;
  const datadir::Disk disk_;
  const std::shared_ptr<Files> files_ = std::make_shared<Files>();
};

}  // namespace narad::replication
