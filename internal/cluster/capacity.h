#pragma once
// What the planner is told of disks and of the partitions that are to go there (trap 66): members
// say with their heartbeats how much their disks have room for, and owners are asked how large the
// partitions are that a plan would move. Pure but for plan_with_capacities(), which asks and plans
// again until it knows enough of what it plans.
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/planner.h"
#include "internal/wire/member_messages.h"
#include "pkg/async/task.h"

namespace narad::cluster {

using Capacities = std::map<std::string, wire::MemberCapacity>;  // by node, as it said last
using Sizes = std::map<TopicPartition, std::uint64_t>;           // bytes, as far as they are known

// The limits with the room that is left on each disk once everything that is on its way there has
// arrived. What a member has counted itself is not taken off twice.
PlannerLimits with_capacities(PlannerLimits limits, const metastore::State& state,
                              const Capacities& capacities, const Sizes& sizes);

// Partitions whose size that plan rests on and nobody has asked for: those that it moves, and those
// that are on their way to a disk without being counted there.
std::vector<TopicPartition> sizes_wanted(const metastore::State& state, const MovePlan& plan,
                                         const Capacities& capacities, const Sizes& sizes);

// How many bytes the partition takes at its owner; nothing if it does not say so soon.
using AskSize = std::function<Task<std::optional<std::uint64_t>>(
    std::string owner, TopicPartition partition, Incarnation incarnation)>;

// Who does not answer counts as having room, and a partition of unknown size as small: the
// destination turns away what does not fit (metastore::kTargetFull).
Task<MovePlan> plan_with_capacities(metastore::ViewPtr view, PlannerLimits limits,
                                    Capacities capacities, AskSize ask);

}  // namespace narad::cluster
