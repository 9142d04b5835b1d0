#pragma once
// Disk capacity for the rebalance planner, so that it does not send a partition to a disk that is
// too full for it. Members report their free space in heartbeats, and owners are asked for the
// sizes of the partitions that a plan would move. Pure, except for plan_with_capacities(), which
// alternates between planning and fetching sizes.
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "internal/core/wire/member_messages.h"
#include "internal/placement/planner/planner.h"
#include "internal/placement/planner/size_survey.h"
#include "pkg/async/task.h"

namespace narad::placement {

using Capacities = std::map<std::string, wire::MemberCapacity>;  // by node, as last reported
using Sizes = std::map<TopicPartition, std::uint64_t>;           // bytes, where known

// Returns `limits` with the free space that each disk will have once its incoming moves have
// finished. Moves that the member has already subtracted are not subtracted again.
PlannerLimits with_capacities(PlannerLimits limits, const metastore::State& state,
                              const Capacities& capacities, const Sizes& sizes);

// Returns the partitions whose sizes the plan depends on and that are not in `sizes` yet: those
// that it moves, those that could relieve a full disk, and those already moving to a disk whose
// reported free space does not include them.
std::vector<TopicPartition> sizes_wanted(const metastore::State& state, const MovePlan& plan,
                                         const Capacities& capacities, const Sizes& sizes);

// Asks the owner for a partition's size in bytes. Returns nullopt if there is no prompt response.
using AskSize = std::function<Task<std::optional<std::uint64_t>>(
    std::string owner, TopicPartition partition, Incarnation incarnation)>;

// Plans, fetches the missing sizes and plans again, for a bounded number of rounds. A member that
// reports no capacity is assumed to have enough, and a partition of unknown size to be small. That
// is safe because the destination rejects a move that does not fit (metastore::kTargetFull).
// `survey`, which may be null and outlives the task, gives the estimates if `limits` has none.
Task<MovePlan> plan_with_capacities(metastore::ViewPtr view, PlannerLimits limits,
                                    Capacities capacities, AskSize ask,
                                    SizeSurvey* survey = nullptr);

}  // namespace narad::placement
