#pragma once
// What the metastore's state says about plans: their progress, the state of each entry, the way
// back, and the layout from which plans are generated. Pure. Each function takes time in proportion
// to the number of entries or partitions, so callers run it off the event loop.
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "internal/cluster/metastore/plan_rows.h"
#include "internal/placement/plans/messages.h"

namespace narad::plans {

using UsageByNode = std::map<std::string, NodeUsage>;
// `usage` is null if sizes were not requested. Layout::max_in_flight is left for the caller.
Layout current_layout(const metastore::State& state, const UsageByNode* usage);

// Returns a plan that has started. Errors: not_found.
Result<const metastore::PlanRow*> started_plan(const metastore::State& state, RaftIndex id);

PlanSummary summary_of(const metastore::State& state, const metastore::PlanRow& plan);
// Returns the plans that have started, newest first.
std::vector<PlanSummary> summaries_of(const metastore::State& state);

// Compares the entries with the state. They need not have been executed, or be valid.
Verification verify_entries(const metastore::State& state, const std::vector<Placement>& entries);
// The same for the entries of a recorded plan. Errors: not_found; conflict if they were forgotten.
Result<Verification> verify_plan(const metastore::State& state, RaftIndex id);

// Returns the plan that puts the partitions of plan `id` back where they were, with the pins that
// they had. If the same entries were executed several times, it goes back to before the run that
// moved each partition. Errors: as for verify_plan().
Result<PlanRequest> revert_of(const metastore::State& state, RaftIndex id);

// By running plan, the indexes of some of its open entries.
using OpenEntries = std::map<RaftIndex, std::vector<std::uint32_t>>;
// Returns the open entries that have the partition and the destination of one of `entries`.
OpenEntries open_entries_like(const metastore::State& state, const std::vector<Placement>& entries);

// Adds to `out` what a cancellation has done to a plan between two states. `why` is the reason that
// it gave, and must name the plan.
void add_cancelled(const metastore::State& before, const metastore::State& after, RaftIndex id,
                   std::string_view why, Cancelled& out);

// Returns whether the entry is moving or queued, so that it can become done by itself.
bool is_on_its_way(const EntryStatus& entry);

}  // namespace narad::plans
