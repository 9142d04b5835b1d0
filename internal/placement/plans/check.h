#pragma once
// Checks a request to execute a plan against the metastore's state, and turns it into the entries
// to record. Pure.
#include <cstdint>
#include <vector>

#include "internal/cluster/metastore/plan_rows.h"
#include "internal/placement/plans/messages.h"

namespace narad::plans {

inline constexpr std::size_t kReplicaChangesMax = 10'000;
// The rule of the problem that too many plans are running.
inline constexpr std::string_view kTooManyPlans = "too_many_plans";

struct CheckedPlan {
  PlanCheck check;
  std::uint64_t fingerprint = 0;
  // The replica changes that are not in effect yet.
  std::vector<ReplicaChange> to_create;
  std::vector<ReplicaChange> to_detach;
  std::vector<FactorChange> to_set;
  // Complete only if there is no problem and nothing to create.
  std::vector<metastore::PlanEntry> entries;
  // Every partition is in place, has the requested pin, and is in no running plan.
  bool settled = true;
};
// An entry whose partition is in place or on its way is valid whatever the state of its node.
CheckedPlan check_plan(const metastore::State& state, const PlanRequest& request);

// Returns a hash of the entries that does not depend on their order.
std::uint64_t fingerprint_of(const std::vector<Placement>& entries);

// Returns the entry as the metastore stores it, with the disk's id in place of its path.
// `assignment` is the partition's, or null if it does not exist. `factor` is the one that its topic
// is about to get, or 0.
metastore::PlanEntry entry_of(const metastore::State& state, const Placement& placement,
                              const Assignment* assignment, std::uint64_t factor = 0);

// Returns the plan that a request repeats, or null. That is the plan with its request id, or else a
// running plan with the same entries, none of which has been dropped or replaced.
const metastore::PlanRow* repeated_plan(const metastore::State& state, std::uint64_t request_id,
                                        const CheckedPlan& checked);

}  // namespace narad::plans
