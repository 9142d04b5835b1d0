#include "internal/monitor/replica_metrics.h"

#include <algorithm>

#include "internal/monitor/gauge_values.h"
#include "internal/replication/service.h"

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

void publish_replicas(metrics::Registry& registry, const metastore::State& state,
                      const std::string& self, const replication::Service& service) {
  std::uint64_t followed = 0, under_replicated = 0, waiting = 0, offline = 0;
  const auto has_disk = [&](const PartitionReplica& replica) { return state.has_disk(replica); };
  state.topics.for_each([&](const metastore::TopicRowPtr& row) {
    const Topic& topic = row->topic;
    for (std::uint32_t p = 0; topic.replicated() && p < row->assignments.size(); ++p) {
      const Assignment& a = row->assignments[p];
      if (a.is_follower(self)) ++followed;
      if (!has_disk(a.owner()) ||
          state.members.find(a.owner_node)->status == metastore::MemberStatus::dead) {
        ++offline;
      }
      if (a.owner_node != self) continue;
      if (std::ranges::count_if(a.in_sync, has_disk) < topic.replication_factor) ++under_replicated;
      if (!service.why_waiting({topic.name, PartitionId(p)}).empty()) ++waiting;
    }
  });
  registry.gauge("narad_partitions_followed").set(d(followed));
  registry.gauge("narad_partitions_under_replicated").set(d(under_replicated));
  registry.gauge("narad_partitions_waiting_for_replicas").set(d(waiting));
  registry.gauge("narad_partitions_offline").set(d(offline));
  publish_replication_totals(registry, service.stats());
}

}  // namespace narad::monitor
