#include "internal/testing/simtest/world/light_world.h"

#include "internal/testing/simtest/faults/padding.h"
#include "pkg/sqlite/database.h"

namespace narad::simtest {

LightWorld::LightWorld(const sim::Plan& plan, const sim::RunRequest& request, bool echo_log)
    : plan_(plan) {
  sim::Rng sqlite_random = sim_.stream("sqlite");
  sqlite::reseed_randomness(sqlite_random);
  sim_.set_tracing(request.trace_lines);
  sim_.set_recording(request.record);
  for (int i = 0; i < plan.option("nodes", 3); ++i) {
    machines_.push_back(std::make_unique<sim::Machine>(sim_, net_, i, cat('n', i)));
    machines_.back()->log().set_echo(echo_log);
    machines_.back()->disk().faults.journal_latency = draw_journal_latency(sim_);
  }
  epoch_ = machines_[0]->clock().wall() - sim_.now();
  disk_latency_ = machines_[0]->blocking().latency_min;
}

void LightWorld::boot(sim::Machine& machine) {
  Config config;
  config.http.addr = ":7942";
  config.storage.data_dir = "/data";
  config.cluster.node_id = machine.host();
  config.cluster.secret = "secret";
  config.topic.default_retention_age_ms = 604'800'000;
  config.cluster.addr = ":7943";
  for (const auto& peer : machines_) {
    if (machines_.size() > 1)
      config.cluster.peers.push_back({peer->host(), peer->host() + ":7943"});
  }
  change_settings(config);
  seglog::Knobs log;
  draw_commit_knobs(sim_, log, config);
  machine.boot([this, config, log, &machine](Env& env) {
    node::NodeOptions options;
    options.log = log;
    options.serve_http = false;
    configure(options, machine);
    auto at = std::make_shared<LightNode>(env, config, options);
    at->tasks.spawn("clients", serve(*at, machine));
    return at;
  });
}

Task<void> LightWorld::restart(LightNode& at, sim::Machine& machine, Nanos down,
                               std::function<void()> stopped) {
  co_await at.clients.stop();
  co_await at.node.stop();
  if (stopped) stopped();
  sim_.after(Nanos(0), sim::kWorld, "exit", [&machine, down](bool) {
    if (!machine.up()) return;
    machine.kill(sim::Machine::Kill::process_exit);
    machine.boot_after(down);
  });
}

void LightWorld::inject(const std::string& kind, sim::Machine& machine, Nanos length) {
  const int node = machine.id();
  const int other = (node + 1 + static_cast<int>(length / std::chrono::milliseconds(1) % 2)) % 3;
  const auto at_end = [&](auto undo) {
    sim_.after(length, sim::kWorld, "fault ends", [undo](bool) { undo(); });
  };
  if (kind == "kill9" || kind == "power_cut") {
    if (!machine.up()) return;
    machine.kill(kind == "kill9" ? sim::Machine::Kill::process_exit
                                 : sim::Machine::Kill::power_cut);
    machine.boot_after(length);
  } else if (kind == "pause") {
    machine.pause();
    at_end([&machine] { machine.resume(); });
  } else if (kind == "stall_jobs") {
    machine.blocking().latency_min = length;
    at_end([this, &machine] { machine.blocking().latency_min = disk_latency_; });
  } else if (kind == "resets") {
    net_.reset_connections(node, other);
  } else if (kind == "slow_link") {
    net_.set_link(node, other, {.latency_min = length / 4});
    at_end([this] { net_.clear_links(); });
  } else {
    NARAD_ASSERT(kind == "one_way" || kind == "link" || kind == "isolate", kind);
    net_.block(node, other);
    if (kind == "link") net_.block(other, node);
    if (kind == "isolate") net_.partition({node});
    at_end([this] { net_.heal(); });
  }
}

LightNode* LightWorld::serving(sim::Machine& machine) {
  LightNode* at = machine.up() ? &machine.component<LightNode>() : nullptr;
  return at != nullptr && at->started && at->node.broker().readiness().ready ? at : nullptr;
}

RunResult LightWorld::finish(const std::string& violation) {
  for (const auto& machine : machines_) machine->kill(sim::Machine::Kill::process_exit);
  RunResult result;
  result.outcome.take(sim_);
  result.outcome.reach.add(reach_);
  result.outcome.violation += violation;
  result.options = cat(plan_.scenario, "; nodes ", machines_.size());
  return result;
}

}  // namespace narad::simtest
