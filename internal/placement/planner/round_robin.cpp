#include "internal/placement/planner/round_robin.h"

#include <map>
#include <utility>

#include "internal/cluster/metastore/rules/fault_rules.h"
#include "internal/placement/planner/related_topics.h"

namespace narad::placement {
namespace {

using metastore::NewHome;

// Returns the first receiver, from `turn` on, among those with the lowest cost.
const NewHome& next_apart(const std::vector<NewHome>& receivers, std::uint64_t turn,
                          const RelatedNodes& related) {
  const NewHome* best = &receivers[turn % receivers.size()];
  for (std::size_t i = 1; i < receivers.size() && related.cost_of(best->member->id) > 0; ++i) {
    const NewHome& r = receivers[(turn + i) % receivers.size()];
    if (related.cost_of(r.member->id) < related.cost_of(best->member->id)) best = &r;
  }
  return *best;
}

}  // namespace

std::vector<metastore::AssignPartition> assign_unassigned(const metastore::State& state,
                                                          std::size_t max) {
  const std::vector<NewHome> receivers = metastore::new_homes(state);
  const std::vector<NewHome> for_tiered = metastore::with_store(receivers);
  std::vector<metastore::AssignPartition> out;
  if (receivers.empty()) return out;
  std::map<const Assignment*, std::string_view> assigned;  // only looked up, never iterated
  state.topics.for_each([&](const metastore::TopicRowPtr& row) {
    for (std::uint32_t p = 0; p < row->assignments.size() && out.size() < max; ++p) {
      if (!state.needs_home(row->assignments[p])) continue;
      RelatedNodes related;
      for (const RelatedTopic& topic : related_topics(state, *row)) {
        const Assignment& a = topic.row->assignments[p];
        if (const auto at = assigned.find(&a); at != assigned.end()) {
          related.add(at->second, topic);
        } else if (!state.needs_home(a)) {
          related.add(next_owner(a), topic);
        }
      }
      const std::uint64_t turn = state.placed + out.size();
      const NewHome& r = next_apart(
          metastore::needs_store(row->topic, row->assignments[p]) ? for_tiered : receivers, turn,
          related);
      const std::string& disk = r.disks[turn / receivers.size() % r.disks.size()];
      assigned[&row->assignments[p]] = r.member->id;
      out.push_back({row->topic.name, row->topic.incarnation, PartitionId(p), r.member->id, disk});
    }
  });
  return out;
}

}  // namespace narad::placement
