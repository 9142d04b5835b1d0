#include "internal/operations/monitor/node_metrics.h"

#include <algorithm>
#include <utility>

#include "internal/messages/backlog/backlog_tracker.h"
#include "internal/operations/monitor/gauge_values.h"
#include "internal/storage/deduplication/deduplicator.h"
#include "pkg/base/text.h"

namespace narad::monitor {
namespace {

using backlog::PartitionBacklog;

struct GaugeSeries {
  std::string_view name;
  double (*value)(const PartitionBacklog&);
};
constexpr GaugeSeries kGauges[] = {
    GaugeSeries{"narad_partition_size_bytes",
                [](const PartitionBacklog& b) { return d(b.figures.size_bytes); }},
    GaugeSeries{"narad_segments", [](const PartitionBacklog& b) { return d(b.figures.segments); }},
    GaugeSeries{"narad_consumer_lag_messages",
                [](const PartitionBacklog& b) { return d(b.figures.lag); }},
    GaugeSeries{"narad_consumer_dropped_messages",
                [](const PartitionBacklog& b) { return d(b.figures.dropped); }},
    GaugeSeries{"narad_inflight_size",
                [](const PartitionBacklog& b) { return d(b.figures.in_flight); }},
    GaugeSeries{"narad_acked_ahead_size",
                [](const PartitionBacklog& b) { return d(b.figures.acked_ahead); }},
    GaugeSeries{"narad_oldest_unconsumed_message_age_seconds",
                [](const PartitionBacklog& b) { return d(b.oldest_age_ms) / 1000; }},
};

// The statistics of an open partition.
struct Counted {
  seglog::LogStats log;
  delivery::DeliveryStats consumers;
  std::uint64_t duplicates = 0;
};
enum class By : std::uint8_t { partition, topic };
struct CounterSeries {
  std::string_view name;
  By labels;
  std::uint64_t (*value)(const Counted&);
};
constexpr CounterSeries kCounters[] = {
    CounterSeries{"narad_storage_flush_bytes_total", By::partition,
                  [](const Counted& c) { return c.log.frame_bytes; }},
    CounterSeries{"narad_messages_produced_total", By::partition,
                  [](const Counted& c) { return c.log.records; }},
    CounterSeries{"narad_bytes_produced_total", By::partition,
                  [](const Counted& c) { return c.log.record_bytes; }},
    CounterSeries{"narad_messages_consumed_total", By::partition,
                  [](const Counted& c) { return c.consumers.delivered_total; }},
    CounterSeries{"narad_bytes_consumed_total", By::partition,
                  [](const Counted& c) { return c.consumers.delivered_bytes_total; }},
    CounterSeries{"narad_consumer_corrupt_skipped_total", By::partition,
                  [](const Counted& c) { return c.consumers.corrupt_skipped_total; }},
    CounterSeries{"narad_consumer_expired_messages_total", By::topic,
                  [](const Counted& c) { return c.consumers.dropped_total; }},
    CounterSeries{"narad_consume_state_unreadable_total", By::partition,
                  [](const Counted& c) { return c.consumers.state_unreadable_total; }},
    CounterSeries{"narad_origin_dropped_total", By::partition,
                  [](const Counted& c) { return c.log.origins_dropped; }},
    CounterSeries{"narad_ack_extended_total", By::topic,
                  [](const Counted& c) { return c.consumers.extended_total; }},
    CounterSeries{"narad_messages_settled_total", By::topic,
                  [](const Counted& c) { return c.consumers.settled_total(); }},
    CounterSeries{"narad_nack_total", By::topic,
                  [](const Counted& c) { return c.consumers.nacked_total; }},
    CounterSeries{"narad_messages_deduplicated_total", By::topic,
                  [](const Counted& c) { return c.duplicates; }},
};

}  // namespace

metrics::LabelValues NodeMetrics::labels_of(const TopicPartition& id) {
  if (partitions_.try_emplace(id).second) {
    topics_.try_emplace(id.topic);
    unchecked_.insert(id.topic);
  }
  return {id.topic, to_string(id.partition)};
}

NodeMetrics::TopicCells& NodeMetrics::cells_of(const std::string& topic) {
  const auto [at, added] = topics_.try_emplace(topic);
  if (added) unchecked_.insert(topic);
  return at->second;
}

void NodeMetrics::closed(const storage::OpenPartition& partition) {
  add_totals(partition);
  totals_.erase(partition.opening);
}

metrics::Counter& NodeMetrics::losses(DataLoss kind) {
  static constexpr std::array kKinds{"partition_log", "ingress_wal", "restore"};
  return registry_.counter("narad_data_loss_events_total",
                           {kKinds[static_cast<std::size_t>(kind)]});
}

void NodeMetrics::wal_written(Nanos took) {
  registry_.histogram("narad_ingress_append_duration_seconds").observe(seconds(took));
}

void NodeMetrics::consumed(const std::string& topic, broker::ConsumeEnd end, Nanos took) {
  static constexpr std::array kOutcomes{"hit", "no_wait", "timeout", "cancelled"};
  const auto i = static_cast<std::size_t>(end);
  TopicCells& cells = cells_of(topic);
  if (cells.waits[i] == nullptr) {
    cells.waits[i] = &registry_.histogram("narad_consume_wait_seconds", {topic, kOutcomes[i]});
    cells.empty = &registry_.counter("narad_consume_empty_total", {topic});
  }
  cells.waits[i]->observe(seconds(took));
  if (end != broker::ConsumeEnd::hit) cells.empty->add();
}

void NodeMetrics::timed(const TopicPartition& id, DiskWork work, Nanos took) {
  metrics::LabelValues labels = labels_of(id);
  if (work == DiskWork::write) {
    registry_.histogram("narad_storage_flush_duration_seconds", labels).observe(seconds(took));
  } else if (work == DiskWork::sync) {
    registry_.histogram("narad_storage_fsync_duration_seconds", labels).observe(seconds(took));
  } else {
    labels.emplace_back(work == DiskWork::hwm ? "ok" : "error");
    registry_.histogram("narad_storage_high_watermark_persist_duration_seconds", labels)
        .observe(seconds(took));
  }
}

void NodeMetrics::slow_disk(const std::string& path, Nanos slow_for) {
  registry_.gauge("narad_disk_slow_seconds", {path}).set(seconds(slow_for));
}

void NodeMetrics::retained(const TopicPartition& id, const seglog::RetentionOutcome& outcome,
                           Nanos took) {
  metrics::LabelValues labels = labels_of(id);
  registry_.histogram("narad_storage_retention_run_duration_seconds", labels)
      .observe(seconds(took));
  if (outcome.segments == 0) return;
  labels.emplace_back(outcome.uploaded ? "uploaded" : outcome.freed ? "acked" : "age");
  registry_.counter("narad_storage_retention_bytes_deleted_total", labels).add(d(outcome.bytes));
  registry_.counter("narad_storage_retention_messages_deleted_total", labels)
      .add(d(outcome.records));
}

void NodeMetrics::raft_stored(Nanos took) {
  registry_.histogram("narad_raft_append_duration_seconds").observe(seconds(took));
}

void NodeMetrics::became_ready(Nanos since_start) {
  registry_.gauge("narad_boot_duration_seconds").set(seconds(since_start));
}

void NodeMetrics::idle_closed(std::size_t partitions) {
  registry_.counter("narad_idle_logs_evicted_total").add(d(partitions));
}

void NodeMetrics::disks_missing(std::size_t disks) {
  registry_.gauge("narad_disks_missing").set(d(disks));
}

void NodeMetrics::disk_faults(const storage::Partitions& partitions) {
  registry_.clear("narad_disk_fault");
  for (const datadir::Disk& disk : partitions.data().disks()) {
    const std::string_view fault = disk.missing.empty() ? partitions.health().fault(disk.id) : "";
    if (!fault.empty()) registry_.gauge("narad_disk_fault", {disk.path, std::string(fault)}).set(1);
  }
}

void NodeMetrics::data_missing(std::size_t partitions) {
  registry_.gauge("narad_partitions_data_missing").set(d(partitions));
}

void NodeMetrics::reserve_held(std::uint64_t bytes) {
  registry_.gauge("narad_disk_reserve_bytes").set(d(bytes));
}

void NodeMetrics::publish(const metastore::State& state, const storage::Partitions& partitions,
                          const backlog::BacklogTracker& backlog, bool has_leader) {
  const std::string& self = partitions.data().identity().node_id;
  publish_totals(partitions);
  std::vector<const metastore::TopicRow*> changed;
  published_.diff(state.topics, [&](const auto* before, const auto* now) {
    unchecked_.emplace((now != nullptr ? now : before)->key());
    if (now != nullptr) changed.push_back(now);
  });
  published_ = state.topics;
  if (std::exchange(has_leader_, has_leader) != has_leader) {
    changed.clear();
    decltype(published_)().diff(state.topics,
                                [&](const auto*, const auto* now) { changed.push_back(now); });
  }
  remove_departed(state, self);
  for (const metastore::TopicRow* topic : changed) publish_unused(*topic, self);
  publish_used(state, self, backlog);
  registry_.gauge("narad_topics_total").set(d(state.topics.size()));
}

// The gauges of an unused partition are 0 until its assignment changes.
void NodeMetrics::publish_unused(const metastore::TopicRow& topic, const std::string& self) {
  for (std::uint32_t p = 0; p < topic.assignments.size(); ++p) {
    const Assignment& row = topic.assignments[p];
    if (row.used || row.owner_node != self) continue;
    const bool is_known = is_current(topic.topic) && !storage::is_being_rebuilt(row);
    publish_gauges({topic.topic.name, PartitionId(p)},
                   is_known ? std::optional(PartitionBacklog{}) : std::nullopt);
  }
  publish_sums(topic, self, TopicSums{});
}

void NodeMetrics::publish_used(const metastore::State& state, const std::string& self,
                               const backlog::BacklogTracker& backlog) {
  std::vector<std::pair<const metastore::TopicRow*, std::optional<TopicSums>>> sums;
  used_.for_each(state, [&](const auto& topic, PartitionId p, const Assignment& row) {
    if (row.owner_node != self) return;
    const TopicPartition id{topic.topic.name, p};
    const std::optional<PartitionBacklog> found =
        is_current(topic.topic) ? backlog.find(id, row) : std::nullopt;
    publish_gauges(id, found);
    if (sums.empty() || sums.back().first != &topic) sums.emplace_back(&topic, TopicSums{});
    std::optional<TopicSums>& known = sums.back().second;
    if (!found) known.reset();
    if (!known) return;
    TopicSums& sum = *known;
    sum.bytes += found->figures.size_bytes;
    sum.finished_bytes += found->figures.finished_bytes;
    sum.ready += found->ready();
    sum.leased += found->figures.in_flight;
    sum.delayed += found->figures.delayed;
    sum.stored_for_ms = std::max(sum.stored_for_ms, found->stored_for_ms);
  });
  for (const auto& [topic, sum] : sums) publish_sums(*topic, self, sum);
}

// The topic has the series if this node owns some of its partitions, and knows the figures of all
// those. A sum over a part of them would pass for the whole.
void NodeMetrics::publish_sums(const metastore::TopicRow& topic, const std::string& self,
                               std::optional<TopicSums> of_used) {
  const auto is_own = [&](const Assignment& a) { return a.owner_node == self; };
  const auto is_rebuilt = [&](const Assignment& a) {
    return is_own(a) && !a.used && storage::is_being_rebuilt(a);
  };
  const bool known = of_used && is_current(topic.topic) &&
                     std::ranges::any_of(topic.assignments, is_own) &&
                     std::ranges::none_of(topic.assignments, is_rebuilt);
  const TopicSums sums = of_used.value_or(TopicSums{});
  const auto retention_ms = static_cast<double>(topic.topic.retention_ms);
  using Series = std::pair<std::string_view, double>;
  const Series gauges[] = {Series{"narad_topic_bytes", d(sums.bytes)},
                           Series{"narad_topic_finished_bytes", d(sums.finished_bytes)},
                           Series{"narad_ready_messages", d(sums.ready)},
                           Series{"narad_leased_messages", d(sums.leased)},
                           Series{"narad_delayed_messages", d(sums.delayed)},
                           Series{"narad_retention_used_ratio",
                                  retention_ms > 0 ? d(sums.stored_for_ms) / retention_ms : 0}};
  const metrics::LabelValues labels{topic.topic.name};
  for (const auto& [name, value] : gauges) {
    if (known) {
      registry_.gauge(name, labels).set(value);
    } else {
      registry_.remove(name, labels);
    }
  }
}

void NodeMetrics::publish_totals(const storage::Partitions& partitions) {
  const auto open = partitions.open_now();
  std::uint64_t latched = 0, unscanned = 0;
  for (const auto& partition : open) {
    if (partition->log->latched()) ++latched;
    add_totals(*partition);
    unscanned += partition->delivery->stats().unscanned;
  }
  registry_.gauge("narad_fair_unscanned_messages").set(d(unscanned));
  registry_.gauge("narad_fair_memory_bytes").set(d(partitions.fair_memory().used));
  registry_.gauge("narad_fair_memory_limit_bytes").set(d(partitions.fair_memory().limit));
  registry_.gauge("narad_partitions_total").set(d(open.size()));
  registry_.gauge("narad_open_partition_logs").set(d(open.size()));
  registry_.gauge("narad_partitions_latched").set(d(latched));
  registry_.gauge("narad_ordering_copied_ids_bytes").set(d(partitions.copied_id_memory().used));
  for (const auto& [use, memory] :
       {std::pair("ids", partitions.id_memory()), std::pair("keys", partitions.key_memory())}) {
    registry_.gauge("narad_ordering_memory_bytes", {use}).set(d(memory.used));
    registry_.gauge("narad_ordering_memory_limit_bytes", {use}).set(d(memory.limit));
  }
}

void NodeMetrics::add_totals(const storage::OpenPartition& partition) {
  static_assert(std::size(kCounters) == Totals().size());
  const Counted counted{partition.log->stats().log, partition.delivery->stats(),
                        partition.deduplicator ? partition.deduplicator->duplicates() : 0};
  Totals& totals = totals_[partition.opening];
  for (std::size_t i = 0; i < totals.size(); ++i) {
    const std::uint64_t now = kCounters[i].value(counted);
    const std::uint64_t last = std::exchange(totals[i], now);
    if (now <= last) continue;
    if (kCounters[i].labels == By::topic) {
      cells_of(partition.id.topic);
      registry_.counter(kCounters[i].name, {partition.id.topic}).add(d(now - last));
    } else {
      registry_.counter(kCounters[i].name, labels_of(partition.id)).add(d(now - last));
    }
  }
}

void NodeMetrics::publish_gauges(const TopicPartition& id,
                                 const std::optional<PartitionBacklog>& backlog) {
  static_assert(std::size(kGauges) == Gauges().size());
  std::optional<Gauges> now;
  if (backlog) {
    now.emplace();
    for (std::size_t i = 0; i < now->size(); ++i) (*now)[i] = kGauges[i].value(*backlog);
  }
  std::optional<Gauges>& last = partitions_[id];
  if (now == last) return;
  const metrics::LabelValues labels = labels_of(id);
  for (std::size_t i = 0; i < std::size(kGauges); ++i) {
    if (!now) {
      registry_.remove(kGauges[i].name, labels);
    } else if (!last || (*last)[i] != (*now)[i]) {
      registry_.gauge(kGauges[i].name, labels).set((*now)[i]);
    }
  }
  last = now;
}

void NodeMetrics::remove_departed(const metastore::State& state, const std::string& self) {
  for (const std::string& topic : std::exchange(unchecked_, {})) {
    auto at = partitions_.lower_bound({topic, PartitionId(0)});
    while (at != partitions_.end() && at->first.topic == topic) {
      const Assignment* row = state.assignment(topic, at->first.partition);
      if (row != nullptr && row->owner_node == self) {
        ++at;
        continue;
      }
      // A count of lost messages stays until its topic is deleted, so that a scrape can find it.
      registry_.remove_leading({"topic", "partition"}, {topic, to_string(at->first.partition)},
                               "narad_consumer_corrupt_skipped_total");
      at = partitions_.erase(at);
    }
    if (state.topics.contains(topic)) continue;
    topics_.erase(topic);
    registry_.remove_leading({"topic"}, {topic});
  }
  // Other parts of the node add series too, even for a topic that lived between two calls.
  if (std::exchange(swept_topics_, state.versions.topics) == state.versions.topics) return;
  registry_.remove_unless("topic", [&](const auto& name) { return state.topics.contains(name); });
}

broker::PossibleDuplicates::Observer duplicate_counter(metrics::Registry& registry) {
  using Causes = broker::PossibleDuplicates;
  const auto count = [&registry](std::string_view cause, std::uint64_t records) {
    registry.counter("narad_possible_duplicates_total", {std::string(cause)})
        .add(static_cast<double>(records));
  };
  for (const std::string_view cause : {Causes::kMirror, Causes::kReroute, Causes::kRetry})
    count(cause, 0);
  return count;
}

}  // namespace narad::monitor
