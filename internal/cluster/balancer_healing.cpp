// The step of the Balancer's pass that replaces replicas. healing_rules.h makes the decisions.
#include <limits>
#include <utility>

#include "internal/cluster/balancer.h"
#include "internal/cluster/healing_rules.h"

namespace narad::cluster {
namespace {

// When a partition fits nowhere, the plan asks for the size of the next one.
constexpr int kSizeRounds = 8;
// A partition whose owner does not report its size fits on no disk.
constexpr std::uint64_t kUnreportedSize = std::numeric_limits<std::uint64_t>::max();

}  // namespace

Task<HealingPlan> Balancer::plan_healing_with_sizes(metastore::ViewPtr view) {
  HealingInputs inputs{.replaces_lost = options_.replace_after != Nanos(0),
                       .in_flight_max = options_.planner.in_flight_max};
  view->members.for_each([&](const std::shared_ptr<const metastore::Member>& m) {
    const Nanos silence = leadership_.liveness.heartbeat_age(m->id, env_.clock.mono());
    if (m->status == metastore::MemberStatus::dead && silence >= options_.replace_after)
      inputs.overdue.insert(m->id);
  });
  inputs.free_bytes = with_capacities({}, *view, leadership_.capacities, {}).capacity;
  std::set<std::string> silent;
  for (int round = 1;; ++round) {
    HealingPlan plan = plan_healing(*view, inputs);
    if (plan.sizes_wanted.empty() || round == kSizeRounds) co_return plan;
    for (const TopicPartition& id : plan.sizes_wanted) {
      const Assignment& row = *view->assignment(id.topic, id.partition);
      std::optional<std::uint64_t> size;
      if (!ask_size_) {
        size = 0;
      } else if (!silent.contains(row.owner_node)) {
        size = co_await ask_size_(row.owner_node, id, row.incarnation);
      }
      if (!size) silent.insert(row.owner_node);
      inputs.sizes[id] = size.value_or(kUnreportedSize);
    }
  }
}

Task<void> Balancer::heal_replicas() {
  const HealingPlan plan = co_await plan_healing_with_sizes(consensus_.view());
  healing_ = plan.unfinished;
  if (plan.unplaced == 0) {
    logged_.erase("unplaced replicas");
  } else if (logged_.insert("unplaced replicas").second) {
    NARAD_LOG_WARN(env_.log, "replicas need a replacement, but no other node has room for them",
                   {"partitions", plan.unplaced}, {"first", to_string(plan.first_unplaced)});
  }
  if (plan.changes.empty()) co_return;
  metastore::ChangeReplicas entry;
  for (const ReplicaSetChange& planned : plan.changes) entry.changes.push_back(planned.change);
  metastore::Command command = std::move(entry);
  (void)co_await consensus_.propose(std::move(command));  // the next pass repeats what was refused

  const metastore::ViewPtr view = consensus_.view();
  std::map<std::string, std::vector<TopicPartition>> applied;
  for (const auto& [change, added] : plan.changes) {
    const Assignment* row = view->assignment(change.name, change.partition);
    if (row != nullptr && row->replicas == change.replicas)
      applied[added].push_back({change.name, change.partition});
  }
  for (const auto& [added, partitions] : applied) {
    const std::string first = to_string(partitions.front());
    if (added.empty()) {
      NARAD_LOG_INFO(env_.log, "surplus replicas removed", {"partitions", partitions.size()},
                     {"first", first});
    } else {
      NARAD_LOG_INFO(env_.log, "replacement replicas added", {"node", added},
                     {"partitions", partitions.size()}, {"first", first});
    }
  }
}

}  // namespace narad::cluster
