#pragma once
// What the owner's side of moves (internal/moves/source.h) sees of this node's partitions: listings
// in an order in which nothing is ahead of what is listed after it, committed bytes, digests. Lives
// on the node's loop.
#include <functional>
#include <string>
#include <utility>

#include "internal/moves/source.h"
#include "internal/storage/partitions.h"

namespace narad::moves::host {

class SourcePartitions final : public moves::SourcePartitions {
 public:
  // References outlive this.
  SourcePartitions(Env& env, storage::Partitions& partitions, metastore::Proposer& metastore)
      : env_(env),
        partitions_(partitions),
        metastore_(metastore),
        first_opening_(env.random.next()) {}

  // What the times of files here may be off by.
  void know_misdated(std::function<storage::TrustedClock::Misdated()> misdated) {
    misdated_ = std::move(misdated);
  }

  // Errors: as Partitions::open, and unavailable for what the disk says.
  Task<Result<wire::Listing>> list(wire::MoveRef move, bool settled) override;
  Task<Result<Offset>> quiesced_hwm(wire::MoveRef move) override;
  // not_found: the segment is gone (retention); invalid_argument: `from` is beyond what is
  // committed.
  Task<Result<std::string>> read(wire::MoveRef move, Offset base, std::uint64_t from,
                                 std::uint64_t length) override;
  Task<Result<wire::SegmentDigests>> digests(wire::MoveRef move, Offset base) override;
  Task<void> wait_for_leases(TopicPartition partition, Nanos at_most) override;
  void wake(const TopicPartition& partition) override { partitions_.wake_topic(partition.topic); }
  Task<void> close_elsewhere() override { (void)co_await partitions_.close_elsewhere(); }

 private:
  Task<Result<storage::Pin>> open(wire::MoveRef move);
  // Succeeds if the read error `why` means that this one sealed segment has vanished, which a move
  // carries along as damage. Otherwise returns the error to answer with.
  Task<Result<void>> confirm_lost(const storage::Pin& pin, wire::MoveRef move, Offset base,
                                  Error why);

  Env& env_;
  storage::Partitions& partitions_;
  metastore::Proposer& metastore_;
  // OpenPartition::opening counts from here on, so that no other process names one alike.
  const std::uint64_t first_opening_;
  std::function<storage::TrustedClock::Misdated()> misdated_;
};

}  // namespace narad::moves::host
