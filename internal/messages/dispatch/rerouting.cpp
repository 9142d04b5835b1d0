// Rerouting: the part of Plan that sends a home's records to a sibling partition when the home
// cannot take them. That happens immediately if the home's owner is known to be dead, and otherwise
// once the home has failed or had no owner for PlanOptions::grace.
//
// A sibling does not deduplicate rerouted records, so one whose outcome is unknown may be committed
// twice. A home that is merely overloaded therefore keeps its records.
#include "internal/messages/dispatch/plan.h"

namespace narad::dispatch {

// Returns whether load explains why the batch did not succeed. A partition with one copy may hang
// for ever, so it gets one more attempt, and only if much was being sent to its node.
bool Plan::is_due_to_load(const Batch& batch, BatchResult result, Nanos now) const {
  const Slot& home = slots_.at(batch.home);
  if (batch.home != batch.to || result == BatchResult::blocked) return false;
  if (result == BatchResult::overloaded && batch.replicated)
    return home.waited(now) < options_.overload_max;
  return !home.failing && !home.overloaded && batch.node_bytes > options_.small_batch_bytes &&
         now - batch.sent_at >= options_.retry;
}

// Reroutes to the next sibling, in circular order, whose owner is alive and not waiting for a
// retry, preferring one with a free lane. Returns true if a batch was sent or the home now waits
// for a lane, capacity or a read; false if there is no such sibling.
bool Plan::reroute(Slot& home, const Route& route, Nanos now, const Routing& routing,
                   Actions& actions) {
  std::uint64_t busy = 0;
  Share* crowded = nullptr;  // a full share that is likely to have capacity soon
  for (std::uint32_t i = 1; i < route.partitions; ++i) {
    const PartitionId partition((home.key.partition.value() + i) % route.partitions);
    if (partition == home.key.partition) continue;
    const Route other =
        routing.route(TopicPartition{home.key.topic, partition}, home.key.incarnation);
    if (!other.topic_known || other.owner != OwnerState::alive) continue;
    if (Share& share = shares_[other.node]; !has_capacity(share)) {
      if (now - share.last_progress < options_.slow_after) crowded = &share;
      continue;
    }
    Slot& to = slot_of(KeyView{home.key.topic, home.key.incarnation, partition});
    const bool failed = to.failing && to.failing->tried == other.assignment_index;
    if (failed && now < to.failing->next_try) continue;
    if (to.lane != 0) {
      if (busy == 0) busy = to.id;
      continue;
    }
    if (!wait_for_message(home)) send(home, to, other, failed, now, actions);
    if (to.lane == 0) remove_if_idle(to, now);
    return true;
  }
  if (busy != 0) {
    slots_.at(busy).lane_waiters.insert(home.id);
  } else if (crowded != nullptr) {
    wait_for_capacity(home, *crowded);
  }
  return busy != 0 || crowded != nullptr;
}

// Like reroute(), but returns false during the grace period. REQUIRES: home.failing is set.
bool Plan::reroute_after_grace(Slot& home, const Route& route, Nanos now, const Routing& routing,
                               Actions& actions) {
  return now >= home.failing->since + options_.grace && reroute(home, route, now, routing, actions);
}

}  // namespace narad::dispatch
