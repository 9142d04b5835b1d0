#include "internal/placement/planner/rest.h"

#include <algorithm>

#include "internal/cluster/metastore/plan_rows.h"
#include "internal/placement/planner/replica_planner.h"
#include "internal/placement/planner/targets.h"

namespace narad::placement {
namespace {

// Whether a timeout, a full disk or measured sizes could cause work without a change to the state.
bool awaits_anything(const metastore::State& state, const PlannerLimits& limits) {
  bool awaits = limits.estimates != nullptr ||
                std::ranges::any_of(limits.capacity, [](const auto& d) { return d.second == 0; });
  state.members.for_each([&](const auto& member) { awaits = awaits || !member->receives(); });
  state.plans.for_each([&](const auto& plan) {
    using enum metastore::PlanState;
    awaits = awaits || plan->state == recording || plan->state == running;
  });
  return awaits;
}

// Plans without capacities, so that a move that only waits for space is found too.
bool has_work(const metastore::State& state, const PlannerLimits& orders) {
  if (!orders.held.empty() || !orders.full.empty() || !orders.settling.empty()) return true;
  if (!moves_under_way(state).empty()) return true;
  const ReplicaPlan replicas = plan_replicas(state, orders, {});
  return replicas.wanted + replicas.unplaced + plan_moves(state, orders).wanted > 0;
}

}  // namespace

bool Rest::holds(const metastore::State& state, const PlannerLimits& limits, UnixMillis wall,
                 Nanos now, Nanos hold_aborted) {
  if (awaits_anything(state, limits)) return false;
  const Basis basis{state.versions, state.moves_paused};
  if (gate_.may_skip(basis, now)) return true;
  if (has_work(state, with_orders({}, state, wall, hold_aborted))) return false;
  gate_.passed(basis, now);
  return true;
}

}  // namespace narad::placement
