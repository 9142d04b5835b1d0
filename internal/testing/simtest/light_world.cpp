#include "internal/testing/simtest/light_world.h"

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
  }
  epoch_ = machines_[0]->clock().wall() - sim_.now();
}

void LightWorld::boot(sim::Machine& machine) {
  Config config;
  config.storage.data_dir = "/data";
  config.cluster.node_id = machine.host();
  config.cluster.secret = "secret";
  config.cluster.addr = ":7943";
  for (const auto& peer : machines_) {
    if (machines_.size() > 1)
      config.cluster.peers.push_back({peer->host(), peer->host() + ":7943"});
  }
  machine.boot([this, config, &machine](Env& env) {
    node::NodeOptions options;
    options.serve_http = false;
    auto at = std::make_shared<LightNode>(env, config, options);
    at->tasks.spawn("clients", serve(*at, machine));
    return at;
  });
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
