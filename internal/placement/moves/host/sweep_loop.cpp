#include "internal/placement/moves/host/sweep_loop.h"

#include "internal/core/model/topics/holders.h"

namespace narad::moves::host {

Task<void> SweepLoop::run(Sweep& sweep, const Runner& runner) {
  for (;;) {
    co_await sweep.until_due();
    // The staging directory of an aborted move may also hold the only copy.
    const RaftIndex emptied = runner.idle() ? emptied_under() : RaftIndex(0);
    const auto left = co_await sweep.run();
    if (!left) {
      // Operator: Usually an owner does not respond. The copies use space until a later sweep.
      NARAD_LOG_WARN(env_.log, "cannot check for stale copies of partitions that other nodes own",
                     {"error", left.error()});
    } else if (left.value() == 0 && emptied != RaftIndex(0)) {
      swept_under_ = emptied;
    }
  }
}

void SweepLoop::tick(Sweep& sweep) const {
  const bool leaves = has_unchecked_copies(emptied_under());
  if (sweep.tick() || leaves) sweep.wake();
}

// Returns the id of this node's drain once the node neither holds nor receives a partition, and 0
// otherwise. That state is stable, because a draining node is assigned nothing.
RaftIndex SweepLoop::emptied_under() const {
  const metastore::ViewPtr view = metastore_.view();
  const metastore::Member* self = view->members.find(node_id_);
  if (self == nullptr || !self->draining) return RaftIndex(0);
  bool has_some = false;
  view->topics.for_each([&](const metastore::TopicRowPtr& row) {
    for (const Assignment& a : row->assignments) {
      has_some = has_some || a.owner_node == node_id_ || a.target_node == node_id_ ||
                 has_replica_on(a, node_id_);
    }
  });
  return has_some ? RaftIndex(0) : self->drain_id;
}

bool SweepLoop::has_unchecked_copies(RaftIndex drain) const {
  return drain != RaftIndex(0) && swept_under_ != drain;
}

}  // namespace narad::moves::host
