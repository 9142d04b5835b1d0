#pragma once
// SourcePartitions gives Source (internal/placement/moves/source/source.h) access to this node's
// partitions: listings, committed bytes and digests. A listing reads the consumer positions, then
// the high watermark, then the segments, so that none of them is ahead of the next. Runs on the
// node's loop.
#include <functional>
#include <string>
#include <utility>

#include "internal/placement/moves/source/source.h"
#include "internal/storage/partitions/partitions.h"

namespace narad::moves::host {

class SourcePartitions final : public moves::SourcePartitions {
 public:
  // References outlive this.
  SourcePartitions(Env& env, storage::Partitions& partitions, metastore::Proposer& metastore)
      : env_(env),
        partitions_(partitions),
        metastore_(metastore),
        first_opening_(env.random.next()) {}

  // `misdated` returns which file times may look too old, because of this node's clock. Listings
  // omit those times.
  void set_misdated_source(std::function<storage::TrustedClock::Misdated()> misdated) {
    misdated_ = std::move(misdated);
  }

  // Errors: as Partitions::open(); disk errors become `unavailable`.
  Task<Result<Listing>> list(MoveRef move, bool quiesced) override;
  Task<Result<Offset>> quiesced_hwm(MoveRef move) override;
  // not_found: the segment is gone (retention); invalid_argument: `from` is beyond what is
  // committed.
  Task<Result<std::string>> read(MoveRef move, Offset base, std::uint64_t from,
                                 std::uint64_t length) override;
  Task<Result<SegmentDigests>> digests(MoveRef move, Offset base) override;
  wire::SourceStatus status(const TopicPartition& partition) override;
  Task<storage::CopyGate::Hold> finish_copies(TopicPartition partition) override {
    return partitions_.copy_gate().close(std::move(partition), storage::CopyGate::Haste::none);
  }
  Task<void> wait_for_leases(TopicPartition partition, Nanos at_most) override;
  void wake(const TopicPartition& partition) override { partitions_.wake_topic(partition.topic); }
  void unseal_after_freeze(const TopicPartition& partition) override;
  void note_confirmed() override { partitions_.note_confirmed(); }
  Task<void> close_elsewhere() override { (void)co_await partitions_.close_elsewhere(); }

 private:
  Task<Result<storage::Pin>> open(MoveRef move);

  Env& env_;
  storage::Partitions& partitions_;
  metastore::Proposer& metastore_;
  // A random base added to OpenPartition::opening, so that openings differ between processes.
  const std::uint64_t first_opening_;
  std::function<storage::TrustedClock::Misdated()> misdated_;
};

}  // namespace narad::moves::host
