#include "internal/testing/simtest/faults/operator.h"

#include <algorithm>
#include <utility>

#include "internal/core/model/feature_level.h"
#include "internal/testing/simtest/faults/disks.h"
#include "pkg/base/text.h"

namespace narad::simtest::swarm {

using namespace std::chrono_literals;
using Kill = sim::Machine::Kill;

std::span<const Operator::Action> Operator::actions() {
  static constexpr Action kActions[] = {
      {"restart", true, false, 2, 1, &Operator::restart},
      {"restart_all", true, true, 1, 0, &Operator::restart_all},
      {"join", true, true, 1, 0, &Operator::join},
      {"leave", true, true, 1, 0, &Operator::leave},
      {"kill", false, false, 3, 1, &Operator::kill},
      {"cut_power", false, false, 1, 1, &Operator::cut_power},
      {"cut_all_power", false, true, 1, 0, &Operator::cut_all_power},
      {"pause", false, false, 1, 1, &Operator::pause},
      {"isolate", false, true, 1, 1, &Operator::isolate},
      {"break_link", false, true, 1, 1, &Operator::break_link},
      {"reset_connections", false, true, 1, 0, &Operator::reset_connections},
      {"stall_disk", false, false, 3, 4, &Operator::stall_disk},
      {"fill_disk", false, false, 1, 2, &Operator::fill_disk},
      {"fill_all_disks", false, true, 1, 6, &Operator::fill_all_disks},
      {"lose_disk", false, true, 1, 0, &Operator::lose_disk},
      {"rot_consumer_state", false, true, 1, 0, &Operator::rot_consumer_state},
      {"tear_leases", false, true, 1, 0, &Operator::tear_leases},
      {"disk_errors", false, false, 2, 0, &Operator::disk_errors},
      {"wrong_clock", false, false, 1, 1, &Operator::wrong_clock},
      {"slow_link", false, true, 1, 1, &Operator::slow_link},
      {"break_store", false, false, 1, 0, &Operator::break_store},
  };
  return kActions;
}

Task<void> Operator::await(std::string what, Time limit, std::function<bool()> done) {
  for (const Time end = cluster_.sim.now() + limit; !done(); co_await client_.wait(100ms)) {
    if (cluster_.sim.now() > end)
      co_await client_.give_up("no progress: the operator waits for " + what);
  }
}

Task<void> Operator::await_ready(std::vector<int> nodes) {
  // A load balancer adds each node as soon as it is ready.
  co_await await("ready nodes", 90s, [&] {
    std::erase_if(nodes, [this](int node) {
      return cluster_.member(node).in_rotation = cluster_.is_ready(node);
    });
    return nodes.empty();
  });
}

Task<void> Operator::await_in_sync() {
  co_await client_.wait(1s);
  co_await await("replicas in sync", 90s, [this] { return cluster_.is_in_sync(); });
}

Task<void> Operator::await_founders() {
  co_await await_ready(cluster_.joined());
  co_await await("the feature level", 1min, [this] {
    return cluster_.newest() &&
           cluster_.newest()->feature_level >= cluster_.member(0).release.feature_level &&
           cluster_.newest()->members.size() == cluster_.joined().size();
  });
  cluster_.judge.reach.hit("seen: a mixed cluster", cluster_.is_mixed() ? 1 : 0);
  co_await client_.wait(1s);
}

Task<void> Operator::follow_plan() {
  const Time began = cluster_.sim.now();
  for (const sim::Fault& line : cluster_.plan.faults) {
    const auto action = std::ranges::find(actions(), line.kind, &Action::name);
    if (action == actions().end()) continue;
    co_await client_.wait(began + 1ms * line.at_ms - cluster_.sim.now());
    while (cluster_.awaited_until > cluster_.sim.now()) co_await client_.wait(100ms);
    if (action->is_planned) co_await await_in_sync();
    co_await carry_out(*action, line);
  }
  cluster_.has_faults_to_come = false;
}

Task<void> Operator::make_fault_last(std::function<void()> resume_clients,
                                     std::function<bool()> is_over) {
  resume_clients_ = std::move(resume_clients);
  for (const sim::Fault& line : cluster_.plan.faults) {
    for (const Action& action : actions()) {
      if (line.kind != cat("lasting:", action.name)) continue;
      co_await await_in_sync();
      is_over_ = std::move(is_over);
      co_await carry_out(action, line);
      is_over_ = {};
      co_return;
    }
  }
}

// Aims a fault at an owner of a topic, in the few milliseconds in which it serves a request.
Task<void> Operator::await_request() {
  constexpr std::string_view kRoutes[] = {"/consume", "/consume", "/ack", "/produce"};
  const std::string_view route = kRoutes[random_.below(std::size(kRoutes))];
  cluster_.last_target.clear();
  for (int left = 1000; left > 0 && cluster_.last_target.find(route) == std::string::npos; --left)
    co_await client_.wait(1ms);
  each_log(cluster_.newest().get(), [&](const LogName&, const Topic& topic, const Assignment& row) {
    if (!cluster_.last_target.starts_with(cat("/v1/topics/", topic.name, '/'))) return;
    for (const int node : cluster_.joined()) {
      if (cluster_.machine(node).host() == row.owner_node) node_ = node;
    }
  });
  co_await client_.wait(1us * random_.below(3'000));
}

Task<void> Operator::carry_out(const Action& action, const sim::Fault& line) {
  const std::vector<int> nodes = cluster_.joined();
  node_ = nodes[static_cast<std::size_t>(line.node) % nodes.size()];
  random_ = sim::Rng(static_cast<std::uint64_t>(line.number));
  if (!action.is_planned && !is_over_ && random_.below(3) != 0) co_await await_request();
  NARAD_LOG_INFO(cluster_.client_env().log, "action", {"kind", line.kind}, {"node", node_});
  cluster_.judge.reach.hit("action: " + line.kind);
  action_ = action.name;
  co_await (this->*action.run)();
  if (Cluster::Member& member = cluster_.member(node_); member.joined && !member.in_rotation) {
    const RaftIndex applied = cluster_.newest()->applied;
    co_await await("a node's return", 90s, [&] { return cluster_.has_applied(node_, applied); });
    member.in_rotation = true;
  }
  if (incident_) cluster_.end_incident(*std::exchange(incident_, std::nullopt));
}

// With no nodes, the action meets all topics.
void Operator::meet_topics_on(const std::set<int>& nodes) {
  each_log(cluster_.newest().get(), [&](const LogName&, const Topic& topic, const Assignment& row) {
    const auto has_copy = [&](int node) {
      return row.disk_on(cluster_.machine(node).host()) != nullptr;
    };
    if (topic.partitions == 1 && (nodes.empty() || std::ranges::any_of(nodes, has_copy)))
      cluster_.judge.meet(topic.name, std::string(action_));
  });
}

void Operator::begin(Cause cause, std::set<int> nodes) {
  if (!action_.empty()) meet_topics_on(nodes);
  incident_ = cluster_.begin_incident(cause, std::move(nodes));
}

// After a while, the load balancer avoids a node that has failed by itself.
Task<void> Operator::let_last() {
  if (is_over_) resume_clients_();
  co_await client_.wait(1ms * random_.below(random_.below(2) == 0 ? 2'000 : 12'000));
  if (!is_over_ && random_.below(3) != 0) co_return;
  if (const Incident& fault = cluster_.judge.incidents[*incident_];
      fault.nodes.size() == 1 && fault.cause != kHarmless)
    cluster_.member(node_).in_rotation = false;
  if (is_over_) {
    cluster_.tolerate();
    while (!is_over_()) co_await client_.wait(100ms);
    cluster_.interrupt();
  } else {
    co_await client_.wait(1ms * random_.below(8'000));
  }
}

int Operator::other() const {
  const std::vector<int> nodes = cluster_.joined();
  const auto next = std::ranges::upper_bound(nodes, node_);
  return next != nodes.end() ? *next : nodes.front();
}

void Operator::make_distant(int distant, Time latency) {
  for (const int node : cluster_.joined()) {
    if (node == distant) continue;
    cluster_.net.set_link(distant, node, {.latency_min = latency});
    cluster_.net.set_link(node, distant, {.latency_min = latency});
  }
}

// ---- planned work ------------------------------------------------------------------------------

Task<void> Operator::await_stops() {
  co_await await("a stop", 1min, [this] {
    return std::ranges::none_of(cluster_.joined(),
                                [this](int node) { return cluster_.is_stopping(node); });
  });
}

Task<void> Operator::stop(std::vector<int> nodes) {
  // A distant node takes longer for its copies than the others take to stop.
  if (nodes.size() > 1 && random_.below(2) == 0) make_distant(node_, 1ms * random_.range(10, 40));
  // Most stops are aimed at a copy.
  for (int left = random_.below(4) == 0 ? 0 : 3'000; left > 0 && !cluster_.is_copying(); --left)
    co_await client_.wait(1ms);
  // The nodes stop together, or one after the other.
  const Time gap = 1ms * (random_.below(2) == 0 ? 0 : random_.below(3'000));
  for (; !nodes.empty(); nodes.erase(nodes.begin())) {
    std::swap(nodes.front(), nodes[random_.below(nodes.size())]);
    cluster_.stop(last_stopped_ = nodes.front());
    if (nodes.size() > 1 && gap > 0s) co_await client_.wait(gap);
  }
  co_await await_stops();
  cluster_.net.clear_links();
}

// A member of the previous release returns upgraded.
Task<void> Operator::restart() {
  begin(kOrderlyStop, {node_});
  const std::vector<int> nodes{node_};
  co_await stop(nodes);
  co_await let_last();
  cluster_.upgrade(node_);
  cluster_.start(node_);
  co_await await_ready(nodes);
}

Task<void> Operator::stop_all() { co_await stop(cluster_.joined()); }

// The members of the previous release return upgraded.
Task<void> Operator::restart_all() {
  const std::vector<int> nodes = cluster_.joined();
  constexpr Task<void> (Operator::* kStarts[])() = {
      &Operator::restart_once_safe, &Operator::start_one_late, &Operator::stop_all_again};
  const std::uint64_t start = sim::Rng(random_).below(2 * std::size(kStarts));
  const bool has_odd_start = start < std::size(kStarts) && nodes.size() > 1 && !action_.empty();
  begin(kOrderlyStop, {nodes.begin(), nodes.end()});
  if (has_odd_start && has_failures() && random_.below(5) < 3) {
    co_await stop_without_leader();
  } else {
    co_await stop(nodes);
  }
  for (const int node : nodes) cluster_.upgrade(node);
  if (has_odd_start) {
    co_await (this->*kStarts[start])();
  } else {
    for (const int node : nodes) cluster_.start(node, 1ms * random_.below(4'000));
  }
  co_await await_ready(nodes);
  cluster_.net.clear_links();
}

bool Operator::has_failures() const {
  return std::ranges::any_of(cluster_.plan.faults, [](const sim::Fault& line) {
    const auto action = std::ranges::find(actions(), line.kind, &Action::name);
    return action != actions().end() && !action->is_planned;
  });
}

// No node can leave the in-sync sets, and the last one then serves alone.
Task<void> Operator::stop_without_leader() {
  const std::vector<int> nodes = cluster_.joined();
  // Nobody can replace the last node, so it has no excuse for losing anything.
  std::set<int> others(nodes.begin(), nodes.end());
  others.erase(node_);
  const std::size_t silence = cluster_.begin_incident(kSilence, others),
                    stops = cluster_.begin_incident(kStopWhileCutOff, others);
  for (const int from : nodes) {
    for (const int to : nodes) {
      if (from != to) cluster_.net.block(from, to);
    }
  }
  co_await client_.wait(4s);
  for (const int node : others) cluster_.stop(node);
  co_await await_stops();
  cluster_.net.heal();
  for (const std::size_t incident : {silence, stops}) cluster_.end_incident(incident);
  co_await client_.wait(1ms * random_.range(3'000, 8'000));
  cluster_.stop(last_stopped_ = node_);
  co_await await_stops();
}

// The node that has stopped last starts when the others have failed over its partitions.
Task<void> Operator::start_one_late() {
  for (const int node : cluster_.joined()) {
    if (node != last_stopped_) cluster_.start(node, 1ms * random_.below(1'000));
  }
  co_await client_.wait(1ms * random_.range(5'000, 20'000));
  if (sim::Rng(random_).below(2) == 0 && cannot_go_on_without(last_stopped_)) {
    cluster_.judge.reach.hit("seen: a start after a long wait for the node");
    co_await client_.wait(1ms * random_.range(30'000, 45'000));
    // The owners hear from the node some time before they have its leases and acks.
    make_distant(last_stopped_, 1ms * random_.range(20, 60));
  }
  cluster_.start(last_stopped_);
}

// Any other partition gives up a missing node's leases and acks after 30 seconds.
bool Operator::cannot_go_on_without(int node) const {
  bool all_wait = true;
  each_log(cluster_.newest().get(), [&](const LogName&, const Topic& topic, const Assignment& row) {
    const PartitionReplica* replica = row.replica_on(cluster_.machine(node).host());
    if (replica != nullptr && row.is_in_sync(*replica) && row.in_sync.size() > topic.min_in_sync)
      all_wait = false;
  });
  return all_wait;
}

// All nodes stop while the new owners collect from the node that has started last, or while some
// node has yet to start. The node that had stopped last may now be the first.
Task<void> Operator::stop_all_again() {
  const std::vector<int> nodes = cluster_.joined();
  const int missing = nodes[random_.below(nodes.size())];
  if (missing != last_stopped_ && random_.below(2) == 0) {
    for (const int node : nodes) {
      if (node != missing) cluster_.start(node, 1ms * random_.below(1'000));
    }
    co_await client_.wait(1ms * random_.range(1'000, 6'000));
  } else {
    co_await start_one_late();
    co_await client_.wait(1ms * random_.range(1, 1'500));
  }
  cluster_.stop(last_stopped_);
  if (random_.below(3) != 0) co_await client_.wait(1ms * random_.below(4'000));
  for (const int node : nodes) {
    if (!cluster_.is_stopping(node)) cluster_.stop(node);
  }
  co_await await_stops();
  co_await start_one_late();
}

// The node stops as soon as safe-to-stop allows it, before any client has used its partitions.
Task<void> Operator::restart_once_safe() {
  std::vector<int> nodes = cluster_.joined();
  for (const int node : nodes) cluster_.start(node, 1ms * random_.below(300));
  co_await await("ready nodes", 90s, [&] {
    return std::ranges::all_of(nodes, [this](int node) { return cluster_.is_ready(node); });
  });
  Request check{"GET",
                cat("/v1/cluster/members/", cluster_.machine(node_).host(), "/safe-to-stop")};
  check.node = other();
  // A node with the only copy of a partition never becomes safe to stop.
  const Time end = cluster_.sim.now() + 15s;
  while ((co_await client_.once(check)).body["safe"].raw() != "true") {
    if (cluster_.sim.now() > end) co_return;
    co_await client_.wait(100ms);
  }
  cluster_.judge.reach.hit("seen: a stop right after a start of all nodes");
  cluster_.stop(node_);
  co_await await_stops();
  std::erase(nodes, node_);
  co_await await_ready(nodes);
  co_await let_last();
  cluster_.start(node_);
}

Task<void> Operator::restart_at_end() {
  action_ = {};
  co_await restart_all();
  cluster_.end_incident(*std::exchange(incident_, std::nullopt));
  co_await await("the raise of the feature level", 1min,
                 [this] { return cluster_.newest()->feature_level == kSupportedFeatureLevel; });
}

Task<void> Operator::join() {
  const int node = static_cast<int>(cluster_.members.size()) - 1;
  if (cluster_.machine(node).boots() > 0) co_return;
  begin(kOrderlyStop, {});
  cluster_.start(node);
  const std::vector<int> nodes{node};
  co_await await_ready(nodes);
}

// The cluster stays healthy meanwhile.
Task<void> Operator::leave() {
  if (cluster_.joined().size() <= 3) co_return;
  Cluster::Member& member = cluster_.member(node_);
  member.leaves = true;
  const std::string target = cat("/v1/cluster/members/", member.machine->host(), "/decommission");
  const Reply reply = co_await client_.insist({"POST", target});
  member.leaves = reply.status == 204 || reply.unsure;
  if (!member.leaves) co_return;
  // Clients without a load balancer use the node until it exits.
  if (random_.below(3) == 0) member.in_rotation = false;
  meet_topics_on({node_});
  // The planner avoids a disk for five minutes after it has been too full for a copy.
  co_await await("a decommission", 7min, [&] { return !member.joined; });
  cluster_.judge.reach.hit("seen: a decommission");
}

// ---- faults ------------------------------------------------------------------------------------

Task<void> Operator::crash(std::vector<int> nodes, Kill how) {
  begin(how == Kill::power_cut ? kPowerCut : kCrash, {nodes.begin(), nodes.end()});
  for (const int node : nodes) cluster_.machine(node).kill_soon(how);
  co_await client_.wait(1ms);
  co_await let_last();
  for (const int node : nodes) cluster_.start(node, 1ms * random_.below(1'000));
  co_await await_ready(nodes);
}

// A distant successor lacks the last lease entries, and serves before it has those of the others.
Task<void> Operator::kill() {
  const std::vector<int> nodes{node_};
  if (is_over_ || cluster_.joined().size() < 3 || sim::Rng(random_).below(3) != 0)
    co_return co_await crash(nodes, Kill::process_exit);
  const int distant = other();
  const std::size_t slowness = cluster_.begin_incident(kHarmless, {distant});
  make_distant(distant, 1ms * random_.range(70, 100));
  cluster_.net.block(node_, distant);
  co_await client_.wait(1ms * random_.range(300, 600));
  cluster_.net.reset_connections(node_, distant);
  cluster_.net.unblock(node_, distant);
  co_await crash(nodes, Kill::process_exit);
  cluster_.net.clear_links();
  cluster_.end_incident(slowness);
}

Task<void> Operator::cut_power() { return crash({node_}, Kill::power_cut); }

Task<void> Operator::cut_all_power() { return crash(cluster_.joined(), Kill::power_cut); }

Task<void> Operator::pause() {
  begin(kSilence, {node_});
  cluster_.machine(node_).pause();
  co_await let_last();
  cluster_.machine(node_).resume();
}

// Clients still reach the node.
Task<void> Operator::isolate() {
  begin(kSilence, {node_});
  for (const int node : cluster_.joined()) {
    if (node == node_) continue;
    cluster_.net.block(node, node_);
    cluster_.net.block(node_, node);
  }
  co_await let_last();
  cluster_.net.heal();
}

// In a larger cluster, the link may be that between two zones, and a third zone has one node.
Task<void> Operator::break_link() {
  const bool needs_relay = random_.below(2) == 0;
  std::set<int> zone{node_}, other_zone{other()};
  std::vector<int> relays = cluster_.joined();
  std::erase_if(relays, [this](int node) { return node == node_ || node == other(); });
  if (needs_relay && relays.size() > 1 && random_.below(2) == 0) {
    for (; relays.size() > 1; relays.pop_back())
      (relays.size() % 2 == 0 ? zone : other_zone).insert(relays.back());
  }
  std::set<int> affected = zone;
  affected.insert(other_zone.begin(), other_zone.end());
  begin(kSilence, std::move(affected));
  for (const int from : zone) {
    for (const int to : other_zone) {
      cluster_.net.block(from, to);
      if (needs_relay) cluster_.net.block(to, from);
    }
  }
  const Time began = cluster_.sim.now();
  co_await let_last();
  if (needs_relay && relays.size() == 1 && cluster_.sim.now() > began + 8s)
    co_await check_relay_is_kept(relays.front());
  cluster_.net.heal();
}

// Some nodes reach each other only through this one, so it must not stop.
Task<void> Operator::check_relay_is_kept(int node) {
  const std::string& relay = cluster_.machine(node).host();
  const Reply verdict =
      co_await client_.once({"GET", cat("/v1/cluster/members/", relay, "/safe-to-stop")});
  if (verdict.body["safe"].raw() == "true")
    co_await client_.give_up("no progress: the only relay is called safe to stop");
}

Task<void> Operator::reset_connections() {
  begin(kSilence, {node_, other()});
  for (std::uint64_t left = random_.range(1, 10); left > 0; --left) {
    cluster_.net.reset_connections(node_, other());
    co_await client_.wait(1ms * random_.below(300));
  }
}

// In half of the cases, the node or all nodes restart just before, during or after the step.
Task<void> Operator::step_clock(Time by) {
  const auto step = [this, by] { cluster_.machine(node_).clock().step_wall(by); };
  if (random_.below(2) == 0) co_return step();
  co_await await_in_sync();
  const std::vector<int> nodes = random_.below(4) == 0 ? cluster_.joined() : std::vector{node_};
  const std::uint64_t when = random_.below(3);
  if (when == 0) step();
  co_await client_.wait(1ms * random_.below(2U << random_.below(12)));
  const bool crashes = random_.below(2) == 0;
  const std::size_t down =
      cluster_.begin_incident(crashes ? kPowerCut : kOrderlyStop, {nodes.begin(), nodes.end()});
  if (!crashes) co_await stop(nodes);
  for (const int node : crashes ? nodes : std::vector<int>())
    cluster_.machine(node).kill_soon(Kill::power_cut);
  co_await client_.wait(1ms * random_.range(1, 3'000));
  if (when == 1) step();
  cluster_.judge.reach.hit("seen: a step of the clock while its node is down", when == 1 ? 1 : 0);
  for (const int node : nodes) cluster_.start(node);
  co_await await_ready(nodes);
  cluster_.end_incident(down);
  if (when == 2) step();
}

Task<void> Operator::wrong_clock() {
  constexpr Time kErrors[] = {30s, 4min, 10min, 3h, 365 * 24h};
  // A single node takes an error of less than two minutes at its start for the time that it was
  // off.
  const bool is_alone = cluster_.joined().size() == 1;
  const Time size = kErrors[random_.range(is_alone ? 1 : 0, std::size(kErrors) - 1)];
  const Time error = random_.below(2) == 0 ? size : -size;
  // A corrected clock counts as wrong until the leader has heard from it twice.
  co_await client_.wait(clock_corrected_at_ + 12s - cluster_.sim.now());
  begin(is_alone ? kLoneWrongClock : kHarmless, {node_});
  co_await step_clock(error);
  co_await let_last();
  co_await step_clock(-error);
  clock_corrected_at_ = cluster_.sim.now();
}

// To the leader, the clocks of all other members seem to step back. Raft has its own connections,
// so the leader stays.
Task<void> Operator::delay_heartbeats() {
  const std::vector<int> nodes = cluster_.joined();
  begin(kSilence, {nodes.begin(), nodes.end()});
  cluster_.judge.reach.hit("seen: late heartbeats");
  cluster_.net.faults.late_text = "/peer/v1/heartbeat";
  cluster_.net.faults.late_by = 1ms * random_.range(2'200, 3'800);
  // The manual lets the cluster's time fall behind after 20 seconds.
  co_await client_.wait(1ms * random_.range(10'000, 19'000));
  cluster_.net.faults.late_by = 0s;
  // Each member sends a prompt heartbeat before any can be late again.
  co_await client_.wait(10s);
}

Task<void> Operator::slow_link() {
  if (!is_over_ && sim::Rng(random_).below(2) == 0) co_return co_await delay_heartbeats();
  begin(kHarmless, {node_, other()});
  const sim::Link link{.latency_min = 1ms * random_.range(10, 100)};
  cluster_.net.set_link(node_, other(), link);
  cluster_.net.set_link(other(), node_, link);
  co_await let_last();
  cluster_.net.clear_links();
}

// The store refuses connections, or some of its calls never return.
Task<void> Operator::break_store() {
  begin(kStoreOutage, {});
  if (random_.below(2) == 0) {
    cluster_.bucket.faults.down = true;
  } else {
    cluster_.bucket.faults.slow = sim::kAlways / 2;
    cluster_.bucket.faults.slow_max = kLong;
  }
  co_await let_last();
  cluster_.bucket.faults = {};
}

}  // namespace narad::simtest::swarm
