#include "internal/node/cluster_options.h"

namespace narad::node {

placement::BalancerOptions balancer_options(const Config& config) {
  placement::BalancerOptions options;
  options.every = config.timing.dead_after / 3;
  options.retry = config.timing.dead_after / 30;
  options.hold_aborted = config.timing.dead_after * 10;
  options.targets.dead_target_abort_after = dead_target_wait(config);
  options.planner.in_flight_max = config.moves.max_in_flight;
  options.replace_after = config.replication.replace_after;
  return options;
}

placement::OperationsOptions operations_options(const Config& config) {
  const placement::BalancerOptions balancer = balancer_options(config);
  placement::OperationsOptions options;
  options.hold_aborted = balancer.hold_aborted;
  options.targets = balancer.targets;
  options.planner = balancer.planner;
  return options;
}

cluster::MembershipOptions membership_options(const Config& config) {
  const Config::Timing& timing = config.timing;
  cluster::MembershipOptions options;
  options.heartbeat.every = timing.heartbeat;
  options.heartbeat.deadline = timing.heartbeat * 4 / 5;
  options.heartbeat.retry = timing.heartbeat / 5;
  options.service.round_deadline = timing.heartbeat * 3 / 5;
  options.liveness.dead_after = timing.dead_after;
  options.liveness.stamp_every = timing.dead_after / 3;
  options.liveness.absent_after = timing.dead_after / 2;
  options.controller.look = timing.dead_after / 30;
  options.failover.timing.down_after = config.replication.failover_after;
  options.long_outage = timing.dead_after * 2;
  options.formation.every = timing.join_retry;
  options.formation.probe_deadline = timing.join_retry * 3 / 4;
  return options;
}

}  // namespace narad::node
