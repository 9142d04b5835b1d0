#include "internal/operations/monitor/consumer_metrics.h"

#include "internal/operations/monitor/gauge_values.h"

namespace narad::monitor {

void ConsumerMetrics::publish(const metastore::State& state,
                              std::map<Incarnation, std::size_t> counts) {
  if (topics_version_ == state.versions.topics && counts == counts_) return;
  topics_version_ = state.versions.topics;
  counts_ = std::move(counts);
  for (const char* name : {"narad_consumers", "narad_topic_paused", "narad_topic_role"})
    registry_.clear(name);
  state.topics.for_each([&](const metastore::TopicRowPtr& row) {
    const Topic& topic = row->topic;
    if (const auto count = counts_.find(topic.incarnation); count != counts_.end())
      registry_.gauge("narad_consumers", {topic.name}).set(d(count->second));
    if (topic.paused) registry_.gauge("narad_topic_paused", {topic.name}).set(1);
    if (!topic.children.empty()) registry_.gauge("narad_topic_role", {topic.name, "parent"}).set(1);
    if (topic.replica) registry_.gauge("narad_topic_role", {topic.name, "replica"}).set(1);
    if (topic.dead_letter_incarnation != Incarnation(0))
      registry_.gauge("narad_topic_role", {topic.dead_letter_topic, "dead_letter"}).set(1);
  });
}

}  // namespace narad::monitor
