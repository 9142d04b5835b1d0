#pragma once
// Reconciler compares a partition with the store, once in each process, because the node or the
// whole cluster may have been restored from a backup. If the store has later records of the same
// history, the partition continues after them. Records of another history are recorded as a fork.
// A copy of the cluster may also have uploaded offsets that the partition has passed since. So
// after a claim of the store, every object outside the chain is compared too. Missing objects that
// the store proves to have been freed are left out of the log. Owned by the Context; runs on the
// node's loop.
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "internal/storage/partition_log/remote_records.h"
#include "internal/storage/tiering/place.h"
#include "pkg/async/event.h"

namespace narad::tiering {

struct Context;

class Reconciler {
 public:
  struct Progress {
    explicit Progress(Env& env) : running(env) {}
    bool done = false;
    std::uint64_t claim = 0;  // StoreWriter::excused when it was done
    Appending appending = Appending::undecided;
    Mutex running;
  };
  Reconciler(Env& env, Context& context) : context_(context), decided_(env) {}

  // Nothing of the partition may be uploaded or deleted by its owner before this is true.
  bool is_done(const Place& place);
  std::shared_ptr<Progress> progress_of(const Place& place);
  // REQUIRES: this node owns the partition.
  Task<Result<void>> reconcile(Place place);
  // Implements RemoteRecords::decide_appending().
  Task<void> decide_appending(Place place);
  // Forgets the partitions that have been deleted.
  void forget_gone();

 private:
  struct Known {
    Incarnation incarnation{0};
    RaftIndex reset_id{0};
    std::shared_ptr<Progress> progress;
  };
  Task<Result<void>> compare(Place place, std::shared_ptr<Progress> progress, bool all);
  Task<void> reconcile_for_commit(Place place);
  void decide(Progress& progress, Appending appending);

  Context& context_;
  std::map<TopicPartition, Known> known_;
  // StoreWriter::excused at the first comparison, which tells the history that this node is of.
  std::optional<std::uint64_t> first_claim_;
  Event decided_;
};

}  // namespace narad::tiering
