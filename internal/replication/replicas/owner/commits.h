#pragma once
// Commits carries out OwnerCore's decisions about the log and the journal of leases: it advances
// the high watermark, and accepts, holds or refuses new commits. It keeps the uncommitted writes in
// memory for the senders. A part of Owner. Runs on the node's loop.
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "internal/replication/replicas/owner/owned_partition.h"
#include "internal/replication/replicas/owner/owner_tasks.h"
#include "internal/replication/replicas/owner_core.h"
#include "internal/replication/replicas/rounds.h"
#include "pkg/seglog/chunk.h"

namespace narad::replication {

class Commits {
 public:
  Commits(const OwnedPartition& owned, OwnerCore& core, Wakeups& wakeups)
      : owned_(owned), core_(core), wakeups_(wakeups) {}

  OwnLog own_log() const;
  // Returns the uncommitted writes from `from` on, or nullopt if none begins there. Only the first
  // may exceed `bytes_max`.
  std::optional<seglog::Chunk> recent_from(seglog::Position from, std::uint64_t bytes_max) const;
  // Returns a position in the log after which everything was written in this opening.
  std::optional<seglog::Position> committed_end() const { return committed_end_; }

  // The steps of a write, as in WriteObserver.
  Task<void> turn_to_write() { return Rounds::join(rounds_); }
  void syncing(seglog::Chunk frames);
  void written(seglog::Chunk frames);
  void wrote_nothing();
  // Returns true if the write has only lacked space, so that the epoch goes on.
  bool write_failed(const Error& why);

  // Applies what has become known: commits records, and lets new ones in or not.
  void update();
  // Ends the epoch, because the owner's own log or journal has failed.
  void fail_epoch(const Error& why);
  // These two last until update() accepts commits again.
  void refuse(std::string why, bool only_records = false);
  void hold();
  // Accepts no more records in this opening.
  void end_records();
  // Refuses all commits for good. REQUIRES: the partition is closing.
  void close();
  // Call after each attempt to capture the consumer state. No follower is admitted before the
  // first.
  void on_capture();

  // See ReplicaRole::wait_until_shared().
  Task<Result<void>> wait_until_shared();
  // Whether the follower is in sync, and its node has announced its departure.
  bool is_departing(std::size_t follower) const;
  // Whether commits still depend on such a follower.
  bool awaits_departure() const;

 private:
  void end_round_if_committed();
  void refuse_with(const Error& why);
  // Returns the code with which commits are refused. `not_owner` makes their senders look again.
  Errc refusal_code() const { return owned_.current() ? Errc::unavailable : Errc::not_owner; }

  const OwnedPartition& owned_;
  OwnerCore& core_;
  Wakeups& wakeups_;
  Context& context_ = owned_.context();
  Partition& log_ = owned_.log();
  delivery::LeaseJournal& leases_ = owned_.stored_leases().journal();

  const std::shared_ptr<Rounds> rounds_ = std::make_shared<Rounds>(context_.env);
  std::deque<seglog::Chunk> recent_;  // the uncommitted writes; the last may be unsynced
  std::optional<seglog::Position> committed_end_;
  bool has_captured_ = false;
  bool records_ended_ = false;
};

}  // namespace narad::replication
