#include "internal/testing/nodetest/cluster_for_test.h"

namespace narad::node {

Config cluster_config(const std::string& id, int nodes) {
  Config c;
  c.http.addr = ":7942";
  c.storage.data_dir = "/data";
  c.cluster.node_id = id;
  c.cluster.secret = "secret";
  c.cluster.addr = ":7943";
  for (int i = 1; i <= nodes; ++i) c.cluster.peers.push_back({cat("n", i), cat("n", i, ":7943")});
  return c;
}

Running::Running(Env& env, Config config, NodeOptions how)
    : node(env, std::move(config), std::move(how)), tasks(env) {
  tasks.spawn("start", start(this));
}

NodeOptions Running::options() {
  NodeOptions o;
  o.serve_http = false;
  return o;
}

Task<void> Running::start(Running* r) {
  auto started = co_await r->node.start();
  r->outcome.emplace(std::move(started));
}

metastore::TopicSpec topic_spec(std::string name, std::uint32_t partitions) {
  metastore::TopicSpec spec;
  spec.name = std::move(name);
  spec.partitions = partitions;
  spec.visibility_timeout_ms = 600'000;
  spec.max_in_flight_per_partition = spec.max_acked_ahead_per_partition = 100;
  return spec;
}

MessagePtr message_for(const Topic& topic, PartitionId partition, std::string payload) {
  return std::make_shared<const Message>(
      Message{topic.incarnation, topic.name, partition, "k", UnixMillis(0), std::move(payload)});
}

Cluster::Cluster(std::uint64_t seed) : sim(seed), net(sim) {
  for (int i = 1; i <= 3; ++i) {
    machines.push_back(std::make_unique<sim::Machine>(sim, net, i - 1, cat("n", i)));
  }
}

void Cluster::boot(int i) {
  machine(i).boot(
      [i](Env& env) { return std::make_shared<Running>(env, cluster_config(cat("n", i), 3)); });
}

bool Cluster::ready(int i) {
  if (!machine(i).up()) return false;
  Running& r = running(i);
  return r.outcome && *r.outcome && r.node.broker().readiness().ready &&
         r.node.broker().readiness().waiting_for.empty();
}

}  // namespace narad::node
