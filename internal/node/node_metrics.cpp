#include "internal/node/node_metrics.h"

#include <algorithm>
#include <set>

#include "pkg/base/text.h"

namespace narad::node {
namespace {

double d(std::uint64_t n) { return static_cast<double>(n); }
double seconds(Nanos span) { return std::chrono::duration<double>(span).count(); }

// Returns the commit time of the first readable record at or above `from`, or nullopt if unknown.
Task<std::optional<UnixMillis>> committed_at(std::shared_ptr<Partition> log, Offset from) {
  constexpr int kLostRangesMax = 8;
  for (int i = 0; i < kLostRangesMax; ++i) {
    const auto read = co_await log->read(from, 1, 1);
    if (!read) break;
    if (!read.value().records.empty()) co_return read.value().records.front().commit_time;
    from = read.value().next;
  }
  co_return std::nullopt;
}

// Returns the size of the files at and below `path`, without temporary files and the reserve. Files
// that vanish meanwhile or are not accessible (lost+found) count as 0.
std::uint64_t bytes_below(FileSystem& fs, const std::string& path, int depth_max) {
  const auto stat = fs.stat(path);
  if (!stat || path.ends_with("/.reserve") || path.ends_with("/@reserve")) return 0;
  if (!stat.value().is_directory) return path.ends_with(".tmp") ? 0 : stat.value().size;
  const auto names = fs.list(path);
  if (!names || depth_max == 0) return 0;
  std::uint64_t bytes = 0;
  for (const std::string& name : names.value()) {
    bytes += bytes_below(fs, join_path(path, name), depth_max - 1);
  }
  return bytes;
}

// The statistics that are published for each open partition.
struct Counted {
  seglog::LogStats log;
  delivery::DeliveryStats consumers;
};
enum class Kind : std::uint8_t { gauge, total, total_of_topic, total_at_cap };
struct Series {
  std::string_view family;
  Kind kind;
  std::uint64_t (*figure)(const Counted&);
};
constexpr Series kOfPartitions[] = {
    Series{"narad_partition_size_bytes", Kind::gauge, [](const Counted& c) { return c.log.bytes; }},
    Series{"narad_segments", Kind::gauge, [](const Counted& c) { return c.log.segments; }},
    Series{"narad_consumer_lag_messages", Kind::gauge,
           [](const Counted& c) { return c.consumers.lag; }},
    Series{"narad_consumer_dropped_messages", Kind::gauge,
           [](const Counted& c) { return c.consumers.dropped; }},
    Series{"narad_inflight_size", Kind::gauge,
           [](const Counted& c) { return c.consumers.in_flight; }},
    Series{"narad_acked_ahead_size", Kind::gauge,
           [](const Counted& c) { return c.consumers.acked_ahead; }},
    Series{"narad_storage_flush_bytes_total", Kind::total,
           [](const Counted& c) { return c.log.frame_bytes; }},
    Series{"narad_messages_produced_total", Kind::total,
           [](const Counted& c) { return c.log.records; }},
    Series{"narad_bytes_produced_total", Kind::total,
           [](const Counted& c) { return c.log.record_bytes; }},
    Series{"narad_messages_consumed_total", Kind::total,
           [](const Counted& c) { return c.consumers.delivered_total; }},
    Series{"narad_bytes_consumed_total", Kind::total,
           [](const Counted& c) { return c.consumers.delivered_bytes_total; }},
    Series{"narad_consumer_corrupt_skipped_total", Kind::total,
           [](const Counted& c) { return c.consumers.corrupt_skipped_total; }},
    Series{"narad_consume_state_unreadable_total", Kind::total,
           [](const Counted& c) { return c.consumers.state_unreadable_total; }},
    Series{"narad_origin_dropped_total", Kind::total,
           [](const Counted& c) { return c.log.origins_dropped; }},
    Series{"narad_ack_extended_total", Kind::total_of_topic,
           [](const Counted& c) { return c.consumers.extended_total; }},
    Series{"narad_nack_total", Kind::total_of_topic,
           [](const Counted& c) { return c.consumers.nacked_total; }},
    Series{"narad_ack_rejected_total", Kind::total_at_cap,
           [](const Counted& c) { return c.consumers.ack_rejected_total; }},
};

}  // namespace

metrics::LabelValues NodeMetrics::labels_of(const TopicPartition& id) {
  topics_.try_emplace(id.topic);
  return {id.topic, to_string(id.partition)};
}

void NodeMetrics::consumed(const std::string& topic, broker::ConsumeEnd end, Nanos took) {
  static constexpr std::array kOutcomes{"hit", "no_wait", "timeout", "cancelled"};
  const auto i = static_cast<std::size_t>(end);
  TopicCells& cells = topics_[topic];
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

void NodeMetrics::retained(const TopicPartition& id, const seglog::RetentionOutcome& outcome,
                           Nanos took) {
  metrics::LabelValues labels = labels_of(id);
  registry_.histogram("narad_storage_retention_run_duration_seconds", labels)
      .observe(seconds(took));
  if (outcome.segments == 0) return;
  labels.emplace_back("age");
  registry_.counter("narad_storage_retention_bytes_deleted_total", labels).add(d(outcome.bytes));
  registry_.counter("narad_storage_retention_messages_deleted_total", labels)
      .add(d(outcome.records));
}

void NodeMetrics::raft_stored(Nanos took) {
  registry_.histogram("narad_raft_append_duration_seconds").observe(seconds(took));
}

void NodeMetrics::publish_raft(const raftnode::Status& status) {
  registry_.gauge("narad_raft_term").set(d(status.term.value()));
  registry_.gauge("narad_raft_commit_index").set(d(status.commit.value()));
  registry_.gauge("narad_raft_applied_index").set(d(status.applied.value()));
  registry_.gauge("narad_raft_has_leader").set(status.leader_node.empty() ? 0 : 1);
  registry_.counter("narad_raft_leader_changes_total").set_total(d(status.leader_changes));
}

Task<void> NodeMetrics::publish_ages(Env& env, const storage::Partitions& partitions) {
  const auto open = partitions.open_now();
  std::map<std::uint64_t, OldestUnacked> oldest;
  for (const auto& p : open) {
    if (partitions.find_open(p->id) != p) continue;
    const Offset first = std::max(p->delivery->stats().frontier, p->log->oldest());
    if (first >= p->log->hwm()) continue;
    // Keep the last value if the read fails: a bad disk must not clear an alert.
    if (const auto known = oldest_.find(p->opening); known != oldest_.end()) {
      oldest.insert(*known);
      if (known->second.offset == first) continue;
    }
    const auto committed = co_await committed_at(p->log, first);
    if (committed) oldest[p->opening] = {first, *committed};
  }
  oldest_ = std::move(oldest);
  const UnixMillis now = env.clock.wall_millis();
  registry_.clear("narad_oldest_unconsumed_message_age_seconds");
  for (const auto& p : open) {
    const auto at = oldest_.find(p->opening);
    const UnixMillis since = at == oldest_.end() ? now : std::min(now, at->second.committed);
    registry_.gauge("narad_oldest_unconsumed_message_age_seconds", labels_of(p->id))
        .set(static_cast<double>(now.minus(since)) / 1000);
  }
}

Task<Result<std::uint64_t>> NodeMetrics::publish_size(Env& env, std::string data_dir) {
  constexpr int kDepthMax = 8;
  auto walk = [&fs = env.fs, data_dir]() -> Result<std::uint64_t> {
    return bytes_below(fs, data_dir, kDepthMax);
  };
  const auto bytes = co_await blocking(env, "data directory size", std::move(walk));
  if (bytes) registry_.gauge("narad_data_dir_size_bytes").set(d(bytes.value()));
  co_return bytes;
}

NodeMetrics::Figures NodeMetrics::figures_of(const storage::OpenPartition& partition) {
  static_assert(std::size(kOfPartitions) == Figures().size());
  const Counted counted{partition.log->stats().log, partition.delivery->stats()};
  Figures figures;
  for (std::size_t i = 0; i < figures.size(); ++i) figures[i] = kOfPartitions[i].figure(counted);
  return figures;
}

void NodeMetrics::publish_partition(const TopicPartition& id, const Figures& now,
                                    const Figures& last, bool anew) {
  if (!anew && now == last) return;
  const metrics::LabelValues labels = labels_of(id);
  for (std::size_t i = 0; i < now.size(); ++i) {
    const Series& series = kOfPartitions[i];
    if (series.kind == Kind::gauge) {
      if (anew || now[i] != last[i]) registry_.gauge(series.family, labels).set(d(now[i]));
    } else if (now[i] > last[i]) {
      const metrics::LabelValues one{series.kind == Kind::total_of_topic ? id.topic : "cap"};
      registry_.counter(series.family, series.kind == Kind::total ? labels : one)
          .add(d(now[i] - last[i]));
    }
  }
}

void NodeMetrics::publish(const metastore::State& state, const storage::Partitions& partitions,
                          const ingress::Ingress& ingress, const dispatch::Dispatcher& dispatcher,
                          bool clock_trusted) {
  for (auto it = topics_.begin(); it != topics_.end();) {
    if (state.topics.contains(it->first)) {
      ++it;
      continue;
    }
    registry_.remove_series("topic", it->first);
    it = topics_.erase(it);
  }
  const auto open = partitions.open_now();
  std::set<std::uint64_t> alive;
  for (const auto& partition : open) alive.insert(partition->opening);
  // If a partition has closed, all partition gauges are cleared and set again, to drop its series.
  const bool any_closed =
      std::erase_if(published_, [&](const auto& item) { return !alive.contains(item.first); }) > 0;
  for (const Series& series : kOfPartitions) {
    if (any_closed && series.kind == Kind::gauge) registry_.clear(series.family);
  }
  std::uint64_t latched = 0;
  std::map<std::string, std::uint64_t> topic_bytes;
  for (const auto& partition : open) {
    const auto [last, first_time] = published_.try_emplace(partition->opening);
    const Figures now = figures_of(*partition);
    publish_partition(partition->id, now, last->second, first_time || any_closed);
    last->second = now;
    topic_bytes[partition->id.topic] += partition->log->stats().log.bytes;
    if (partition->log->latched()) ++latched;
  }
  registry_.clear("narad_topic_bytes");
  for (const auto& [topic, bytes] : topic_bytes) {
    registry_.gauge("narad_topic_bytes", {topic}).set(d(bytes));
  }
  registry_.gauge("narad_topics_total").set(d(state.topics.size()));
  registry_.gauge("narad_partitions_total").set(d(open.size()));
  registry_.gauge("narad_partitions_latched").set(d(latched));
  registry_.gauge("narad_clock_trusted").set(clock_trusted ? 1 : 0);
  const auto wal = ingress.stats();
  registry_.gauge("narad_ingress_backlog_bytes").set(d(wal.backlog_bytes));
  registry_.counter("narad_ingress_refused_total").set_total(d(wal.refused));
  const auto plan = dispatcher.stats();
  registry_.gauge("narad_dispatch_unsettled_records").set(d(plan.undispatched));
  registry_.counter("narad_dispatch_rerouted_total").set_total(d(plan.rerouted));
  registry_.counter("narad_dispatch_discarded_total").set_total(d(plan.discarded));
}

}  // namespace narad::node
