#pragma once
// PartScan compares one partition directory of a quarantined copy with the partition's owner, step
// by step, and can commit the stranded records there. It lives for one request, on the node's loop,
// and stores nothing: the caller keeps the PartProgress.
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "internal/messages/dispatch/target.h"
#include "internal/offline/salvage/record.h"
#include "internal/operations/quarantine/rules.h"
#include "internal/operations/quarantine/stored_frames.h"
#include "internal/placement/moves/calls.h"
#include "internal/storage/datadir/quarantine_salvage.h"
#include "internal/storage/fanout_cursors/cursor_rules.h"
#include "pkg/env/env.h"

namespace narad::quarantine {

// The partition that a directory's records belong to.
struct Destination {
  TopicPartition partition;
  Incarnation incarnation{0};
  RaftIndex assignment_index{0};
  std::string owner;
  std::string obstacle;  // why the owner cannot be asked, and what to do; empty if it can
};

struct ScanOrder {
  std::string directory;
  Destination to;
  dispatch::CommitTarget* target = nullptr;  // null: only count the stranded records
  // If true, an owner that cannot be asked is noted in the report and holds nothing. Otherwise the
  // step fails.
  bool owner_optional = false;
  std::shared_ptr<RemoteRecords> remote = nullptr;  // the partition's records in the object store
  bool deduplicated = false;                        // the topic has a window
  std::vector<fanout::PartitionLink> links = {};    // to the topic's present children
};

class PartScan {
 public:
  // The references and `order.target` must outlive this object.
  PartScan(Env& env, moves::SourceCalls& owners, ScanOrder order, datadir::PartProgress& progress);

  // Handles the next segment or batch of records and advances the progress. Returns the number of
  // records that it committed, which are durable at the owner. After an error the counts and the
  // position are unchanged, and the object must not be used again. Errors: conflict (the partition
  // needs an operator first), unavailable. REQUIRES: the part is not done.
  Task<Result<std::uint64_t>> step();

 private:
  struct Files;
  struct Batch;

  Task<Result<void>> open();
  // Returns the error for the caller, or notes it in the report if the owner is optional.
  Result<void> do_without_owner(const Error& why);
  Error owner_failed(const Error& error) const;
  // Returns the local segment that holds the next record, if that is a record of the log.
  std::optional<SegmentExtent> segment_with(Offset next) const;
  Task<Result<bool>> owner_holds_all(SegmentExtent here, SegmentExtent there);
  // Returns the bytes [from, to) of the owner's segment, as far as it can read them.
  Task<Result<std::string>> fetch(SegmentExtent there, salvage::Range wanted);
  // Returns the batch's frames that the owner or the object store has, in the order of their
  // offsets.
  Task<Result<std::vector<seglog::FrameHeader>>> held_frames(const Batch& batch,
                                                             std::optional<SegmentExtent> there);
  // Returns the offsets of the batch's stragglers whose original records the owner has.
  Task<Result<std::set<Offset>>> held_originals(const Batch& batch);
  RecordVerdict verdict_on(std::optional<Offset> offset, bool is_held) const;
  // Adds the batch to `report`, and returns its stranded records.
  std::vector<CommitRecord> classify(Batch& batch, const std::vector<seglog::FrameHeader>& held,
                                     const std::set<Offset>& originals, PartReport& report) const;
  Task<Result<void>> commit(std::vector<CommitRecord> records);
  MoveRef outside_of_moves() const;

  Env& env_;
  moves::SourceCalls& owners_;
  const ScanOrder order_;
  datadir::PartProgress& progress_;
  StoredFrames stored_;
  Listing listing_;  // empty if the owner could not be asked
  Kinship kinship_;
  // The owner's segment that was last searched for originals.
  Offset originals_base_{0};
  std::shared_ptr<const std::string> originals_;
  std::shared_ptr<Files> files_;  // shared with the blocking jobs
};

}  // namespace narad::quarantine
