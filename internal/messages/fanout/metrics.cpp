#include "internal/messages/fanout/metrics.h"

#include "pkg/base/text.h"

namespace narad::fanout {

metrics::LabelValues Metrics::labels_of(const CursorSpec& cursor) {
  topics_.insert(cursor.parent.id.topic);
  topics_.insert(cursor.child);
  return {cursor.parent.id.topic, cursor.child};
}

void Metrics::committed(const CursorSpec& cursor, std::uint64_t records) {
  registry_.counter("narad_fanout_committed_total", labels_of(cursor))
      .add(static_cast<double>(records));
}

void Metrics::dropped(const CursorSpec& cursor, std::uint64_t records) {
  registry_.counter("narad_fanout_child_dropped_messages", labels_of(cursor))
      .add(static_cast<double>(records));
}

void Metrics::finished(const Batch& batch) {
  registry_.histogram("narad_fanout_batch_records").observe(static_cast<double>(batch.records()));
  registry_.histogram("narad_fanout_batch_bytes").observe(static_cast<double>(batch.bytes()));
}

void Metrics::reset(const metastore::State& state) {
  registry_.clear("narad_fanout_lag_messages");
  registry_.clear("narad_fanout_due_lag_seconds");
  std::erase_if(topics_, [&](const std::string& topic) {
    if (state.topics.find(topic) != nullptr) return false;
    registry_.remove_series("parent", topic);
    registry_.remove_series("child", topic);
    return true;
  });
}

void Metrics::set_lag(const CursorSpec& cursor, std::uint64_t messages,
                      std::chrono::milliseconds overdue) {
  const TopicPartition& parent = cursor.parent.id;
  const metrics::LabelValues labels{parent.topic, cursor.child, to_string(parent.partition)};
  registry_.gauge("narad_fanout_lag_messages", labels).set(static_cast<double>(messages));
  if (cursor.delay_ms > 0) {
    registry_.gauge("narad_fanout_due_lag_seconds", labels)
        .set(std::chrono::duration<double>(overdue).count());
  }
}

}  // namespace narad::fanout
