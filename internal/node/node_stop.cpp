// The part of Node that stops it.
#include "internal/cluster/membership/upgrade_wait.h"
#include "internal/node/node_impl.h"

namespace narad::node {

namespace {

constexpr Nanos kPeerGrace = std::chrono::seconds(2);  // for requests of other nodes
// `narad cluster decommission --wait` asks for the members once a second, perhaps at this node.
constexpr Nanos kRemovalShown = std::chrono::seconds(2);

Task<void> serve_last_requests(Env& env, broker::Broker& broker, ClientListeners& listeners,
                               Nanos grace) {
  co_await sleep_for(env, kRemovalShown);
  broker.end_waits();
  co_await listeners.stop(grace);
}

Task<void> exit_as_removed(Env& env, Task<void> first, std::string why) {
  co_await std::move(first);
  env.process.exit(kExitRemoved, why);
}

}  // namespace

Task<void> Node::Impl::stop() {
  if (shutting_down) {  // another call is stopping the node: wait for it
    while (!stopped) co_await phase_ended.wait();
    co_return;
  }
  shutting_down = true;
  NARAD_LOG_INFO(env.log, "node stopping");
  if (plane && plane->upgrade_wait() != nullptr) plane->upgrade_wait()->abandon();
  while (starting) co_await phase_ended.wait();
  links::StopNotice* const notice = plane ? plane->stop_notice() : nullptr;
  if (notice != nullptr) notice->begin();
  if (drain) co_await drain->wait_for_proxies();
  const Nanos patience = replication::planned_patience(config.replication.failover_after);
  if (mirrors) co_await mirrors->leave(Deadline::after(env, patience));
  if (partitions) co_await partitions->copy_gate().close_all();
  // Another stopping node may still have all three of those waits before it.
  if (notice != nullptr) co_await notice->send(broker::Drain::kProxyGrace + 2 * patience);
  if (replicas) co_await replicas->hand_over_all();
  if (broker) broker->end_waits();  // long polls would delay the stop for their whole wait
  if (plane) co_await plane->transfer_leadership();
  if (partitions) partitions->leave_service();
  if (listeners) co_await listeners->stop(config.http.shutdown_grace);
  // The mirrors dispatch what is left, and so does the next start.
  if (mirrors && dispatcher && ingress->is_open()) {
    (void)co_await dispatcher->progressed().wait_until(
        Deadline::after(env, patience), [this] { return dispatcher->undispatched() == 0; });
    co_await mirrors->await_last_claims();
  }
  co_await tasks.stop();
  co_await close_parts();
  stopped = true;
  phase_ended.notify_all();
  NARAD_LOG_INFO(env.log, "node stopped");
}

// A consume that the exit cuts off would leave its leases to run out, which counts as a failure.
void Node::Impl::leave_cluster(const std::string& why) {
  if (std::exchange(removed, true) || tasks.stopping()) return;
  const Nanos grace = config.http.shutdown_grace;
  tasks.spawn("last requests",
              exit_as_removed(env, serve_last_requests(env, *broker, *listeners, grace), why));
  // A request that hangs in a file operation cannot be cancelled.
  tasks.spawn("exit",
              exit_as_removed(env, sleep_for(env, kRemovalShown + grace + kPeerGrace), why));
}

// Closes the parts that were opened, in reverse start order.
Task<void> Node::Impl::close_parts() {
  if (metrics_listener) co_await metrics_listener->stop();
  if (stalls) co_await stalls->stop();
  if (freer) co_await freer->stop();
  if (monitor) co_await monitor->stop();
  if (redriver) co_await redriver->stop();
  if (queues) co_await queues->stop();
  if (security) co_await security->stop();
  if (alone) co_await alone->stop();
  if (moves) co_await moves->stop_working();
  if (copies) co_await copies->stop();
  if (dispatcher) co_await dispatcher->stop();
  if (mirrors) co_await mirrors->stop();
  if (dead_letters) co_await dead_letters->stop();
  if (fanout) co_await fanout->stop();
  if (broker) co_await broker->stop();
  if (admin) co_await admin->stop();
  if (usage) co_await usage->stop();
  if (restore) co_await restore->stop();
  if (notifier) co_await notifier->stop();
  if (drain) co_await drain->stop();
  if (tiering) co_await tiering->stop();
  if (scrub) co_await scrub->stop();
  if (verifier) co_await verifier->stop();
  if (replicas) co_await replicas->stop();
  if (plane) co_await plane->stop(kPeerGrace);
  if (disks) co_await disks->stop();
  if (moves) co_await moves->stop();
  if (ingress) {
    if (auto closed = co_await ingress->close(); !closed) {
      // Operator: Nothing is lost. Check the disk.
      NARAD_LOG_WARN(env.log, "ingress WAL not closed cleanly; the next start checks it",
                     {"error", closed.error()});
    }
  }
  if (partitions) co_await partitions->close_all();
  if (metastore) co_await metastore->close();
  destroy_parts();
}

// Destroys each part before those that it uses. REQUIRES: all are closed.
void Node::Impl::destroy_parts() {
  listeners.reset();
  api.reset();
  metrics_listener.reset();
  redriver.reset();
  queues.reset();
  security.reset();
  dispatcher.reset();
  source.reset();
  wrapped_target.reset();
  admin.reset();
  plans.reset();
  usage.reset();
  dead_letters.reset();
  broker.reset();
  drain.reset();
  notifier.reset();
  relief.reset();
  freer.reset();
  local.reset();
  fanout.reset();
  copies.reset();
  restore.reset();
  stalls.reset();
  upkeep.reset();
  ingress.reset();
  mirrors.reset();
  disks.reset();
  replica_admin.reset();
  monitor.reset();
  storage.reset();
  partitions.reset();
  tiering.reset();
  scrub.reset();
  verifier.reset();
  repairer.reset();
  replicas.reset();
  moves.reset();
  alone.reset();
  clock.reset();
  cleanup.reset();
  metastore.reset();
  plane.reset();
  data.reset();
}

}  // namespace narad::node
