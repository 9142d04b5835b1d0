// The step of the Balancer's pass that moves replicas. replica_planner.h makes the decisions.
#include <utility>

#include "internal/core/model/topics/replica_moves.h"
#include "internal/placement/balancer/balancer.h"
#include "pkg/base/text.h"

namespace narad::placement {
namespace {

// When a partition fits nowhere, the plan asks for the size of the next one.
constexpr int kSizeRounds = 8;

}  // namespace

Absences Balancer::absences(const metastore::State& state,
                            const HeartbeatAge& heartbeat_age) const {
  Absences found{.replaces_lost = options_.replace_after != Nanos(0)};
  state.members.for_each([&](const std::shared_ptr<const metastore::Member>& m) {
    if (m->status != metastore::MemberStatus::dead) return;
    if (heartbeat_age(m->id) >= options_.replace_after) found.overdue.insert(m->id);
    if (heartbeat_age(m->id) > options_.targets.dead_target_abort_after)
      found.long_dead.insert(m->id);
  });
  return found;
}

Task<ReplicaPlan> Balancer::plan_replica_moves(metastore::ViewPtr view, Absences absent,
                                               Capacities capacities) {
  PlannerLimits limits = with_capacities(
      with_orders(options_.planner, *view, env_.clock.wall_millis(), options_.hold_aborted), *view,
      capacities, {});
  std::set<std::string> silent;
  for (int round = 1;; ++round) {
    ReplicaPlan plan = plan_replicas(*view, limits, absent);
    const bool needs_sizes = plan.wanted > 0 || !plan.misfits.empty();
    if (plan.sizes_wanted.empty() || !needs_sizes || round == kSizeRounds) co_return plan;
    for (const TopicPartition& id : plan.sizes_wanted) {
      const Assignment& row = *view->assignment(id.topic, id.partition);
      std::optional<std::uint64_t> size;
      if (!ask_size_) {
        size = 0;
      } else if (!silent.contains(row.owner_node)) {
        size = co_await ask_size_(row.owner_node, id, row.incarnation);
      }
      if (!size) silent.insert(row.owner_node);
      limits.sizes[id] = size.value_or(row.moving() ? 0 : kUnreportedSize);
    }
  }
}

Task<void> Balancer::move_replicas(RebalanceOutcome& out) {
  const metastore::ViewPtr view = consensus_.view();
  Absences absent = absences(*view, heartbeat_age());
  ReplicaPlan plan = co_await plan_replica_moves(view, std::move(absent), leadership_.capacities);
  out.wanted += plan.wanted;
  misfits_ = std::move(plan.misfits);
  replicas_wait_ = plan.wanted + plan.unplaced + plan.aborts.size() > 0;
  if (plan.unplaced == 0) {
    logged_.erase("unplaced replicas");
  } else if (logged_.insert("unplaced replicas").second) {
    // Operator: Every other member has a replica already, receives no partitions or lacks the
    // space. Start the missing node, add one, or free space.
    NARAD_LOG_WARN(env_.log, "replicas need a replacement, but no other node has room for them",
                   {"partitions", plan.unplaced}, {"first", to_string(plan.first_unplaced)});
  }
  co_await abort_moves(std::move(plan.aborts), out);
  co_await start_moves(std::move(plan.moves), out);
}

}  // namespace narad::placement
