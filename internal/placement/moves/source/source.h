#pragma once
// Source is the owner's side of moves. It serves listings, chunks and freezes to destinations (the
// other end of SourceCalls), and it gates this node's commits and message leases so that a frozen
// partition does not change. The decisions are in freeze_gate.h and move_lease.h; Source feeds them
// the metastore's state and proposes arm_freeze and void_freeze.
//
// A node has one Source, on its loop. It persists nothing itself: a freeze is recorded in the
// metastore, and one that an earlier process armed is voided after a restart. See
// docs/internals/moves.md, "The freeze at the source".
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "internal/cluster/metastore/metastore.h"
#include "internal/placement/moves/calls.h"
#include "internal/placement/moves/source/move_lease.h"
#include "internal/storage/partition_log/partition.h"
#include "internal/storage/partitions/access.h"
#include "internal/storage/transfer/commit_latency.h"
#include "pkg/async/task_group.h"

namespace narad::moves {

struct SourceTiming {
  Nanos freeze_ttl = std::chrono::seconds(30);
  Nanos lease_drain = std::chrono::milliseconds(500);  // at most a quarter of the TTL
  Nanos move_lease = std::chrono::seconds(15);         // since the last answered heartbeat was sent
  Nanos barrier_deadline = std::chrono::seconds(5);
  Nanos retry = std::chrono::seconds(1);
  Nanos commit_latency_target = std::chrono::milliseconds(5);
};

// The source's interface to this node's partitions, implemented in host/source_partitions.h.
class SourcePartitions {
 public:
  virtual ~SourcePartitions() = default;
  // Returns the partition's current listing. With `quiesced`, first waits for the commits that have
  // already passed the gate, so that nothing can follow the listing while the gate is shut. Opens
  // the partition if needed; a partition that was never used has an empty listing.
  virtual Task<Result<Listing>> list(MoveRef move, bool quiesced) = 0;
  // Returns the high watermark after the commits in progress have ended.
  virtual Task<Result<Offset>> quiesced_hwm(MoveRef move) = 0;
  virtual Task<Result<std::string>> read(MoveRef move, Offset base, std::uint64_t from,
                                         std::uint64_t length) = 0;
  virtual Task<Result<SegmentDigests>> digests(MoveRef move, Offset base) = 0;
  // Returns the partition's size and write rate, which are 0 if it is not open.
  virtual wire::SourceStatus status(const TopicPartition& partition) = 0;
  // See storage::CopyGate::close().
  virtual Task<std::shared_ptr<const void>> finish_copies(TopicPartition partition) = 0;
  // Waits up to `at_most` for the partition's message leases to end. Returns at once if it is not
  // open.
  virtual Task<void> wait_for_leases(TopicPartition partition, Nanos at_most) = 0;
  // Wakes the topic's long polls, because leases are granted again or the owner changed.
  virtual void wake(const TopicPartition& partition) = 0;
  // Lets a partition that a listing has sealed serve again, if its freeze has ended without a new
  // owner.
  virtual void unseal_after_freeze(const TopicPartition& partition) = 0;
  // Called once, when this process has learned from the leader which partitions it owns.
  virtual void note_confirmed() = 0;
  // Closes the open partitions that the applied state assigns elsewhere.
  virtual Task<void> close_elsewhere() = 0;
};

struct SourceStats {
  std::uint64_t freezes = 0;       // armed and reported
  std::uint64_t fences = 0;        // passed
  std::uint64_t voids = 0;         // freezes ended by this node
  std::uint64_t refused_gate = 0;  // commits refused because of a freeze
  std::uint64_t refused_lease = 0;
  std::uint64_t commits = 0;              // batches synced into the partitions of this node
  std::uint64_t commits_failed_late = 0;  // by the check after the sync
  std::size_t frozen = 0;                 // partitions that take no commits now
  Nanos last_frozen{0};                   // how long the last freeze lasted
};

class Source final : public storage::MoveGate {
 public:
  // `lease` returns the newest proof, or nothing if the leader has not responded to a heartbeat of
  // this process. `has_peers` is false for a single node, which needs no lease. The references must
  // outlive this object.
  Source(Env& env, std::string node_id, metastore::Proposer& metastore, bool has_peers,
         std::function<std::optional<LeaseProof>()> lease, SourceTiming timing = {});
  ~Source() override;  // REQUIRES: stop() has returned, or the node was killed

  void attach(SourcePartitions& partitions);  // outlives the use of this, up to stop()
  void start();                               // follows the metastore
  Task<void> stop();
  // Calls `listener` whenever this node may have a new stale copy: after the first barrier, and
  // when a partition has left it or has moved to another of its disks.
  void on_stale_copy(std::function<void()> listener);

  // ---- Gates, for partitions and the local broker

  // Returns the commit gate of the ownership in `row`, under which the partition is being opened.
  // The gate checks the applied state on every call, and refuses permanently once that ownership
  // has ended. It must not be used after this object is destroyed.
  std::shared_ptr<CommitGate> gate(const TopicPartition& partition, const Assignment& row);
  storage::MoveState state_of(const TopicPartition& partition, Incarnation incarnation) override;

  // ---- calls of a destination, the other end of SourceCalls
  Task<Result<Listing>> listing(MoveRef move);
  Task<Result<std::string>> chunk(MoveRef move, Offset base, std::uint64_t from,
                                  std::uint64_t length);
  Task<Result<SegmentDigests>> digests(MoveRef move, Offset base);
  Task<Result<wire::FreezeAnswer>> freeze(wire::FreezeRequest request);
  Task<Result<wire::SourceStatus>> status(MoveRef move);

  // The latency of this node's commits, which paces the moves from it and to it.
  transfer::CommitLatency& commit_latency();
  SourceStats stats() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace narad::moves
