#include "internal/node/single_node.h"

#include <optional>
#include <utility>
#include <vector>

#include "pkg/async/timeout.h"

namespace narad::node {
namespace {

Task<std::optional<std::uint64_t>> size_of(broker::LocalBroker* local, TopicPartition partition,
                                           Incarnation incarnation) {
  std::vector<PartitionId> which{partition.partition};
  const auto stats = co_await local->stats(partition.topic, incarnation, std::move(which));
  if (!stats || stats.value().empty()) co_return std::nullopt;
  co_return stats.value().front().size_bytes;
}

}  // namespace

cluster::BalancerOptions balancer_options(const Config& config) {
  cluster::BalancerOptions options;
  options.every = config.timing.dead_after / 3;
  options.retry = config.timing.dead_after / 30;
  options.hold_aborted = config.timing.dead_after * 10;
  options.targets.dead_target_abort_after = dead_target_wait(config);
  options.planner.in_flight_max = config.moves.max_in_flight;
  return options;
}

cluster::OperationsOptions operations_options(const Config& config) {
  const cluster::BalancerOptions balancer = balancer_options(config);
  cluster::OperationsOptions options;
  options.hold_aborted = balancer.hold_aborted;
  options.targets = balancer.targets;
  options.planner = balancer.planner;
  return options;
}

SingleNode::SingleNode(Env& env, const Config& config, std::string node,
                       metastore::Metastore& metastore, broker::LocalBroker& local, Status status)
    : env_(env),
      node_(std::move(node)),
      refresh_every_(config.timing.heartbeat),
      capacity_(std::move(status.capacity)),
      consensus_(metastore),
      leadership_(env),
      balancer_(env, consensus_, leadership_, balancer_options(config)),
      operations_(env,
                  {consensus_, leadership_, node_, &balancer_, nullptr, std::move(status.drain)},
                  operations_options(config)),
      tasks_(env) {
  const cluster::AskSize ask = [&local](const std::string&, TopicPartition partition,
                                        Incarnation incarnation) {
    return size_of(&local, std::move(partition), incarnation);
  };
  balancer_.ask_sizes(ask);
  operations_.ask_sizes(ask);
}

void SingleNode::start() {
  tasks_.spawn("single node", run());
  balancer_.start();
}

Task<void> SingleNode::stop() {
  co_await tasks_.stop();
  co_await balancer_.stop();
}

// Keeps the state current that the controller and heartbeats maintain on a leader with peers.
Task<void> SingleNode::run() {
  for (;;) {
    leadership_.capacities[node_] = capacity_();
    const cluster::RaftView raft = consensus_.raft();
    const std::uint64_t term = raft.leads ? raft.term : 0;
    if (std::exchange(leadership_.term, term) != term) leadership_.began.notify_all();
    co_await sleep_for(env_, refresh_every_);
  }
}

}  // namespace narad::node
