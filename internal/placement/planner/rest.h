#pragma once
// Decides whether the Balancer may leave out a periodic pass, which reads every partition. Pure.
#include <chrono>
#include <tuple>

#include "internal/cluster/metastore/pass_gate.h"
#include "internal/placement/planner/planner.h"

namespace narad::placement {

// The cluster is at rest while a pass could find nothing to do, however much time has passed and
// whatever the sizes of the partitions are.
class Rest {
 public:
  // `limits` needs only `capacity` and `estimates`; `hold_aborted` is as for with_orders(). Once
  // the cluster is at rest, the partitions are read again only when the metadata changes, and every
  // few minutes.
  bool holds(const metastore::State& state, const PlannerLimits& limits, UnixMillis wall, Nanos now,
             Nanos hold_aborted);

 private:
  using Basis = std::tuple<metastore::Versions, bool>;
  metastore::PassGate<Basis> gate_{std::chrono::minutes(5)};
};

}  // namespace narad::placement
