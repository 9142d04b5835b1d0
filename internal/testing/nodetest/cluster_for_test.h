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

Config cluster_config(const std::string& id, int nodes);

// A node and what came of its start.
struct Running {
  Running(Env& env, Config config, NodeOptions how = options());
  static NodeOptions options();
  static Task<void> start(Running* r);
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

metastore::TopicSpec topic_spec(std::string name, std::uint32_t partitions);

MessagePtr message_for(const Topic& topic, PartitionId partition, std::string payload);

class Cluster {
 public:
  explicit Cluster(std::uint64_t seed);
  void boot(int i);
  sim::Machine& machine(int i) { return *machines[static_cast<std::size_t>(i - 1)]; }
  Running& running(int i) { return machine(i).component<Running>(); }
  api::Broker& broker(int i) { return running(i).node.broker(); }
  operations::Admin& admin(int i) { return running(i).node.admin(); }
  template <class T>
  T on(int i, Task<T> task) {
    return answer_of(sim, running(i), std::move(task));
  }
  bool ready(int i);
  bool all_ready() { return ready(1) && ready(2) && ready(3); }
  std::string cluster(int i) { return broker(i).view()->cluster_id; }

  sim::Sim sim;
  sim::SimNet net;
  std::vector<std::unique_ptr<sim::Machine>> machines;
};

}  // namespace narad::node
