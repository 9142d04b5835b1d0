#pragma once
// SweepLoop runs the sweep of stale copies whenever it is due. On a draining node, it also records
// that a sweep has left nothing to check, which the decommission waits for. It stores nothing. Runs
// on the node's loop.
#include <string>
#include <utility>

#include "internal/cluster/metastore/metastore.h"
#include "internal/placement/moves/destination/runner.h"
#include "internal/placement/moves/sweep/sweep.h"

namespace narad::moves::host {

class SweepLoop {
 public:
  // `metastore` must outlive this object.
  SweepLoop(Env& env, std::string node_id, const metastore::Proposer& metastore)
      : env_(env), node_id_(std::move(node_id)), metastore_(metastore) {}

  // Runs until it is cancelled. It needs its own task, so that it blocks no move. Ticks that arrive
  // during a sweep are skipped.
  Task<void> run(Sweep& sweep, const Runner& runner);
  // Call on each tick of the runner.
  void tick(Sweep& sweep) const;
  // Returns wire::DrainStatus::unchecked_copies for that drain (0: none). The caller passes the
  // drain because, after a restart, the node may know of it before its metastore does.
  bool has_unchecked_copies(RaftIndex drain) const;

 private:
  RaftIndex emptied_under() const;

  Env& env_;
  const std::string node_id_;
  const metastore::Proposer& metastore_;
  RaftIndex swept_under_{0};  // the drain under which nothing was left for the sweep
};

}  // namespace narad::moves::host
