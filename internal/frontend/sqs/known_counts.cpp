#include "internal/frontend/sqs/known_counts.h"

#include <algorithm>

namespace narad::sqs {

std::optional<QueueCounts> KnownCounts::count(const metastore::TopicRow& queue,
                                              const std::vector<broker::PartitionStat>& stats,
                                              Nanos now) {
  Queue& known = queues_[queue.topic.incarnation];
  known.name = queue.topic.name;
  std::vector<std::optional<ConsumerProgress>> reported(
      std::max(queue.assignments.size(), stats.size()));
  for (const broker::PartitionStat& stat : stats) {
    if (stat.index.value() < reported.size()) reported[stat.index.value()] = stat.consumers;
  }
  known.partitions.resize(std::max(known.partitions.size(), reported.size()));
  QueueCounts total;
  bool all_reported = true;
  for (std::size_t p = 0; p < reported.size(); ++p) {
    std::optional<ConsumerProgress>& last = known.partitions[p];
    const bool is_complete = reported[p] && reported[p]->complete;
    if (is_complete) last = reported[p];
    const bool is_unused = p < queue.assignments.size() && !queue.assignments[p].used;
    all_reported = all_reported && (is_complete || is_unused);
    const ConsumerProgress counts = last.value_or(reported[p].value_or(ConsumerProgress()));
    const std::uint64_t hidden = counts.in_flight + counts.exhausted;
    total.visible += counts.backlog - std::min(counts.backlog, hidden + counts.delayed);
    total.not_visible += hidden;
    total.delayed += counts.delayed;
  }
  if (all_reported) known.all_reported_at = now;
  const bool is_recent = known.all_reported_at && now - *known.all_reported_at < kEmptyFor;
  return is_recent || total.visible > 0 ? std::optional(total) : std::nullopt;
}

void KnownCounts::note_send(Incarnation queue) {
  if (const auto at = queues_.find(queue); at != queues_.end()) at->second.all_reported_at.reset();
}

void KnownCounts::forget_deleted(const metastore::State& state) {
  if (queues_.size() <= 2 * state.topics.size()) return;
  std::erase_if(queues_, [&](const auto& item) {
    const metastore::TopicRow* row = state.topics.find(item.second.name);
    return row == nullptr || row->topic.incarnation != item.first;
  });
}

}  // namespace narad::sqs
