#include "internal/operations/monitor/replica_metrics.h"

#include <algorithm>
#include <utility>

#include "internal/operations/monitor/gauge_values.h"
#include "internal/replication/replicas/replica_service.h"

namespace narad::monitor {
namespace {

void publish_replication_totals(metrics::Registry& registry, const replication::Stats& stats) {
  const auto event = [&](const char* name, std::uint64_t total) {
    registry.counter("narad_replication_events_total", {name}).set_total(d(total));
  };
  event("epoch_begun", stats.epochs_begun);
  event("handed_over", stats.hand_overs);
  event("follower_dropped", stats.followers_dropped);
  event("follower_admitted", stats.followers_admitted);
  event("log_cut", stats.logs_cut);
  event("log_replaced", stats.logs_replaced);
  registry.counter("narad_replication_sent_bytes_total").set_total(d(stats.bytes_sent));
  registry.counter("narad_replication_catch_up_bytes_total")
      .set_total(d(stats.catch_up_bytes_sent));
  registry.counter("narad_data_loss_events_total", {"replica"}).set_total(d(stats.losses));
}

}  // namespace

void ReplicaMetrics::publish(const metastore::State& state, const replication::Service& service) {
  if (std::exchange(members_, state.versions.members) != state.versions.members) {
    counted_ = {};
    counts_ = {};
  }
  counted_.diff(state.topics, [&](const auto* before, const auto* now) {
    if (before != nullptr) add(state, *before, -1);
    if (now != nullptr) add(state, *now, 1);
  });
  counted_ = state.topics;
  const auto set = [this](const char* name, auto count) {
    registry_.gauge(name).set(static_cast<double>(count));
  };
  set("narad_partitions_followed", counts_.followed);
  set("narad_partitions_under_replicated", counts_.under_replicated);
  set("narad_partitions_waiting_for_replicas", service.count_waiting());
  set("narad_partitions_offline", counts_.offline);
  publish_replication_totals(registry_, service.stats());
}

void ReplicaMetrics::add(const metastore::State& state, const metastore::TopicRow& row, int sign) {
  if (!row.topic.replicated()) return;
  const auto has_disk = [&](const PartitionReplica& replica) { return state.has_disk(replica); };
  for (const Assignment& a : row.assignments) {
    if (a.is_follower(self_)) counts_.followed += sign;
    if (!has_disk(a.owner()) ||
        state.members.find(a.owner_node)->status == metastore::MemberStatus::dead) {
      counts_.offline += sign;
    }
    if (a.owner_node == self_ &&
        std::ranges::count_if(a.in_sync, has_disk) < row.topic.replication_factor) {
      counts_.under_replicated += sign;
    }
  }
}

}  // namespace narad::monitor
