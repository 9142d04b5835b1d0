#pragma once
// Sweep removes stale copies: partition directories that remain on this node after their partition
// has moved away. It queries the current owner, then deletes or quarantines each copy as
// sweep_rules.h decides. It runs on the node's loop, and persists no state of its own.
//
// The owner can vouch for a copy only until the partition moves again. So a sweep is due as soon as
// there is a new stale copy, and soon again if it could not decide, besides on every 30th tick of
// the Runner. The partition's next move waits for it (Worker::await_sweep).
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/metastore.h"
#include "internal/core/wire/move_messages.h"
#include "internal/placement/moves/sweep/sweep_rules.h"
#include "internal/storage/transfer/read_calls.h"
#include "pkg/async/event.h"
#include "pkg/base/doubling.h"

namespace narad::moves {

// A local partition directory, of the topic's current incarnation, whose partition is owned by
// another node or another disk of this node and is not being moved back there (but see allow()).
// The partition may never have been used: the directory was created for a first record whose
// MarkUsed failed. A copy that `replicas` or `in_sync` names is not stale, unless it is from
// before the partition had replicas.
struct StaleCopy {
  TopicPartition partition;
  Incarnation incarnation{0};
  std::string disk_id;
  std::string directory;
  std::string owner;  // in the state in which the copy was found
  bool used = true;   // likewise
};

// The sweep's interface to this node's disks and partitions, implemented in host/stale_copies.h.
// reclaim() and quarantine() run under the topic's lock with the partition closed. They return
// `conflict` unless the applied state still shows the incarnation, owner and `used` flag of `copy`,
// no move of it may install a copy in its place, the topic's directory has that incarnation, and
// the copy still ends where `seen` does.
class StaleCopyStore {
 public:
  virtual ~StaleCopyStore() = default;
  virtual Task<Result<std::vector<StaleCopy>>> stale_copies() = 0;
  virtual Task<Result<LocalCopy>> inspect(StaleCopy copy) = 0;
  // Deletes the copy. REQUIRES (proof), one of:
  //  - classify_stale_copy() returned `reclaim` for `seen` and the owner's listing, the owner has
  //    the same records, and a barrier made after that listing showed the same owner.
  //  - classify_unused_copy() returned `reclaim`, and a barrier made after the copy was read
  //    showed that the partition is another node's and still unused.
  virtual Task<Result<void>> reclaim(StaleCopy copy, LocalCopy seen) = 0;
  // Returns the copy's new path.
  virtual Task<Result<std::string>> quarantine(StaleCopy copy, LocalCopy seen, std::string why) = 0;
  virtual bool clock_trusted() const = 0;
  // Whether the partition has a directory on a disk of this node that does not own it.
  virtual Task<Result<bool>> has_copy(TopicPartition partition) = 0;
  // A directory in the place to which its partition is moving may be that move's installed copy,
  // so it is not stale. allow() makes an exception for one move, until forbid(). REQUIRES (proof):
  // that move has no installed copy, and calls forbid() before it installs one.
  virtual void allow(RaftIndex move) = 0;
  virtual void forbid(RaftIndex move) = 0;
};

// Compares a segment of a stale copy with the object store. Returns why the store cannot replace
// it, or an empty string if the store has all its intact records.
using StoreCheck =
    std::function<Task<Result<std::string>>(const StaleCopy&, LogId, UploadedSegment)>;

struct SweepStats {
  std::uint64_t sweeps = 0, reclaimed = 0, quarantined = 0, deferred = 0;
};

class Sweep {
 public:
  static constexpr std::uint64_t kTicks = 30;

  // References outlive this.
  Sweep(Env& env, std::string node_id, metastore::Proposer& metastore, transfer::ReadCalls& owners,
        StaleCopyStore& place, StoreCheck in_store = {});

  // Checks every stale copy once. Returns how many were left in place for now, or an error if the
  // copies could not be listed.
  Task<Result<std::size_t>> run();
  // Counts a tick of the runner. Returns true when a sweep is due.
  bool tick() { return ++ticks_ % kTicks == 0; }
  // Makes a sweep due now, or as soon as the running one has ended.
  void request();
  // Returns when a sweep was requested, or when the last one's deferred copies are to be retried.
  Task<void> until_due();
  // Makes a sweep due unless one is running. The delay of the retries is not reset.
  void wake() { due_.notify_all(); }

  // As StaleCopyStore::allow() and forbid().
  void allow(RaftIndex move) { place_.allow(move); }
  void forbid(RaftIndex move) { place_.forbid(move); }
  // Returns whether the copy that `move` left on this node is still there.
  Task<Result<wire::SweepStatus>> status(MoveRef move);

  SweepStats stats() const { return stats_; }

 private:
  Task<Result<std::size_t>> sweep_all();
  // Returns false if the copy stays for now.
  Task<bool> sweep_one(StaleCopy copy);
  Task<Classification> classify(StaleCopy copy, LocalCopy& seen);
  Task<Classification> classify_by_owner(StaleCopy copy, LocalCopy& seen);
  Task<Classification> confirm_history(StaleCopy copy, const LocalCopy& seen, const Listing& owner,
                                       Classification decision);
  Task<Classification> compare(StaleCopy copy, const LocalCopy& seen, const Listing& owner,
                               Kinship kinship);
  Task<Result<Listing>> ask_owner(StaleCopy copy);
  Task<Classification> confirm_uploads(StaleCopy copy, const LocalCopy& seen,
                                       Classification decision);
  SweepTerms terms(const StaleCopy& copy, Kinship kinship = {}) const;
  Task<Kinship> read_kinship(const StaleCopy& copy, const LocalCopy& seen, const Listing& owner);

  Env& env_;
  const std::string node_id_;
  metastore::Proposer& metastore_;
  transfer::ReadCalls& owners_;
  StaleCopyStore& place_;
  const StoreCheck in_store_;
  std::map<TopicPartition, std::string> logged_;  // the last logged reason for deferring
  SweepStats stats_;
  std::uint64_t ticks_ = 0;
  Event due_{env_};
  bool requested_ = false;
  // The first try after a flip often comes before the new owner has applied it. `last` is above
  // zero while the last sweep left something.
  Doubling<Nanos> retry_after_{.first = std::chrono::milliseconds(50),
                               .max = std::chrono::seconds(30)};
};

}  // namespace narad::moves
