#pragma once
// For the tests of this directory: three whole nodes on simulated machines, without HTTP.
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "internal/node/node.h"
#include "pkg/async/task_group.h"
#include "pkg/base/text.h"
#include "pkg/sim/solo.h"

namespace narad::node {

inline Config cluster_config(const std::string& id, int nodes) {
  Config c;
  c.storage.data_dir = "/data";
  c.cluster.node_id = id;
  c.cluster.secret = "secret";
  c.cluster.addr = ":7943";
  for (int i = 1; i <= nodes; ++i) c.cluster.peers.push_back({cat("n", i), cat("n", i, ":7943")});
  return c;
}

// A node and what came of its start.
struct Running {
  Running(Env& env, Config config, NodeOptions how = options())
      : node(env, std::move(config), std::move(how)), tasks(env) {
    tasks.spawn("start", start(this));
  }
  static NodeOptions options() {
    NodeOptions o;
    o.serve_http = false;
    return o;
  }
  static Task<void> start(Running* r) {
    auto started = co_await r->node.start();
    r->outcome.emplace(std::move(started));
  }
  Node node;
  TaskGroup tasks;
  std::optional<Result<void>> outcome;
};

template <class T>
Task<void> keep(Task<T> task, std::shared_ptr<std::optional<T>> out) {
  out->emplace(co_await std::move(task));
}

// What `task` answers, which runs on that node.
template <class T>
T answer_of(sim::Sim& sim, Running& node, Task<T> task) {
  auto out = std::make_shared<std::optional<T>>();
  node.tasks.spawn("ask", keep(std::move(task), out));
  const bool answered = sim.run_until([&] { return out->has_value(); }, std::chrono::minutes(1));
  NARAD_ASSERT(answered);
  return std::move(**out);
}

inline metastore::TopicSpec topic_spec(std::string name, std::uint32_t partitions) {
  metastore::TopicSpec spec;
  spec.name = std::move(name);
  spec.partitions = partitions;
  spec.visibility_timeout_ms = 600'000;
  spec.max_in_flight_per_partition = spec.max_acked_ahead_per_partition = 100;
  return spec;
}

inline MessagePtr message_for(const Topic& topic, PartitionId partition, std::string payload) {
  return std::make_shared<const Message>(
      Message{topic.incarnation, topic.name, partition, "k", UnixMillis(0), std::move(payload)});
}

class Cluster {
 public:
  explicit Cluster(std::uint64_t seed) : sim(seed), net(sim) {
    for (int i = 1; i <= 3; ++i) {
      machines.push_back(std::make_unique<sim::Machine>(sim, net, i - 1, cat("n", i)));
    }
  }
  void boot(int i) {
    machine(i).boot(
        [i](Env& env) { return std::make_shared<Running>(env, cluster_config(cat("n", i), 3)); });
  }
  sim::Machine& machine(int i) { return *machines[static_cast<std::size_t>(i - 1)]; }
  Running& running(int i) { return machine(i).component<Running>(); }
  api::Broker& broker(int i) { return running(i).node.broker(); }
  api::Admin& admin(int i) { return running(i).node.admin(); }
  template <class T>
  T on(int i, Task<T> task) {
    return answer_of(sim, running(i), std::move(task));
  }
  bool ready(int i) {
    if (!machine(i).up()) return false;
    Running& r = running(i);
    return r.outcome && *r.outcome && r.node.broker().readiness().ready &&
           r.node.broker().readiness().waiting_for.empty();
  }
  bool all_ready() { return ready(1) && ready(2) && ready(3); }
  std::string cluster(int i) { return broker(i).view()->cluster_id; }

  sim::Sim sim;
  sim::SimNet net;
  std::vector<std::unique_ptr<sim::Machine>> machines;
};

}  // namespace narad::node
