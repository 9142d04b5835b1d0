#include "internal/placement/planner/capacity.h"

#include <algorithm>
#include <set>

namespace narad::placement {
namespace {

// When a partition does not fit, the planner tries the next one. This bound keeps it from fetching
// the size of every partition.
constexpr int kRounds = 8;

bool counts(const wire::MemberCapacity& capacity, RaftIndex move) {
  return std::find(capacity.moves.begin(), capacity.moves.end(), move) != capacity.moves.end();
}

// Visits the partitions that are moving to a member whose reported capacity does not include them.
template <class F>
void for_each_uncounted(const metastore::State& state, const Capacities& capacities, F visit) {
  state.topics.for_each([&](const metastore::TopicRowPtr& row) {
    for (std::uint32_t p = 0; p < row->assignments.size(); ++p) {
      const Assignment& a = row->assignments[p];
      if (a.target_node.empty()) continue;
      const auto at = capacities.find(a.target_node);
      if (at == capacities.end() || counts(at->second, a.move_id)) continue;
      visit(TopicPartition{row->topic.name, PartitionId(p)}, a);
    }
  });
}

}  // namespace

PlannerLimits with_capacities(PlannerLimits limits, const metastore::State& state,
                              const Capacities& capacities, const Sizes& sizes) {
  for (const auto& [node, capacity] : capacities) {
    for (const wire::DiskCapacity& d : capacity.disks) {
      limits.capacity[{node, d.disk}] = d.capacity;
      limits.disk_bytes[{node, d.disk}] = d.total;
    }
  }
  limits.sizes = sizes;
  for_each_uncounted(state, capacities, [&](const TopicPartition& tp, const Assignment& a) {
    const auto left = limits.capacity.find({a.target_node, a.target_disk});
    if (left == limits.capacity.end()) return;
    left->second -= std::min(left->second, known_size(limits, tp).value_or(0));
  });
  return limits;
}

std::vector<TopicPartition> sizes_wanted(const metastore::State& state, const MovePlan& plan,
                                         const Capacities& capacities, const Sizes& sizes) {
  std::vector<TopicPartition> wanted;
  const auto want = [&](const TopicPartition& tp) {
    if (!sizes.contains(tp)) wanted.push_back(tp);
  };
  for (const TopicPartition& tp : plan.relief_candidates) want(tp);
  if (!plan.misfits.empty()) want(plan.misfits.front().partition);
  bool copies = false;
  for (const metastore::SetTarget& m : plan.moves) {
    const Assignment* a = state.assignment(m.name, m.partition);
    if (a == nullptr || !a->used || !capacities.contains(m.target_node)) continue;
    copies = true;
    want({m.name, m.partition});
  }
  // The sizes of moves in flight matter only if this plan copies data too.
  if (copies)
    for_each_uncounted(state, capacities, [&](const auto& tp, const Assignment&) { want(tp); });
  return wanted;
}

Task<MovePlan> plan_with_capacities(metastore::ViewPtr view, PlannerLimits limits,
                                    Capacities capacities, AskSize ask, SizeSurvey* survey) {
  Sizes sizes;
  std::set<std::string> silent;
  if (survey != nullptr && !limits.estimates) limits.estimates = survey->recent(*view);
  for (int round = 1;; ++round) {
    MovePlan plan = plan_moves(*view, with_capacities(limits, *view, capacities, sizes));
    if (survey != nullptr && !limits.estimates && plan.wants_estimates && round < kRounds) {
      const std::shared_ptr<const Surveyed> found = co_await survey->take(view);
      limits.estimates = {found, &found->sizes};
      continue;
    }
    if (!ask || round == kRounds) co_return plan;
    const std::vector<TopicPartition> wanted = sizes_wanted(*view, plan, capacities, sizes);
    if (wanted.empty()) co_return plan;
    for (const TopicPartition& tp : wanted) {
      const Assignment& a = *view->assignment(tp.topic, tp.partition);
      std::optional<std::uint64_t> size;
      if (!silent.contains(a.owner_node)) {
        size = co_await ask(a.owner_node, tp, a.incarnation);
        if (!size) silent.insert(a.owner_node);
      }
      sizes[tp] = size ? *size : known_size(limits, tp).value_or(0);
    }
  }
}

}  // namespace narad::placement
