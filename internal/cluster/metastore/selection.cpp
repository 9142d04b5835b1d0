#include "internal/cluster/metastore/selection.h"

namespace narad::metastore {

void Selection::for_each(const State& state, const Visit& visit) {
  bool changed = false;
  tested_.diff(state.topics, [&](const TopicRow* before, const TopicRow* now) {
    changed = true;
    if (before != nullptr) selected_.erase(before->key());
    if (now == nullptr) return;
    Selected found{now, {}};
    for (std::uint32_t p = 0; p < now->assignments.size(); ++p) {
      if (test_(now->topic, now->assignments[p])) found.partitions.emplace_back(p);
    }
    if (!found.partitions.empty()) selected_.emplace(now->key(), std::move(found));
  });
  if (changed) tested_ = state.topics;
  for (const auto& [name, topic] : selected_) {
    for (const PartitionId p : topic.partitions) {
      visit(*topic.row, p, topic.row->assignments[p.value()]);
    }
  }
}

}  // namespace narad::metastore
